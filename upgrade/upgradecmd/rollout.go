package upgradecmd

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// addRollout adds the flags of a tracking.Rollout.
func addRollout(cmd *cobra.Command) {
	f := cmd.Flags()
	f.Var(new(wavesFlag), "waves", "go in waves of these sizes, such as 1,5%,25%; the first is the canary, the last repeats")
	f.Bool("by-zone", false, "finish one zone before the next is touched")
	f.String("max-down", "", "most members out of service at a time, for whatever reason: N or N%")
	f.Var(new(decimalFlag), "max-failures", "go on until more than so many members have failed; a canary may not")
	for _, name := range []string{"waves", "max-down", "max-failures"} {
		_ = cmd.RegisterFlagCompletionFunc(name, cobra.NoFileCompletions)
	}
}

// A wavesFlag keeps the different values that it is given, for checkWaves. The same again is fine.
type wavesFlag []string

func (f *wavesFlag) Type() string   { return "string" }
func (f *wavesFlag) String() string { return strings.Join(*f, ",") }

func (f *wavesFlag) Set(text string) error {
	if !slices.Contains(*f, text) {
		*f = append(*f, text)
	}
	return nil
}

// A decimalFlag is a number in which a leading zero does not mean octal.
type decimalFlag int

func (f *decimalFlag) Type() string   { return "int" }
func (f *decimalFlag) String() string { return strconv.Itoa(int(*f)) }

func (f *decimalFlag) Set(text string) error {
	n, err := strconv.Atoi(text)
	*f = decimalFlag(n)
	return err
}

// checkWaves refuses sizes of waves that are spread over several flags or words.
func checkWaves(cmd *cobra.Command, args []string) error {
	if !cmd.Flags().Changed("waves") {
		return nil
	}
	if given, ok := cmd.Flags().Lookup("waves").Value.(*wavesFlag); ok && len(*given) > 1 {
		return usagef("--waves is given more than once: write the sizes with commas, as in --waves 1,5%%,25%%")
	}
	if slices.ContainsFunc(args, func(word string) bool { return word != "" && strings.Trim(word, "0123456789%,") == "" }) {
		return usagef("--waves takes its sizes with commas and without blanks, as in --waves 1,5%%,25%%")
	}
	return nil
}

// flagRollout reads those flags. It is the zero value for a command without them.
func flagRollout(cmd *cobra.Command) tracking.Rollout {
	r := tracking.Rollout{Waves: plaintext.Value(flagText(cmd, "waves")), ByZone: flagBool(cmd, "by-zone"),
		MaxDown: plaintext.Value(flagText(cmd, "max-down"))}
	if cmd.Flags().Changed("max-failures") {
		n, _ := cmd.Flags().GetInt("max-failures")
		r.MaxFailures = cmp.Or(n, -1) // to a server, zero is its default
	}
	return r
}

// checkRollout refuses those flags if they are not valid.
func checkRollout(cmd *cobra.Command) error {
	r := flagRollout(cmd)
	switch n, _ := cmd.Flags().GetInt("max-failures"); {
	case n < 0:
		return usagef("--max-failures %d: give a number of members, 0 or more", n)
	case r.Waves == "" && cmd.Flags().Changed("waves"): // as from a variable that is not set
		return usagef("--waves is empty: write it as in --waves 1,5%%,25%%")
	case r.MaxDown == "" && cmd.Flags().Changed("max-down"):
		return usagef("--max-down is empty: write it as in --max-down 3 or --max-down 10%%")
	}
	if no := asRefusal(rollout.Validate(r)); no != nil {
		return usagef("--%s; %s", term.Clean(no.Message), no.Remedy)
	}
	return nil
}

// withRollout adds the flags of r to the words of a command, except for those that it has.
func withRollout(words []string, r tracking.Rollout) []string {
	if slices.Contains(words, "--waves") {
		r.Waves = ""
	}
	if slices.Contains(words, "--by-zone") {
		r.ByZone = false
	}
	if slices.Contains(words, "--max-down") {
		r.MaxDown = ""
	}
	if slices.Contains(words, "--max-failures") {
		r.MaxFailures = 0
	}
	return append(words, strings.Fields(rollout.Flags(r))...)
}

// takesRollout reports whether the command that begins with word has those flags. A retry keeps them by itself.
func takesRollout(word string) bool {
	return word == "rollback" || word == "plan" || takesPause(word)
}

// checkRunning refuses to join a run that works with other waves or limits than the flags ask for: they are fixed
// when it begins. The same flags again are fine.
func (s *session) checkRunning(now api.Status) error {
	asked, has := flagRollout(s.cmd), situation.Rollout(now)
	if now.Run == nil || now.Status != string(tracking.Working) || rollout.Resolve(asked, has) == rollout.Resolve(has, has) {
		return nil
	}
	with := "without waves or limits"
	if flags := rollout.Flags(has); flags != "" {
		with = "with " + flags
	}
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.RunInProgress,
		Remedy:  "to change them, cancel it and begin again:  " + s.tree.hint(s.cmd, "cancel"),
		Message: "run " + term.ShortRun(now.Run.ID) + " is under way " + with + ", and cannot take " + rollout.Flags(asked) + " any more"}
}

// warnGoingBack says that the flags come too late for a rollback that waits for its upgrade to be cancelled. The status
// does not show what that was asked for with, so this may be the same command again.
func (s *session) warnGoingBack() {
	s.unused("the rollback was asked for before, and keeps the options of then",
		"waves", "by-zone", "max-down", "max-failures", "skip-check", "forget", "allow-outage", "reason")
}
