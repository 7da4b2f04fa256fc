package upgradecmd

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

const day = 24 * time.Hour

// flagSpan reads a duration flag. It returns 0, the server's default, if the flag is unset, and -1 if it is zero.
func flagSpan(cmd *cobra.Command, name string) (time.Duration, error) {
	text := plaintext.Value(flagText(cmd, name))
	if d, ok := parseSpan(text); ok {
		return cmp.Or(d, -1), nil
	} else if text != "" {
		return 0, usagef("--%s %s is not a duration from 0 to 365d, such as 90m, 12h or 3d", name, term.Quote(text))
	}
	return 0, nil
}

// parseSpan parses a duration of at most a year, such as 90m, 3d or 1d12h.
func parseSpan(text string) (time.Duration, bool) {
	count, rest, hasDays := strings.Cut(text, "d")
	if !hasDays {
		count, rest = "0", text
	}
	days, notDays := strconv.ParseUint(count, 10, 16)
	d, err := time.ParseDuration(cmp.Or(rest, "0"))
	total := d + time.Duration(days)*day
	return total, text != "" && notDays == nil && err == nil && d >= 0 && max(d, total) <= 365*day
}

// spanText writes what flagSpan reads.
func spanText(d time.Duration) string {
	switch {
	case d <= 0:
		return "0"
	case d%day == 0:
		return strconv.Itoa(int(d/day)) + "d"
	case d%time.Hour == 0:
		return strconv.Itoa(int(d/time.Hour)) + "h"
	}
	return term.LimitText(d)
}
