// Package cli has the command-line helpers that the operator's commands and the release commands share.
package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A UsageError reports an invalid argument or flag.
type UsageError struct{ Text string }

func (e *UsageError) Error() string { return e.Text }

// Usagef returns a formatted UsageError.
func Usagef(format string, args ...any) error { return &UsageError{fmt.Sprintf(format, args...)} }

// Leaf returns a subcommand for which cobra prints neither errors nor usage, because package upgradecmd formats them.
func Leaf(use, short, long string) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Long: long,
		Args:              cobra.ArbitraryArgs,
		SilenceErrors:     true,
		SilenceUsage:      true,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
}

func FlagText(cmd *cobra.Command, name string) string {
	v, _ := cmd.Flags().GetString(name)
	return v
}

func FlagList(cmd *cobra.Command, name string) []string {
	v, _ := cmd.Flags().GetStringArray(name)
	return v
}

func FlagBool(cmd *cobra.Command, name string) bool {
	v, _ := cmd.Flags().GetBool(name)
	return v
}

// FlagSpan reads a duration flag for a request. It returns 0, which selects the server's default, if the flag is unset.
// An explicit zero is therefore returned as -1.
func FlagSpan(cmd *cobra.Command, name string) (time.Duration, error) {
	text := strings.TrimSpace(FlagText(cmd, name))
	span, ok := humanize.ParseSpan(text)
	switch {
	case ok && span == 0:
		return -1, nil
	case ok:
		return span, nil
	case text == "":
		return 0, nil
	}
	return 0, Usagef("--%s %s is not a duration from 0 to 365d, such as 90m, 12h or 3d", name, term.Quote(text))
}

// Fixed returns a shell completion function that offers the given words.
func Fixed(words ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)
}
