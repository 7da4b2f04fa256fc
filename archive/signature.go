package archive

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"aead.dev/minisign"
)

// isSignatureName reports whether name is sha256sums.minisig or
// sha256sums.<KEY ID>.minisig.
func isSignatureName(name string) bool {
	_, ok := signatureNameID(name)
	return ok
}

// signatureNameID returns the key ID in the file name of a signature, or "" for sha256sums.minisig. ok is false if name
// is not that of a signature.
func signatureNameID(name string) (id string, ok bool) {
	rest, ok := strings.CutPrefix(name, SumsName)
	if !ok {
		return "", false
	}
	middle, ok := strings.CutSuffix(rest, signatureSuffix)
	if !ok {
		return "", false
	}
	if middle == "" {
		return "", true
	}

	id, ok = strings.CutPrefix(middle, ".")
	if !ok || len(id) != 16 || strings.Trim(id, "0123456789ABCDEF") != "" {
		return "", false
	}
	return id, true
}

// signatureName returns the file name for an additional signature by the key id: sha256sums.<id>.minisig.
func signatureName(id string) string { return SumsName + "." + id + signatureSuffix }

// parseSignature parses the four lines of a minisign signature, with LF or CRLF line endings. It does not check the
// algorithm, which matters only if the key turns out to be trusted.
func parseSignature(name string, b []byte) (minisign.Signature, error) {
	var s minisign.Signature
	bad := func(detail string, err error) (minisign.Signature, error) {
		return s, &Error{Reason: BadSignature, Name: name, Detail: detail, Err: err}
	}
	if len(b) > maxSignature {
		return bad(fmt.Sprintf("has more than %d bytes", maxSignature), nil)
	}

	b = bytes.ReplaceAll(b, []byte("\r\n"), []byte{'\n'})
	switch {
	case isSavedByEditor(b):
		return bad(savedByEditor+" since it was made", nil)
	case bytes.Count(b, []byte{'\n'}) != 4 || b[len(b)-1] != '\n':
		return bad("is not the four lines of a minisign signature", nil)
	}

	if err := s.UnmarshalText(b); err != nil {
		return bad("is not a minisign signature", err)
	}

	// The name sha256sums.<KEY ID>.minisig promises a key. The plain sha256sums.minisig has no ID to compare.
	if id, _ := signatureNameID(name); id != "" && id != formatKeyID(s.KeyID) {
		return bad("is by the key "+formatKeyID(s.KeyID)+", not by the key in its file name", nil)
	}
	return s, nil
}

// verifySignatures verifies the signatures of sums against the trusted keys. It returns two sorted lists of key IDs:
// signed has the trusted keys that have signed, and unknown has the other keys that the signatures name. An invalid
// signature for a trusted key is an error, however many others are valid.
func verifySignatures(sums []byte, signatures map[string][]byte, keys []PublicKey) (signed, unknown []string, err error) {
	signedSet := make(map[string]bool)
	unknownSet := make(map[string]bool)
	for _, name := range slices.Sorted(maps.Keys(signatures)) {
		if !isSignatureName(name) {
			return nil, nil, refuse(BadSignature, name, "is not the name of a signature")
		}
		raw := signatures[name]
		parsed, err := parseSignature(name, raw)
		if err != nil {
			return nil, nil, err
		}

		id := formatKeyID(parsed.KeyID)
		i := slices.IndexFunc(keys, func(k PublicKey) bool { return k.id == id })
		if i < 0 {
			unknownSet[id] = true
			continue
		}

		// The current algorithm signs a hash of the message, and the legacy one signs the message itself.
		// The legacy one is refused, because a verifier could mistake a signed 64-byte message for a signed hash.
		if parsed.Algorithm != minisign.HashEdDSA {
			return nil, nil, refuse(BadSignature, name,
				"uses the legacy algorithm; sign with minisign 0.10 or newer, or with the sign command")
		}

		key, err := keys[i].key()
		if err != nil {
			return nil, nil, &Error{Reason: BadPolicy, Detail: "a configured key is damaged", Err: err}
		}
		if !prehashed(sums).Verify(key, raw) {
			return nil, nil, refuse(BadSignature, name, describeFailedSignature(id, sums))
		}
		signedSet[id] = true
	}
	return slices.Sorted(maps.Keys(signedSet)), slices.Sorted(maps.Keys(unknownSet)), nil
}

// describeFailedSignature explains that a signature by the key id does not verify, and names any sign that sums was
// edited afterwards.
func describeFailedSignature(id string, sums []byte) string {
	detail := "was not made by the key " + id + " over this " + SumsName
	if isSavedByEditor(sums) {
		return detail + ", which " + savedByEditor + " now: it was saved again after it was signed"
	}

	_, err := parseSums(sums)
	if refusal, ok := asError(err); ok && refusal.Reason == BadSums {
		return detail + ", which was changed since it was signed: it " + refusal.Detail
	}
	return detail
}

// prehashed returns a minisign.Reader that has hashed b, and is ready to sign or verify.
func prehashed(b []byte) *minisign.Reader {
	r := minisign.NewReader(bytes.NewReader(b))
	var p [4 << 10]byte
	for {
		if _, err := r.Read(p[:]); err != nil {
			return r
		}
	}
}

// sign returns the signature file of sums.
func (k PrivateKey) sign(sums []byte, comment string) []byte {
	return prehashed(sums).SignWithComments(k.key, comment, "signature by the key "+k.ID())
}

// Signers returns the ids of the keys that the signatures in h claim to be by,
// sorted. It verifies nothing.
func (h Head) Signers() []string {
	ids := []string{}
	for _, text := range h.Signatures {
		var sig minisign.Signature
		if sig.UnmarshalText(text) == nil {
			ids = append(ids, formatKeyID(sig.KeyID))
		}
	}
	slices.Sort(ids)
	return ids
}
