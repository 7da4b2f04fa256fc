// Package plaintext normalizes text files that were saved manually. For example, editors on Windows add a byte-order
// mark, and PowerShell writes UTF-16.
package plaintext

import (
	"bytes"
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	utf "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// marks are the byte-order marks of UTF-8, UTF-16BE and UTF-16LE.
var marks = []string{"\xef\xbb\xbf", "\xfe\xff", "\xff\xfe"}

// Decode converts text with a byte-order mark to UTF-8 without one, and preserves its line endings. It returns other
// input unchanged.
func Decode(b []byte) []byte {
	for _, mark := range marks {
		if !bytes.HasPrefix(b, []byte(mark)) {
			continue
		}
		if text, _, err := transform.Bytes(utf.BOMOverride(utf.UTF8.NewDecoder()), b); err == nil {
			return text
		}
	}
	return b
}

// Unix converts text to UTF-8 with Unix line endings. It replaces CRLF, and also a bare CR, which some spreadsheets
// still write. Unlike [Decode], it detects UTF-16 without a byte-order mark, and removes trailing NUL bytes and DOS
// end-of-file marks. Use it only for formats that cannot contain NUL.
func Unix(b []byte) []byte {
	if text, ok := decodeBareUTF16(b); ok {
		b = text
	}
	b = bytes.TrimRight(Decode(b), "\x00\x1a")
	b = bytes.ReplaceAll(b, []byte("\r\n"), []byte{'\n'})
	return bytes.ReplaceAll(b, []byte{'\r'}, []byte{'\n'})
}

// decodeBareUTF16 decodes b as UTF-16 without a byte-order mark, and reports whether that is plausible: most characters
// must be Latin, and none NUL. Random bytes do not pass this test.
func decodeBareUTF16(b []byte) ([]byte, bool) {
	// Such a text has an even length, and a zero byte that is not just trailing padding.
	if len(b)%2 != 0 || bytes.IndexByte(bytes.TrimRight(b, "\x00"), 0) < 0 {
		return nil, false
	}

	order, mostlyLatin := guessUTF16Order(b)
	if !mostlyLatin {
		return nil, false
	}

	text, err := utf.UTF16(order, utf.IgnoreBOM).NewDecoder().Bytes(b)
	return text, err == nil && isCleanText(text)
}

// guessUTF16Order returns the byte order of b as UTF-16. The high byte of a Latin character is zero, so the offsets of
// the zeros show the order. mostlyLatin is false if fewer than half of the characters are Latin.
func guessUTF16Order(b []byte) (order utf.Endianness, mostlyLatin bool) {
	var zeros [2]int // at even and at odd offsets
	for i, c := range b {
		if c == 0 {
			zeros[i%2]++
		}
	}
	characters := len(b) / 2
	mostlyLatin = max(zeros[0], zeros[1]) >= characters/2
	if zeros[0] > zeros[1] {
		return utf.BigEndian, mostlyLatin
	}
	return utf.LittleEndian, mostlyLatin
}

// isCleanText reports whether decoded text has no invalid character, and no NUL except as trailing padding.
func isCleanText(text []byte) bool {
	unpadded := bytes.TrimRight(text, "\x00")
	return bytes.IndexByte(unpadded, 0) < 0 && !bytes.ContainsRune(unpadded, utf8.RuneError)
}

// Trimmed normalizes b with [Unix] and trims each line. It keeps blank lines, so that line numbers in errors match the
// file.
func Trimmed(b []byte) []byte {
	lines := strings.Split(string(Unix(b)), "\n")
	for i, line := range lines {
		lines[i] = Trim(line)
	}
	return []byte(strings.Join(lines, "\n"))
}

// Lines yields the trimmed lines of b with their numbers, starting at 1. It skips blank lines, "#" comments and
// Markdown code fences.
func Lines(b []byte) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		n := 0
		for line := range strings.SplitSeq(string(Trimmed(b)), "\n") {
			n++
			if line == "" || line[0] == '#' || strings.HasPrefix(line, "```") {
				continue
			}
			if !yield(n, line) {
				return
			}
		}
	}
}

// Trim removes leading and trailing whitespace and zero-width characters.
func Trim(s string) string {
	for {
		s = strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || describeInvisible(r) != "" })
		// Also remove a trailing Windows-1252 non-breaking space, which is invalid UTF-8.
		last, size := utf8.DecodeLastRuneInString(s)
		endsInInvalidByte := last == utf8.RuneError && size == 1
		if !endsInInvalidByte || s[len(s)-1] != 0xa0 {
			return s
		}
		s = s[:len(s)-1]
	}
}

// Value is like [Trim], but also removes surrounding quotes, which a value may have if it was copied from a spreadsheet
// or a configuration file. Use it only for values that have no quotes of their own.
func Value(s string) string { return Trim(strings.Trim(Trim(s), `"'“”`)) }

// Cell is like [Value], but also removes the trailing commas and semicolons that a spreadsheet writes for empty
// columns.
func Cell(s string) string { return Value(strings.TrimRight(Trim(s), ",;")) }

// IsUTF16 is the result of [DescribeEncoding] for UTF-16.
const IsUTF16 = "is in UTF-16"

// DescribeEncoding describes signs that an editor has changed the encoding or line endings of b. It is for error
// messages about files that must stay byte for byte, and continues the phrase "the file ...". It returns "" if there is
// no such sign.
func DescribeEncoding(b []byte) string {
	_, wide := decodeBareUTF16(b)
	switch {
	case bytes.HasPrefix(b, []byte(marks[0])):
		return "begins with a byte-order mark"
	case wide, bytes.HasPrefix(b, []byte(marks[1])), bytes.HasPrefix(b, []byte(marks[2])):
		return IsUTF16
	case bytes.Contains(b, []byte("\r\n")):
		return "has Windows line ends"
	case bytes.Contains(b, []byte{'\r'}):
		return "has the line ends of old Macs"
	}
	return ""
}
