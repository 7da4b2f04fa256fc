package feed

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"aead.dev/minisign"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const (
	signatureStart = "untrusted comment: " // no line of JSON has this prefix
	signatureLines = 4
	maxSignatures  = 16
)

// A Signed is a feed that a trusted key has signed.
type Signed struct {
	Feed
	File    []byte   // the whole file, including signatures
	Payload []byte   // the part that is signed
	Signers []string // IDs of the keys in its signatures, trusted or not
}

// Sign encodes f as a feed file, signed by all keys. The error is an *api.Refusal if servers would not accept the feed.
func Sign(f Feed, keys []archive.PrivateKey) ([]byte, error) {
	f.Format = Format
	f.Releases = append([]Release{}, f.Releases...) // normalize must not change the caller's releases
	if err := f.normalize(); err != nil {
		return nil, invalid("cannot be written: " + err.Error())
	}

	payload, err := json.MarshalIndent(f, "", "\t")
	if err != nil {
		return nil, invalid("cannot be written: " + err.Error())
	}
	payload = append(payload, '\n')

	file := slices.Clone(payload)
	for _, key := range keys {
		private, err := minisignKey(key)
		if err != nil {
			return nil, fmt.Errorf("sign the feed: %w", err)
		}
		comment := fmt.Sprintf("feed of %s, serial %d", f.Product, f.Serial)
		file = append(file, hashed(payload).SignWithComments(private, comment, "signature by the key "+key.ID())...)
	}

	if len(file) > MaxSize {
		return nil, tooLarge()
	}
	return file, nil
}

// minisignKey converts key to the type with which package minisign signs.
func minisignKey(key archive.PrivateKey) (minisign.PrivateKey, error) {
	var private minisign.PrivateKey
	text, err := key.Text("")
	if err != nil {
		return private, err
	}
	err = private.UnmarshalText([]byte(strings.TrimSpace(text)))
	return private, err
}

// hashed returns a minisign.Reader that has hashed b, and is ready to sign it or verify its signature.
func hashed(b []byte) *minisign.Reader {
	r := minisign.NewReader(bytes.NewReader(b))
	_, _ = io.Copy(io.Discard, r)
	return r
}

// Open verifies and parses the file of a feed. product may be "" for any. The error is a refusal, whose
// message begins with "the feed".
func Open(file []byte, product string, keys []archive.PublicKey) (*Signed, error) {
	if IsWebPage(file) {
		return nil, WebPage("the feed")
	}

	// The first size check leaves room for CRLF line ends. The exact limit applies to the restored text.
	if len(file) > MaxSize+MaxSize/8 {
		return nil, tooLarge()
	}

	// An editor or an upload may have changed the encoding and the line ends. Undo that before checking signatures.
	text := bytes.TrimRight(plaintext.Unix(file), " \t\n")
	signed := &Signed{File: append(text, '\n')}
	if len(signed.File) > MaxSize {
		return nil, tooLarge()
	}

	if err := signed.verify(keys); err != nil {
		return nil, err
	}
	if err := signed.decode(); err != nil {
		return nil, err
	}
	if product != "" && signed.Product != product {
		return nil, invalid(fmt.Sprintf("is for %s, not for %s", signed.Product, product))
	}
	return signed, nil
}

// decode parses s.Payload into s.Feed, and validates that.
func (s *Signed) decode() error {
	unreadable := func(err error) error { return invalid("cannot be read: " + PlainText(err.Error())) }

	// Read the format first, because the fields of another format may not decode.
	var head struct {
		Format int `json:"feed"`
	}
	if err := json.Unmarshal(s.Payload, &head); err != nil {
		return unreadable(err)
	}
	if head.Format != Format {
		refusal := invalid(fmt.Sprintf("has format %d, and this binary reads format %d", head.Format, Format))
		refusal.Remedy = "install a newer release manually"
		return refusal
	}

	if err := json.Unmarshal(s.Payload, &s.Feed); err != nil {
		return unreadable(err)
	}
	if err := s.normalize(); err != nil {
		return unreadable(err)
	}
	return nil
}

// verify splits s.File into payload and signatures, and returns nil if one of keys has signed it. An invalid signature
// with the ID of a trusted key is an error, even if other signatures are valid.
func (s *Signed) verify(keys []archive.PublicKey) error {
	payload, signatures, err := splitSignatures(s.File)
	if err != nil {
		return err
	}
	s.Payload = payload

	trusted := false
	for _, text := range signatures {
		var signature minisign.Signature
		if signature.UnmarshalText(text) != nil {
			return cutOff()
		}
		id := fmt.Sprintf("%016X", signature.KeyID)
		s.Signers = append(s.Signers, id)

		i := slices.IndexFunc(keys, func(k archive.PublicKey) bool { return k.ID() == id })
		if i < 0 {
			continue // not a trusted key
		}
		if signature.Algorithm != minisign.HashEdDSA || !isSignedBy(keys[i], payload, text) {
			return untrusted("was changed after the key "+id+" signed it",
				"publish the file as it was written, and change it only with the feed commands")
		}
		trusted = true
	}

	if !trusted {
		return untrusted("is signed by "+strings.Join(s.Signers, ", ")+", which is not trusted here",
			"sign it with a trusted key too: feed renew")
	}
	return nil
}

// splitSignatures splits a feed file into its JSON payload and the texts of the signatures that follow it.
func splitSignatures(file []byte) (payload []byte, signatures [][]byte, err error) {
	// A feed begins with a JSON object. An empty file arrives here as one newline, and is reported below as cut off.
	if len(file) > 1 && file[0] != '{' {
		return nil, nil, invalid(fmt.Sprintf("is not a feed: it begins with %.20q", file))
	}

	lastNewline := bytes.Index(file, []byte("\n"+signatureStart)) // of the payload
	if lastNewline < 0 {
		return nil, nil, cutOff()
	}
	payload = file[:lastNewline+1]

	lines := slices.Collect(bytes.Lines(file[len(payload):]))
	if len(lines)%signatureLines != 0 {
		return nil, nil, cutOff()
	}
	if len(lines) > maxSignatures*signatureLines {
		return nil, nil, invalid(fmt.Sprintf("has more than %d signatures", maxSignatures))
	}
	for block := range slices.Chunk(lines, signatureLines) {
		signatures = append(signatures, bytes.Join(block, nil))
	}
	return payload, signatures, nil
}

// isSignedBy reports whether signature, in the text form of minisign, is a valid signature of payload by key.
func isSignedBy(key archive.PublicKey, payload, signature []byte) bool {
	var public minisign.PublicKey
	if public.UnmarshalText([]byte(key.String())) != nil {
		return false
	}
	return hashed(payload).Verify(public, signature)
}

// IsWebPage reports whether start, the first bytes of a file, looks like HTML.
func IsWebPage(start []byte) bool {
	text := plaintext.Decode(start[:min(len(start), 512)])
	kind := http.DetectContentType(text)
	isXHTML := strings.HasPrefix(kind, "text/xml") && bytes.Contains(text, []byte("html"))
	return strings.HasPrefix(kind, "text/html") || isXHTML
}

// WebPage returns the error for receiving an HTML page instead of the expected file, which is described by what.
func WebPage(what string) *api.Refusal {
	return &api.Refusal{Kind: api.Invalid, Reason: reasons.WebPage, Message: what + " is a web page, perhaps a login page or a proxy error",
		Remedy: "make sure that the address is correct, and that it needs no login or accepts the token"}
}

// invalid returns the error for a malformed feed. text continues a sentence that begins with "the feed".
func invalid(text string) *api.Refusal {
	return &api.Refusal{Kind: api.Invalid, Reason: reasons.FeedInvalid, Message: "the feed " + text,
		Remedy: "make sure that it is the file that publish has written for this product"}
}

// untrusted returns the error for a feed that fails signature verification.
func untrusted(text, remedy string) *api.Refusal {
	return &api.Refusal{Kind: api.Untrusted, Reason: reasons.FeedUntrusted, Message: "the feed " + text, Remedy: remedy}
}

// cutOff returns the error for a truncated feed.
func cutOff() *api.Refusal {
	return &api.Refusal{Kind: api.Invalid, Reason: reasons.FeedCutOff,
		Message: "the feed does not end with a complete signature: it was cut off, or is not a feed", Remedy: "upload the feed again"}
}

func tooLarge() *api.Refusal {
	return &api.Refusal{Kind: api.TooLarge, Reason: reasons.FeedTooLarge, Message: fmt.Sprintf("the feed has more than %d KiB", MaxSize>>10),
		Remedy: "make sure that it is the file that publish has written"}
}

// Follows detects replays of old feeds. It returns an error unless s has the same content as last, or a higher serial.
// path is the file in which last is stored, and is used only in the remedy.
func (s *Signed) Follows(last *Signed, path string) error {
	no := &api.Refusal{Kind: api.Untrusted, Reason: reasons.FeedReplayed,
		Remedy: "update the mirror or cache that serves it; if you have moved to another feed, remove " + path}
	switch {
	case s.Serial < last.Serial:
		no.Message = fmt.Sprintf("the feed has serial %d, but this server has already seen %d", s.Serial, last.Serial)
	case s.Serial == last.Serial && !bytes.Equal(s.Payload, last.Payload):
		no.Message = fmt.Sprintf("the feed differs from an earlier one with the same serial, %d", s.Serial)
	default:
		return nil
	}
	return no
}

// Expired returns a refusal if f has expired at now, and otherwise nil. Nothing may be installed from an expired feed.
func (f *Feed) Expired(now time.Time) *api.Refusal {
	if now.Before(f.Expires) {
		return nil
	}
	return &api.Refusal{Kind: api.Untrusted, Reason: reasons.FeedExpired,
		Message: "the feed expired on " + f.Expires.UTC().Format(time.RFC3339) + ", so nothing is installed from it",
		Remedy:  "update the mirror, or have the maintainer renew it; make sure that the clock of this machine is right"}
}
