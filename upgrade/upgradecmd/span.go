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

const (
	day     = 24 * time.Hour
	maxSpan = 365 * day
)

// flagSpan reads a flag such as 90m, 3d or 1d12h. It returns 0 if that is not given, and -1 if it is zero: to a server
// the one means its default, and the other none.
func flagSpan(cmd *cobra.Command, name string) (time.Duration, error) {
	text := plaintext.Value(flagText(cmd, name))
	if text == "" {
		return 0, nil
	}
	count, rest, hasDays := strings.Cut(text, "d")
	if !hasDays {
		count, rest = "0", text
	}
	days, notDays := strconv.ParseUint(count, 10, 16)
	d, err := time.ParseDuration(cmp.Or(rest, "0"))
	if notDays != nil || err != nil || d < 0 || d > maxSpan || d+time.Duration(days)*day > maxSpan {
		return 0, usagef("--%s %s is no time from 0 to 365d, such as 90m, 12h or 3d", name, term.Quote(text))
	}
	return cmp.Or(d+time.Duration(days)*day, -1), nil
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

func addBake(cmd *cobra.Command) {
	cmd.Flags().String("bake-time", "",
		"watch the new version so long after the run, and roll it back if it keeps crashing or stays unhealthy")
	_ = cmd.RegisterFlagCompletionFunc("bake-time", cobra.NoFileCompletions)
}

// checkStart refuses flags of a start that are not valid.
func checkStart(cmd *cobra.Command) error {
	_, err := flagSpan(cmd, "bake-time")
	return cmp.Or(err, checkPause(cmd), checkRollout(cmd))
}
