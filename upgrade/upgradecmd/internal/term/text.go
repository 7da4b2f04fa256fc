package term

import (
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/leaderlast/leaderlast/internal/humanize"
)

// Clean makes text that came from elsewhere fit for one line of a terminal.
// Control and formatting characters, and everything whose width or direction a
// terminal may see differently, is written as an escape.
func Clean(s string) string {
	plain := true
	for i := 0; i < len(s); i++ {
		if s[i] < ' ' || s[i] > '~' {
			plain = false
			break
		}
	}
	if plain {
		return s
	}
	var b strings.Builder
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && n <= 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case r >= ' ' && r <= '~':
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

// Quote is clean between quotation marks, for words of somebody else.
func Quote(s string) string { return `"` + strings.ReplaceAll(Clean(s), `"`, `\"`) + `"` }

// SizeText writes a number of bytes: 999 bytes, 41.2 MB.
func SizeText(n int64) string { return spellBytes(humanize.Bytes(n)) }

// SizeOf writes a part of a number of bytes in the unit of the whole: 12.4 of 41.2 MB.
func SizeOf(part, whole int64) string { return spellBytes(humanize.BytesOf(part, whole)) }

// spellBytes has "bytes" for "B", which alone is hard to read.
func spellBytes(s string) string {
	if number, ok := strings.CutSuffix(s, " B"); ok {
		return number + " bytes"
	}
	return s
}

// SpanText writes a duration for people: 9s, 1m 12s, 2h 05m.
func SpanText(d time.Duration) string {
	d = max(d, 0).Round(time.Second)
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%dm %02ds", d/time.Minute, d%time.Minute/time.Second)
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh %02dm", d/time.Hour, d%time.Hour/time.Minute)
	}
	return fmt.Sprintf("%dd %02dh", d/(24*time.Hour), d%(24*time.Hour)/time.Hour)
}

// TookText writes how long something took: under 1s, 9s.
func TookText(d time.Duration) string {
	if d < time.Second {
		return "under 1s"
	}
	return SpanText(d)
}

// ShortSpan writes short durations more finely: 2.1s.
func ShortSpan(d time.Duration) string {
	if d < 10*time.Second {
		return fmt.Sprintf("%.1fs", max(d, 0).Seconds())
	}
	return SpanText(d)
}

// LimitText writes a limit as it was set: 60m, 3h, 10s.
func LimitText(d time.Duration) string {
	switch {
	case d >= 2*time.Hour && d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d >= time.Minute && d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return d.Round(100 * time.Millisecond).String()
}

// PlainSpan writes a duration without blanks, for lines that programs read.
func PlainSpan(d time.Duration) string { return max(d, 0).Round(time.Second).String() }

// Stamp is a time in lines that programs read.
func Stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05Z") }

// ShortRun is the name of a run as people type it: the end of a long id.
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

// Width counts the columns of a line: escapes of colour take none.
func Width(s string) int {
	n, esc := 0, false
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

// Pad fills a line with blanks to n columns.
func Pad(s string, n int) string { return s + strings.Repeat(" ", max(0, n-Width(s))) }

// Cut shortens a line to n columns, with a mark where something is missing.
func Cut(s string, n int) string {
	if n <= 0 || Width(s) <= n {
		return s
	}
	mark := "..."
	if n <= len(mark) {
		mark = ""
	}
	keep, esc, coloured := n-len(mark), false, false
	var b strings.Builder
	for _, r := range s {
		switch {
		case r == '\x1b':
			esc, coloured = true, true
		case esc:
			esc = r != 'm'
		case keep == 0:
			if coloured {
				mark += SGRReset
			}
			return strings.TrimRight(b.String(), " ") + mark
		default:
			keep--
		}
		b.WriteRune(r)
	}
	return b.String()
}

// CutMiddle shortens a text without colours to n columns, and keeps both of its ends.
func CutMiddle(s string, n int) string {
	const mark = "..."
	if len(s) <= n || Width(s) <= n {
		return s
	}
	all, keep := []rune(s), max(n-len(mark), 0)
	return string(all[:keep/2]) + mark + string(all[len(all)-(keep+1)/2:])
}

// Flow breaks a line only where it has a wide gap.
func Flow(line string, n int) []string {
	const gap = "   "
	var lines []string
	for i, part := range strings.Split(line, gap) {
		switch last := len(lines) - 1; {
		case i == 0:
			lines = append(lines, part)
		case Width(lines[last])+len(gap)+Width(part) > n:
			lines = append(lines, "  "+part)
		default:
			lines[last] += gap + part
		}
	}
	return lines
}

// glue is a blank at which Wrap does not break; Clean lets none through.
const glue = "\u00a0"

// Whole keeps Wrap from breaking text, which is to be pasted.
func Whole(text string) string { return strings.ReplaceAll(text, " ", glue) }

// Wrap breaks text between words into lines of at most n columns, each of which
// gets hang in front. The first line gets first instead. A word that is longer
// than a line is kept whole: it may be something to paste. Blanks within a line
// stay as they are.
func Wrap(first, hang, text string, n int) []string {
	var lines []string
	line, empty := first, true
	for text = strings.TrimSpace(text); text != ""; {
		gap := len(text) - len(strings.TrimLeft(text, " "))
		end := strings.IndexByte(text[gap:], ' ')
		if end < 0 {
			end = len(text) - gap
		}
		blanks, word := text[:gap], text[gap:gap+end]
		text = text[gap+end:]
		if !empty && Width(line)+gap+Width(word) > n {
			lines = append(lines, line)
			line, blanks = hang, ""
		}
		line, empty = line+blanks+word, false
	}
	lines = append(lines, strings.TrimRight(line, " "))
	for i := range lines {
		lines[i] = strings.ReplaceAll(lines[i], glue, " ")
	}
	return lines
}
