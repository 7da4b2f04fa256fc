package upgradetest

import (
	"regexp"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
)

const (
	keyPlaceholder = "{key}"

	// A minisign public key is "Ed" and 40 bytes, in base64.
	keyPattern = `RW[Q-T][A-Za-z0-9+/]{53}`
	keyLength  = 56

	// wordPattern matches a run of base64 in either alphabet. It matches the escapes of white space and the default
	// operator of the shell separately, so that their last character does not join a key.
	wordPattern = `\\[nrt]|:-|(?:[A-Za-z0-9+/_-]|\\/)+=*`
)

// findKeys returns the public keys in text. Random base64 resembles a key at one position in 65,536, so a key must be
// a whole word, and not a line of a wrapped block.
func findKeys(text string) (keys []string) {
	pattern := regexp.MustCompile(keyPattern)
	if !pattern.MatchString(text) {
		return nil
	}
	words := regexp.MustCompile(wordPattern).FindAllString(text, -1)
	words = slices.DeleteFunc(words, func(word string) bool { return len(word) <= 2 }) // such as + between literals
	isKey := func(i int) bool { return len(words[i]) == keyLength && pattern.MatchString(words[i]) }
	isLine := func(i int) bool { return i >= 0 && i < len(words) && len(words[i]) >= keyLength && !isKey(i) }
	for i, word := range words {
		follows := isLine(i-2) && isLine(i-1) && len(words[i-2]) == len(words[i-1])
		precedes := isLine(i+1) && len(words[i+1]) == keyLength
		if isKey(i) && !follows && !precedes {
			keys = append(keys, word)
		}
	}
	return keys
}

// A keyring maps the text of each replaced public key to its throw-away key. A nil keyring stays empty.
type keyring map[string]archive.PrivateKey

// add generates a throw-away key for each public key that has none yet. The rehearsal substitutes these for the real
// keys, so that it can sign releases. A nil keyring stays empty.
func (k keyring) add(keys ...string) (err error) {
	for _, public := range keys {
		if k != nil && k[public].IsZero() && err == nil {
			k[public], err = archive.GenerateKey()
		}
	}
	return err
}

// replace substitutes the test's throw-away keys for the real public keys in text. It leaves the placeholder "{key}"
// alone, which has other meanings in source code.
func (k keyring) replace(text string) string {
	for public, key := range k {
		if public != keyPlaceholder {
			text = strings.ReplaceAll(text, public, key.Public().String())
		}
	}
	return text
}
