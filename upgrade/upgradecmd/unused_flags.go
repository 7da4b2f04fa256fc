package upgradecmd

import (
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// No flag is silently ignored. One that has no effect causes a warning rather than an error, because scripts repeat a
// command with the same flags.

// warn prints a warning on stderr, in every output format.
func (s *session) warn(text string) {
	s.reporter.Aside(func() {
		_, _ = io.WriteString(s.err, strings.Join(term.Wrap("warning: ", "  ", text, s.errView(0).Width), "\n")+"\n")
	})
}

// warnUnused warns that the flags have no effect, for the reason why. It skips flags that are unset or were already
// reported.
func (s *session) warnUnused(why string, flags ...string) {
	var given []string
	for _, name := range flags {
		if s.cmd.Flags().Changed(name) && !slices.Contains(s.warned, name) {
			s.warned = append(s.warned, name)
			given = append(given, "--"+name)
		}
	}
	if len(given) > 0 {
		s.warn(screen.AndList(given) + screen.Verb(given, " has", " have") + " no effect: " + why)
	}
}

// warnOfFlags warns about flags that have no effect, as far as the command line shows.
func (s *session) warnOfFlags() {
	topCommand := s.topName() // such as "feed" for "feed mirror"
	switch {
	case s.cmd.Name() == "mirror":
		s.warnUnused("feed mirror connects only to its SOURCE, and uses the system's CA certificates",
			"endpoint", "ca-file")
	case local([]string{topCommand}) && topCommand != "put-back":
		// A local command works without a server. Among them, only put-back still asks whether one responds.
		s.warnUnused(topCommand+" does not contact a server", "endpoint", "token-file", "ca-file")
	}

	if s.json && flagText(s.cmd, "progress") != modeNone {
		s.warnUnused("the output is JSON", "progress")
	}
	if flagText(s.cmd, "password-file") != "" {
		s.warnUnused("the password comes from --password-file", "password-env")
	}
	if s.cmd.Name() == "rollback" {
		s.warnUnused("a rollback stages nothing", "fetch-by-wave")
	}
	if flagBool(s.cmd, "undo") { // "feed require --undo" also lifts the requirement that --commit adds
		s.warnUnused("--undo reverts that too", "commit")
	}

	s.warnOfEmptyFlags()
}

// warnOfEmptyFlags warns about each text flag that was set to "", which is its default anyway. Such a value typically
// comes from an unset variable.
func (s *session) warnOfEmptyFlags() {
	s.cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Value.Type() == "string" && f.Value.String() == "" && f.DefValue == "" {
			s.warnUnused("it is empty", f.Name)
		}
	})
}

// topName returns the name of the top-level subcommand being run, such as "feed" for "upgrade feed pause".
func (s *session) topName() string {
	cmd := s.cmd
	for cmd != s.root && cmd.Parent() != s.root {
		cmd = cmd.Parent()
	}
	return cmd.Name()
}

// warnBegun warns that the command's flags have no effect, because the upgrade or rollback had already started with its
// own options. It skips flags that match those options or still take effect.
func (s *session) warnBegun(now *api.Status) {
	run := now.Run
	if run == nil {
		return
	}

	why := "run " + term.ShortRun(run.ID) + " has already started, and keeps its original options"
	s.warnUnusedRunFlags(why, func(option rollout.Option) bool { return s.runHonorsFlag(now, option) })
}

// runHonorsFlag reports whether the operator gets what the flag of option asks for, although the run in now has already
// started. Either the run has the same value, or the flag still takes effect.
func (s *session) runHonorsFlag(now *api.Status, option rollout.Option) bool {
	run := now.Run
	switch option.Flag {
	case "plan":
		return s.runOptions.Plan == run.Plan
	case "reason":
		return s.runOptions.Note.Reason == run.Note.Reason
	case "skip-check":
		return containsAll(run.Overrides, s.runOptions.Skip)
	case "allow-outage":
		return run.AllowOutage || s.forgetsLate(now) // excluding a member from a run in progress still takes effect
	case "forget":
		return containsAll(run.Forgotten, s.runOptions.Forget) || s.forgetsLate(now)
	}
	return isVerifiedRolloutFlag(now, option) || selectsTarget(option)
}

// isVerifiedRolloutFlag reports whether option sets waves or limits, and the run in now is in progress. Such a flag is
// known to match the run, because checkRunning has refused the command otherwise.
func isVerifiedRolloutFlag(now *api.Status, option rollout.Option) bool {
	return option.InRollout() && now.Status == string(tracking.Working)
}

// containsAll reports whether list contains each of items.
func containsAll(list, items []string) bool {
	for _, item := range items {
		if !slices.Contains(list, item) {
			return false
		}
	}
	return true
}

// warnUnusedRunFlags warns that the upgrade flags on the command line have no effect, for the reason why. It skips
// those for which applies returns true.
func (s *session) warnUnusedRunFlags(why string, applies func(rollout.Option) bool) {
	var flags []string
	for _, o := range slices.DeleteFunc(s.runOptions.Table(), applies) {
		flags = append(flags, o.Flag)
	}
	s.warnUnused(why, flags...)
}

// selectsTarget reports whether the flag o selects what a rollback restores, as --to does, rather than how it proceeds.
// These are the flags that only the rollback command has. They are exempt from warnings about ineffective flags.
func selectsTarget(o rollout.Option) bool { return o.Commands == rollout.Rollback }

// warnStaged warns that a different --reason has no effect, because the archive was already staged.
func (s *session) warnStaged(before *api.Status) {
	if before.Run != nil && before.Run.Note.Reason != s.runOptions.Note.Reason {
		s.warnUnused("the archive was staged before; give the reason with start", "reason")
	}
}

// forgetsLate reports whether this command uses --forget to exclude a member from a run that is already in progress.
// Unlike most flags, it still takes effect then, and needs no warning.
func (s *session) forgetsLate(now *api.Status) bool {
	canForgetLate := s.cmd.Name() == "start" || s.cmd.Name() == "retry"
	return canForgetLate && now.Status == string(tracking.Working) && s.cmd.Flags().Changed("forget")
}

// warnNoPause warns if --pause-after is so large that the run would never pause.
func (s *session) warnNoPause(before *api.Status) {
	if n := len(before.Members); n > 0 && s.runOptions.PauseAfter >= n {
		s.warnUnused("no member is left to upgrade after that many", "pause-after")
	}
}

// warnNoFile warns that the upgrade command's flags have no effect without a FILE, since it then only prints its help.
func (t *tree) warnNoFile(cmd *cobra.Command) {
	s := t.newSession(cmd, options{noColour: true}, jsonDocument)
	var names []string
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	s.warnUnused("no FILE is given", names...)
}
