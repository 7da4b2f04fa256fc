package archive

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"aead.dev/minisign"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/secret"
)

// A PublicKey is a minisign public key, which verifies the signatures of releases. PublicKeys can be compared with ==.
type PublicKey struct {
	id   string
	line string // the key in base64, already validated
}

// ID returns the identifier by which a signature names this key: 16 upper-case hexadecimal digits.
func (k PublicKey) ID() string { return k.id }

// IsZero reports whether k is the zero value, which holds no key.
func (k PublicKey) IsZero() bool { return k.line == "" }

// String returns the key as one line of base64, which [ParsePublicKey] and `minisign -P` accept.
func (k PublicKey) String() string { return k.line }

// Text returns the content of a public key file.
func (k PublicKey) Text() string {
	return "untrusted comment: minisign public key " + k.id + "\n" + k.line + "\n"
}

// key decodes k into the type of the minisign library.
func (k PublicKey) key() (minisign.PublicKey, error) {
	var key minisign.PublicKey
	err := key.UnmarshalText([]byte(k.line))
	return key, err
}

// ParsePublicKey parses a minisign public key. text is either the content of a key file, as any editor saves
// it, or only its base64 line.
func ParsePublicKey(text string) (PublicKey, error) {
	if strings.TrimSpace(text) == "" {
		return PublicKey{}, refuse(BadKey, "", "it is empty")
	}

	// keyLine strips comments. That leaves one line of a valid text, but any number of a malformed one.
	stripped := keyLine(text)

	// A text without any public key may be the wrong file of the key pair.
	if countKeys(stripped) == 0 && secret.IsKey(text) {
		return PublicKey{}, refuse(BadKey, "", "this is a secret key; give its public key, which is in the .pub file")
	}
	if countKeys(stripped) > 1 {
		return PublicKey{}, refuse(BadKey, "", "there is more than one public key in it; give each a file of its own")
	}
	if strings.ContainsAny(stripped, "\r\n") || stripped == "" {
		return PublicKey{}, refuse(BadKey, "",
			"a public key is one line of base64, optionally preceded by a comment line")
	}

	key, err := PublicKey{line: stripped}.key()
	if err != nil {
		return PublicKey{}, &Error{Reason: BadKey, Detail: "this is not a minisign public key", Err: err}
	}
	return publicKey(key), nil
}

// ReadPublicKey returns the public key for a setting that holds either the key's text (RW...) or the path of a key
// file. If the setting holds a secret key, the error does not repeat it.
func ReadPublicKey(textOrFile string) (PublicKey, error) {
	if key, err := ParsePublicKey(textOrFile); err == nil || secret.IsKey(textOrFile) {
		return key, err
	}
	text, err := os.ReadFile(textOrFile)
	if err != nil {
		return PublicKey{}, fmt.Errorf("archive: read the public key: %w", err)
	}
	key, err := ParsePublicKey(string(text))
	if bad, ok := asError(err); ok {
		return PublicKey{}, &Error{Reason: BadKey, Name: textOrFile,
			Detail: "holds no key that can be used: " + bad.Detail, Err: bad.Err}
	}
	return key, err
}

// countKeys returns the number of words in text that are valid public keys.
func countKeys(text string) (n int) {
	for word := range strings.FieldsSeq(text) {
		var key minisign.PublicKey
		if key.UnmarshalText([]byte(word)) == nil {
			n++
		}
	}
	return n
}

func publicKey(key minisign.PublicKey) PublicKey {
	return PublicKey{id: formatKeyID(key.ID()), line: key.String()}
}

// keyLine extracts the base64 part of a key, by removing comment lines.
func keyLine(text string) string {
	var lines []string
	for _, line := range plaintext.Lines([]byte(text)) {
		if !strings.Contains(line, ":") { // "untrusted comment: ..."; base64 has none
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n")
}

// secretKeyLine is like keyLine for a secret key, which may also have lost its line breaks. Public keys get no such
// leniency, because a key in a comment must not be trusted.
func secretKeyLine(text string) (string, error) {
	line := keyLine(text)
	keys := secret.SigningKeys(line)
	if len(keys) == 0 {
		// The key may have been joined to its "untrusted comment". Lines that begin with "#" stay excluded.
		var joined strings.Builder
		for _, line := range plaintext.Lines([]byte(text)) {
			joined.WriteString(line)
		}
		keys = secret.SigningKeys(joined.String())
	}

	switch len(keys) {
	case 0:
		return line, nil // the caller finds out what is wrong with it
	case 1:
		return keys[0], nil
	}
	return "", refuse(BadKey, "", "there is more than one secret key in it; give each a file of its own")
}

func formatKeyID(id uint64) string { return fmt.Sprintf("%016X", id) }

// A PrivateKey is a minisign secret key, which signs releases. The zero PrivateKey cannot sign.
type PrivateKey struct {
	key minisign.PrivateKey
	set bool
}

// ErrPassword is wrapped by the error of ParsePrivateKey when a key is
// encrypted and the password is missing or wrong.
var ErrPassword = errors.New("wrong or missing password")

// GenerateKey generates a signing key from the system's random source.
func GenerateKey() (PrivateKey, error) {
	_, key, err := minisign.GenerateKey(nil)
	if err != nil {
		return PrivateKey{}, fmt.Errorf("archive: generate key: %w", err)
	}
	return PrivateKey{key: key, set: true}, nil
}

// ParsePrivateKey parses the content of a minisign secret key file. The password must be empty if the key is not
// encrypted. Decryption deliberately takes a gigabyte of memory and several seconds, to slow down guessing.
//
// As secrets of a CI system often are, the text may be in quotes or in base64, and its line breaks may have been
// replaced by spaces, by \n, or by nothing.
func ParsePrivateKey(text, password string) (PrivateKey, error) {
	line, err := secretKeyLine(text)
	if err != nil {
		return PrivateKey{}, err
	}

	b := []byte(line)
	if !minisign.IsEncrypted(b) {
		if password != "" {
			return PrivateKey{}, refuse(BadKey, "", "the private key is not encrypted, or not a minisign key; give no password")
		}
		var key minisign.PrivateKey
		if err := key.UnmarshalText(b); err != nil {
			return PrivateKey{}, &Error{Reason: BadKey, Detail: "this is not a minisign secret key", Err: err}
		}
		return checkPrivate(key)
	}

	if password == "" {
		return PrivateKey{}, &Error{Reason: BadKey, Detail: "the private key is encrypted", Err: ErrPassword}
	}
	key, err := minisign.DecryptKey(password, b)
	if err != nil {
		return PrivateKey{}, &Error{Reason: BadKey, Detail: "the private key cannot be decrypted", Err: ErrPassword}
	}
	return checkPrivate(key)
}

// checkPrivate wraps key in a PrivateKey. It refuses a key whose public and private parts do not match, since its
// signatures would never verify.
func checkPrivate(key minisign.PrivateKey) (PrivateKey, error) {
	k := PrivateKey{key: key, set: true}
	pub, err := k.Public().key()
	probe := []byte("probe")
	if err != nil || !minisign.Verify(pub, probe, minisign.Sign(key, probe)) {
		return PrivateKey{}, refuse(BadKey, "", "the private key is damaged")
	}
	return k, nil
}

// IsZero reports whether k is the zero value, which holds no key.
func (k PrivateKey) IsZero() bool { return !k.set }

// Public returns the public key that verifies the signatures of k.
func (k PrivateKey) Public() PublicKey {
	if !k.set {
		return PublicKey{}
	}
	return publicKey(k.key.Public().(minisign.PublicKey))
}

// ID returns the key ID, which is the same as that of the public key.
func (k PrivateKey) ID() string { return k.Public().ID() }

// Text returns the content of a secret key file, encrypted unless password is
// "". minisign reads both.
func (k PrivateKey) Text(password string) (string, error) {
	if !k.set {
		return "", refuse(BadKey, "", "there is no private key")
	}
	var b []byte
	var err error
	if password == "" {
		b, err = k.key.MarshalText()
	} else {
		b, err = minisign.EncryptKey(password, k.key)
	}
	if err != nil {
		return "", fmt.Errorf("archive: write private key: %w", err)
	}
	return strings.TrimRight(string(b), "\n") + "\n", nil
}

// String returns a description with the key ID, without revealing the secret.
func (k PrivateKey) String() string { return "private key " + k.ID() }

// GoString is like [PrivateKey.String], so that the %#v format does not reveal the secret.
func (k PrivateKey) GoString() string { return k.String() }
