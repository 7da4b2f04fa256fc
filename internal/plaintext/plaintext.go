// Package plaintext normalizes text files that were saved manually. For example, editors on Windows add a byte-order
// mark, and PowerShell writes UTF-16.
package plaintext

import (
	"iter"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode converts text with a byte-order mark to UTF-8 without one, and preserves its line endings. It returns other
// input unchanged.
func Decode(b []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), b) // invalid UTF-16 becomes U+FFFD, not an error
	return text
}

// Unix is like [Decode], but also converts the line endings to LF.
func Unix(b []byte) []byte {
	return []byte(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(Decode(b))))
}

// Trimmed normalizes b with [Unix] and trims each line. It keeps blank lines, so that line numbers in errors match the
// file.
func Trimmed(b []byte) []byte {
	lines := strings.Split(string(Unix(b)), "\n")
	for i, line := range lines {
		lines[i] = strings.TrimSpace(line)
	}
	return []byte(strings.Join(lines, "\n"))
}

// Lines yields the trimmed lines of b with their numbers, starting at 1. It skips blank lines and "#" comments.
func Lines(b []byte) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for i, line := range strings.Split(string(Trimmed(b)), "\n") {
			if line == "" || line[0] == '#' {
				continue
			}
			if !yield(i+1, line) {
				return
			}
		}
	}
}

// IsWord reports whether s is one word of printable ASCII characters that is not in quotes, as a token must be.
func IsWord(s string) bool {
	isOther := func(r rune) bool { return r <= ' ' || r > '~' }
	return s != "" && s[0] != '"' && s[0] != '\'' && !strings.ContainsFunc(s, isOther)
}
