package crashlog

import (
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/subprocess"
)

// The output of a failed probe has no field of its own: it is appended to the text of the check. Older library versions
// write and parse the same format, so it must not change.

// Suffix encodes output lines for appending to the Seen text of a check. It returns "" if there are none.
func Suffix(lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return subprocess.OutputSeparator + strconv.Quote(strings.Join(lines, "\n"))
}

// Cut splits the Seen text of a check into the message and the output lines that [Suffix] encoded.
func Cut(seen string) (rest string, lines []string) {
	rest, quoted, _ := strings.Cut(seen, subprocess.OutputSeparator)
	text, _ := strconv.Unquote(quoted)
	return rest, head([]byte(text))
}
