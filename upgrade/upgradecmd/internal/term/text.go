package term

import (
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/secret"
)

// Clean makes untrusted text safe for one line of a terminal. It escapes control and formatting characters, and all
// characters whose width or direction may vary between terminals. It also hides the credentials in URLs.
func Clean(s string) string {
	s = secret.HideUsers(s)
	needsCare := func(r rune) bool { return r < ' ' || r > '~' } // anything but printable ASCII
	if !strings.ContainsFunc(s, needsCare) {
		return s
	}

	var b strings.Builder
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && n <= 1: // not valid UTF-8
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case !needsCare(r):
			b.WriteRune(r)
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\t':
			b.WriteString(`\t`)
		case r >= 0xC0 && r <= 0x24F && unicode.IsLetter(r): // Latin letters
			b.WriteRune(r)
		case r < 0x80:
			fmt.Fprintf(&b, `\x%02x`, r)
		case r > 0xFFFF:
			fmt.Fprintf(&b, `\U%08x`, r)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
		s = s[n:]
	}
	return b.String()
}

// OneLine is like Clean, but first joins the lines of a message, such as the error of a database driver. It drops their
// indentation, and lines that repeat the previous one.
func OneLine(message string) string {
	if !strings.Contains(message, "\n") {
		return Clean(message)
	}

	var joined strings.Builder
	previous := ""
	for line := range strings.Lines(message) {
		line = strings.Trim(line, " \t\r\n")
		switch {
		case line == "", line == previous:
			continue
		case strings.HasSuffix(previous, ":"):
			joined.WriteString(" ")
		case previous != "":
			joined.WriteString("; ")
		}
		joined.WriteString(line)
		previous = line
	}
	return Clean(joined.String())
}

// Quote returns the untrusted text s, escaped and in double quotes.
func Quote(s string) string { return `"` + strings.ReplaceAll(Clean(s), `"`, `\"`) + `"` }

// SizeText formats a number of bytes: 999 bytes, 41.2 MB.
func SizeText(n int64) string { return spellBytes(humanize.Bytes(n)) }

// SizeOf formats two byte counts in the unit of whole: 12.4 of 41.2 MB.
func SizeOf(part, whole int64) string { return spellBytes(humanize.BytesOf(part, whole)) }

// spellBytes replaces the unit "B", which is hard to read, with "bytes".
func spellBytes(s string) string {
	if number, ok := strings.CutSuffix(s, " B"); ok {
		return number + " bytes"
	}
	return s
}

// SpanText formats an elapsed or remaining time, in whole seconds: 9s, 1m12s.
func SpanText(d time.Duration) string { return humanize.Span(max(d, 0).Round(time.Second)) }

// Stamp formats t in UTC as RFC 3339, for machine-readable output.
func Stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05Z") }

// ShortRun returns a run's display name: its ID, or the last four characters of an ID longer than eight.
func ShortRun(id string) string {
	id = Clean(id)
	if len(id) > 8 {
		return id[len(id)-4:]
	}
	return id
}

// ShortDigest keeps the ends of a digest: 73cb38..9ac0.
func ShortDigest(d string, head, tail int) string {
	d = Clean(strings.TrimPrefix(d, "sha256:"))
	if len(d) <= head+tail+2 {
		return d
	}
	return d[:head] + ".." + d[len(d)-tail:]
}

// Width returns the number of columns that s occupies, ignoring color sequences.
func Width(s string) int {
	n := 0
	esc := false
	for _, r := range s {
		switch {
		case r == '\x1b':
			esc = true
		case esc:
			esc = r != 'm'
		default:
			n++
		}
	}
	return n
}

// Pad appends spaces to s until it is n columns wide.
func Pad(s string, n int) string { return s + strings.Repeat(" ", max(0, n-Width(s))) }

// Cut truncates s to n columns, and marks the truncation with "...". If n is 0 or less, there is no limit.
func Cut(s string, n int) string {
	if n <= 0 || Width(s) <= n {
		return s
	}

	mark := "..."
	if n <= len(mark) { // the mark would leave no space for text
		mark = ""
	}

	// Copy characters until the columns are used up. Color sequences, from ESC to "m", take none.
	var kept strings.Builder
	columnsLeft := n - len(mark)
	inSequence := false
	coloured := false // some color sequence has been copied
	for _, r := range s {
		switch {
		case r == '\x1b':
			inSequence = true
			coloured = true
		case inSequence:
			inSequence = r != 'm' // "m" ends the sequence
		case columnsLeft == 0: // r is the first visible character that does not fit
			if coloured {
				mark += SGRReset // the original reset may be cut off
			}
			return strings.TrimRight(kept.String(), " ") + mark
		default:
			columnsLeft--
		}
		kept.WriteRune(r)
	}
	return kept.String() // s has ended before the columns did
}

// CutMiddle shortens a text without colours to n columns, and keeps both of its ends.
func CutMiddle(s string, n int) string {
	const mark = "..."
	if len(s) <= n || Width(s) <= n {
		return s
	}
	all := []rune(s)
	keep := max(n-len(mark), 0)
	return string(all[:keep/2]) + mark + string(all[len(all)-(keep+1)/2:])
}

// glue is a space at which Wrap does not break. Clean escapes it, so untrusted text cannot contain it.
const glue = "\u00a0"

// Whole returns text with non-breaking spaces, so that Wrap keeps a command on one line for pasting.
func Whole(text string) string { return strings.ReplaceAll(text, " ", glue) }

// Wrap breaks text between words into lines of at most n columns. The first line is prefixed with first, and the others
// with hang. An overlong word is not split, since it may be pasted. Spaces within a line are preserved.
func Wrap(first, hang, text string, n int) []string {
	var lines []string
	line := first
	firstWord := true
	rest := strings.TrimSpace(text)
	for rest != "" {
		var blanks, word string
		blanks, word, rest = cutWord(rest)

		fits := Width(line)+len(blanks)+Width(word) <= n
		if fits || firstWord { // a break before the first word would leave the prefix alone on its line
			line += blanks + word
		} else {
			lines = append(lines, line)
			line = hang + word
		}
		firstWord = false
	}
	lines = append(lines, strings.TrimRight(line, " "))

	// The text may contain glue, a non-breaking space that keeps a command on one line. Print it as a normal space.
	for i := range lines {
		lines[i] = strings.ReplaceAll(lines[i], glue, " ")
	}
	return lines
}

// cutWord splits text into its leading spaces, the word after them, and the rest.
func cutWord(text string) (blanks, word, rest string) {
	trimmed := strings.TrimLeft(text, " ")
	blanks = text[:len(text)-len(trimmed)]
	word, _, _ = strings.Cut(trimmed, " ")
	return blanks, word, trimmed[len(word):]
}
