package secret

import (
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/lazy"
)

// ErrKey is the error for a secret key that was given in place of something else, such as a file name.
var ErrKey = errors.New("the value is a secret key, so it is not shown")

// signingKeyStart matches the first six bytes of a minisign secret key in base64, which name its algorithms: "Ed", then
// "Sc" if it is encrypted or else two zeros, and "B2".
const signingKeyStart = `RW(?:RTY0|QAAE)Iy`

var (
	signingKey = lazy.Regexp(signingKeyStart + `[A-Za-z0-9+/]{203}=`)

	// partOfSigningKey is longer than a public key, whose random ID could begin in the same way.
	partOfSigningKey = lazy.Regexp(signingKeyStart + `[A-Za-z0-9+/]{49}`)

	// pemKey matches the start of a private key of TLS, SSH or OpenPGP.
	pemKey = lazy.Regexp(`-----BEGIN[A-Z0-9]*PRIVATEKEY`)
)

// IsKey reports whether text contains a secret key of minisign or in PEM, or a large part of one. It recognizes the same
// forms as [SigningKeys].
func IsKey(text string) bool {
	return slices.ContainsFunc(readings(text), func(reading string) bool {
		// Every start checks some paths, and need not wait for the patterns to be compiled.
		if !strings.Contains(reading, "RW") && !strings.Contains(reading, "-----BEGIN") {
			return false
		}
		return partOfSigningKey().MatchString(reading) || pemKey().MatchString(reading)
	})
}

// SigningKeys returns the distinct minisign secret keys in text, each as its line of base64. The line breaks of a key
// file may have been replaced by spaces, by escapes such as \n, or by nothing, and the whole file may be in base64.
func SigningKeys(text string) []string {
	var keys []string
	for _, reading := range readings(text) {
		keys = append(keys, signingKey().FindAllString(reading, -1)...)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// readings returns the texts in which to look for a key: text without separators, and what it encodes if it is base64.
func readings(text string) []string {
	joined := withoutSeparators(text)
	all := []string{joined}
	_, value, _ := strings.Cut(joined, "=") // the line of an .env file
	for _, encoded := range []string{joined, value} {
		decoded, _ := base64.StdEncoding.DecodeString(encoded) // after an error, what was decoded until then
		all = append(all, withoutSeparators(string(decoded)))
	}
	return all
}

// withoutSeparators removes white space, quotes, and the escapes of line breaks and slashes. It also removes NUL, which
// reduces UTF-16 to ASCII.
func withoutSeparators(text string) string {
	text = strings.ReplaceAll(text, `\n`, "")
	text = strings.ReplaceAll(text, `\r`, "")
	return strings.Map(func(r rune) rune {
		if r <= ' ' || r > '~' || strings.ContainsRune(`\"'`, r) {
			return -1
		}
		return r
	}, text)
}
