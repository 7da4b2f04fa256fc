package crashlog

import (
	"slices"
	"strings"
	"unicode"

	"github.com/leaderlast/leaderlast/internal/lazy"
	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/secret"
)

const (
	// MaxText is how many bytes at the end of a log are searched for a panic.
	MaxText = 1 << 20

	maxLines = 20
	maxLine  = 512     // bytes
	maxTotal = 4 << 10 // bytes
)

// crashLine matches the first line of a crash report from the Go runtime.
var crashLine = lazy.Regexp(`(?m)^(panic: |fatal error: |SIG[A-Z]+: )`)

// Lines returns the beginning of the first panic in the log text or, if there is no panic, the last lines of text. The
// lines are cleaned and limited by [Bounded].
func Lines(text []byte) []string {
	text = watchdogLine().ReplaceAll(text, nil)
	if at := crashLine().FindIndex(text); at != nil {
		return head(text[at[0]:])
	}
	all := strings.Split(string(text), "\n")
	slices.Reverse(all)
	last := Bounded(all)
	slices.Reverse(last)
	return last
}

// head returns the first lines of text, cleaned and limited by [Bounded].
func head(text []byte) []string { return Bounded(strings.Split(string(text), "\n")) }

// Bounded returns as many of the first lines as the limits allow, cleaned. It leaves out the empty ones, and
// those in which the library has named a client or its path.
func Bounded(all []string) (lines []string) {
	total := 0
	for _, line := range all {
		private := strings.Contains(line, secret.LogOnly)
		line = clean(line)
		if line == "" || private {
			continue
		}

		total += len(line)
		if total > maxTotal || len(lines) == maxLines {
			break
		}
		lines = append(lines, line)
	}
	return lines
}

// clean returns line as printable, valid UTF-8 of at most maxLine bytes.
func clean(line string) string {
	line = plaintext.StripEscapes(line)
	line = strings.ReplaceAll(strings.TrimRight(line, " \t\r\x00"), "\t", "    ")
	line = strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return unicode.ReplacementChar
		}
		return r
	}, line)
	if len(line) > maxLine {
		line = strings.ToValidUTF8(line[:maxLine-len("...")], "") + "..."
	}
	return line
}
