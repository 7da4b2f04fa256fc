package plaintext

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Fault says why a text may not be what it looks like, for "FILE ...", and what to do:
// it is no plain text, or a sign in it does not show or is taken for another. It is ""
// where nothing of that is found: then the text is wrong as everybody sees it.
func Fault(b []byte) string {
	text := strings.ToLower(Trim(string(Unix(b[:min(len(b), 1<<10)]))))
	switch {
	case strings.HasPrefix(text, `{\rtf`), strings.HasPrefix(text, "pk\x03\x04"):
		return "is a word processor document: save it as plain text"
	case strings.HasPrefix(text, "<!doctype html"), strings.HasPrefix(text, "<html"):
		return "is a web page: save what it shows, not the page"
	}
	for n, line := range strings.Split(string(Trimmed(b)), "\n") {
		if what := Strange(line); what != "" {
			return fmt.Sprintf("has %s in line %d: type that line again", what, n+1)
		}
	}
	return ""
}

// Strange names the first sign of a text that does not show, or is taken for another.
func Strange(s string) string {
	for i, r := range s {
		what := hidden(r)
		switch {
		case what != "":
			return what
		case r == '\u00a0', r == utf8.RuneError && s[i] == 0xa0:
			return "a non-breaking space"
		case strings.ContainsRune("“”„‘’«»", r):
			return "a typographic quote"
		case unicode.IsControl(r) && !strings.ContainsRune("\t\r\n", r):
			return fmt.Sprintf("the control character %#02x", r)
		}
	}
	return ""
}

// hidden names a sign that takes no room, "" for any other.
func hidden(r rune) string {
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

// Quoted reports whether all lines of a text stand in quotes, as a spreadsheet saves
// them.
func Quoted(b []byte) bool {
	lines := bytes.Split(bytes.TrimSpace(Unix(b)), []byte{'\n'})
	for _, line := range lines {
		if line = bytes.TrimSpace(line); len(line) < 2 || line[0] != '"' || line[len(line)-1] != '"' {
			return false
		}
	}
	return true
}
