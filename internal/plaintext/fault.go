package plaintext

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Fault explains why a file may look right and yet fail to parse: it is not plain text, or it contains an invisible or
// look-alike character. The result includes advice, and continues a sentence that starts with the file's name. Fault
// returns "" if it finds no such problem.
func Fault(b []byte) string {
	text := strings.ToLower(Trim(string(Unix(b[:min(len(b), 1<<10)]))))
	switch {
	case strings.HasPrefix(text, `{\rtf`), strings.HasPrefix(text, "pk\x03\x04"):
		return "is a word processor document: save it as plain text"
	case strings.HasPrefix(text, "<!doctype html"), strings.HasPrefix(text, "<html"):
		return "is a web page: save what it shows, not the page"
	}
	for n, line := range strings.Split(string(Trimmed(b)), "\n") {
		if what := DescribeOddChar(line); what != "" {
			return fmt.Sprintf("has %s in line %d: type that line again", what, n+1)
		}
	}
	return ""
}

// TypographicQuote is the result of [DescribeOddChar] for a curly quote or guillemet.
const TypographicQuote = "a typographic quote"

// DescribeOddChar describes the first invisible or look-alike character in s, or returns "" if there is none.
func DescribeOddChar(s string) string {
	for i, r := range s {
		what := describeInvisible(r)
		switch {
		case what != "":
			return what
		case r == '\u00a0', r == utf8.RuneError && s[i] == 0xa0:
			return "a non-breaking space"
		case strings.ContainsRune("“”„‘’«»", r):
			return TypographicQuote
		case unicode.IsControl(r) && !strings.ContainsRune("\t\r\n", r):
			return fmt.Sprintf("the control character %#02x", r)
		}
	}
	return ""
}

// describeInvisible describes r if it is an invisible character without width, and otherwise returns "".
func describeInvisible(r rune) string {
	switch r {
	case 0:
		return "a NUL byte"
	case 0x1a:
		return "a DOS end-of-file mark"
	case '\ufeff':
		return "a byte-order mark"
	case '\u200b', '\u200e', '\u200f', '\u2060':
		return "a zero-width character"
	}
	return ""
}

// Quoted reports whether every line of b is enclosed in double quotes, as a spreadsheet saves them.
func Quoted(b []byte) bool {
	lines := bytes.Split(bytes.TrimSpace(Unix(b)), []byte{'\n'})
	for _, line := range lines {
		if line = bytes.TrimSpace(line); len(line) < 2 || line[0] != '"' || line[len(line)-1] != '"' {
			return false
		}
	}
	return true
}
