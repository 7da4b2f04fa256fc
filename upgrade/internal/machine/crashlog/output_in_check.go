package crashlog

import (
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/lazy"
	"github.com/leaderlast/leaderlast/internal/subprocess"
)

// The output of a failed probe has no field of its own: it is appended to the text of the check. Other members and
// the commands parse it, so the format must not change.

// Suffix encodes a failed binary's output for appending to the message of a pre-upgrade check, which has no separate
// field for it. It returns "" if there are none.
func Suffix(lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return subprocess.OutputSeparator + strconv.Quote(strings.Join(lines, "\n"))
}

// Cut splits seen, the text of a pre-upgrade check, into its message and the failed binary's output that [Suffix]
// appended.
func Cut(seen string) (rest string, lines []string) {
	rest, quoted, _ := strings.Cut(seen, subprocess.OutputSeparator)
	text, _ := strconv.Unquote(quoted)
	return rest, head([]byte(text))
}

// watchdogLine matches a message from the watchdog, which writes to the same log. The watchdog is a process of
// the previous binary, so every library version has to begin its lines this way.
var watchdogLine = lazy.Regexp(`(?m)^upgrade: the process \d+ that watched .*$`)
