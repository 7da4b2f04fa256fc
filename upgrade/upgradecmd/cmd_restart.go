package upgradecmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/barrier"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/preview"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) restart() *cobra.Command {
	cmd := leaf("restart [MEMBER...]", "Restart the members one at a time, for new settings or a package",
		`Restart all members, or those named, after confirmation: one at a time, and the
leader last. Use it to load a changed configuration file or release key. It
stops at the first member that fails, or with "cancel". Upgrades and other
restarts wait for it, and end if it fails.

With --installed, each member starts the binary that a package has put at its
path, unless it already runs it. No signature is checked, so each server must
have PRODUCT_NO_UPGRADE set.`+"\n\n"+watchHelp+"\n\n"+outageHelp)
	addWatch(cmd)
	cmd.Flags().Bool("installed", false, "start the binary that a package has installed")
	cmd.Flags().Bool("allow-downgrade", false, "with --installed, accept an older version")
	cmd.Flags().String("stagger", "", "leave this `DURATION` between one member and the next, such as 5m")
	_ = cmd.RegisterFlagCompletionFunc("stagger", cobra.NoFileCompletions)
	cmd.ValidArgsFunction = t.completeMembers(func(m api.StatusMember) bool { return m.Healthy })
	cmd.RunE = t.verb(jsonLines, runRestart)
	return cmd
}

// runRestart implements the restart command. After confirmation, it begins a rolling restart of the members named in
// args, or of all, and may wait for its end.
func runRestart(ctx context.Context, s *session, args []string) error {
	opts, err := s.restartOptions(args)
	if err != nil {
		return err
	}
	c, now, err := s.begin(ctx, nil, "")
	if err != nil {
		return err
	}

	// The warnings inform the answer to the question. Without a question, they wait until the request is accepted.
	before := now
	checks := s.checkBriefly(ctx, c)
	if !s.yes {
		s.warnAboutRestart(&before, &opts, checks)
	}

	who := cmp.Or(term.Clean(strings.Join(opts.Members, ", ")), "all members")
	if opts.Installed {
		who += " into the installed file"
	}
	err = s.confirm(ctx, confirmation{
		required:     "confirmation is required to restart " + who,
		withYesIntro: "To confirm without a terminal",
		question:     "Restart " + who + "? [y/N] ",
	})
	if err != nil {
		return err
	}

	if err := s.requestRestart(ctx, c, &now, opts); err != nil {
		return err
	}
	if s.yes {
		s.warnAboutRestart(&before, &opts, checks)
	}
	s.done("restart", "of "+who+" has begun", map[string]any{"restart": now.RollingRestart.ID})

	if s.waitsForResult() {
		return s.watchRestart(ctx, c, now)
	}
	s.printUnfinished("restart")
	return nil
}

// warnAboutRestart prints the limits of the restart that opts describes, and the side effects that checks have found,
// unless it would skip every member of now.
func (s *session) warnAboutRestart(now *api.Status, opts *api.RestartOptions, checks []api.Check) {
	hasNewFile := func(m api.StatusMember) bool {
		return m.AtPath == api.AtPathOther && (len(opts.Members) == 0 || slices.Contains(opts.Members, m.ID))
	}
	if opts.Installed && !slices.ContainsFunc(now.Members, hasNewFile) {
		return
	}

	s.warn("flags and environment stay as they were, unless a supervisor starts the process")
	if !now.Startable {
		s.warn(noStartableHookText(now))
	}
	effects := slices.DeleteFunc(checks, func(c api.Check) bool { return c.ID != preview.CheckRestartEffects })
	for _, warning := range preview.CheckWarnings(effects) {
		s.warn(term.Clean(warning))
	}
}

// noStartableHookText describes the risk of restarting an application that cannot validate its settings beforehand.
func noStartableHookText(now *api.Status) string {
	const cause = "the application has no Startable hook, so a bad setting shows only when "

	first := "the first member"
	consequence := "that member stays down"
	if situation.Single(now) {
		first = "the server"
		consequence = "the server stays down"
	}
	if now.HandOver {
		consequence = "its old process takes over"
	}
	return cause + first + " starts; the restart then stops, and " + consequence
}

// restartOptions validates the flags of the restart command, and returns the request to restart members.
func (s *session) restartOptions(members []string) (api.RestartOptions, error) {
	opts := api.RestartOptions{
		Members:        slices.Compact(slices.Sorted(slices.Values(members))),
		Skip:           s.runOptions.Skip,
		AllowOutage:    s.runOptions.AllowOutage,
		Installed:      flagBool(s.cmd, "installed"),
		AllowDowngrade: flagBool(s.cmd, "allow-downgrade"),
	}
	if opts.AllowDowngrade && !opts.Installed {
		return opts, usagef("--allow-downgrade needs --installed")
	}

	if s.cmd.Flags().Changed("stagger") {
		stagger, err := cli.FlagSpan(s.cmd, "stagger")
		if err != nil {
			return opts, err
		}

		// FlagSpan returns 0 for an empty value, which typically comes from an unset variable.
		if stagger == 0 {
			return opts, usagef("--stagger is empty; expected a duration such as 5m")
		}
		opts.Stagger = max(stagger, 0) // FlagSpan returns an explicit zero as -1
	}
	return opts, nil
}

// watchRestart prints the progress of the rolling restart in the status from until it ends, or until no member has
// responded for too long. It returns nil only if the restart succeeded.
func (s *session) watchRestart(ctx context.Context, c client, from api.Status) error {
	s.onInterrupt("That does not affect the "+situation.RestartKind(from.RollingRestart)+".",
		"Watch it:  "+s.tree.hint(s.cmd, "status", "--watch"))
	if err := s.followRestart(ctx, c, &from); err != nil {
		return err
	}
	return cutJobsError(from.RollingRestart.Cut)
}

// followRestart prints the progress of the rolling restart in *now until it ends, and keeps *now up to date. It returns
// nil only if that restart has succeeded.
func (s *session) followRestart(ctx context.Context, c client, now *api.Status) error {
	kind := situation.RestartKind(now.RollingRestart)
	s.reporter.Doing("watching the " + kind)

	say := s.printerWithoutRepeats()
	initial := *now // identifies the restart to watch, while *now changes
	lostAt := time.Now()
	for event, err := range c.Watch(ctx, httpapi.WatchOptions{Restart: &initial}) {
		// Another restart has replaced this one. If this one had succeeded, *now moves on to the later restart.
		if refusal := asRefusal(err); refusal != nil && refusal.Reason == httpapi.ReasonRunReplaced {
			return s.replacedRestart(ctx, c, now, refusal)
		}
		if err != nil {
			return err
		}

		// A status that shows another restart says nothing about this one, so it is not stored.
		if restart := event.Status.RollingRestart; restart != nil && restart.ID == initial.RollingRestart.ID {
			*now = *event.Status
		}

		switch event.Type {
		case httpapi.EventStatus:
			say(kind, restartProgressText(now))

		case httpapi.EventLost:
			lostAt = time.Now()
			if refusal := cutOffRefusal(event.Err); refusal != nil {
				say("waiting", withoutCause(refusal, now)+"; "+refusal.Remedy)
			}

		case httpapi.EventRetry:
			if err := s.checkRestartOutage(now, lostAt, event.Err, say); err != nil {
				return err
			}
		}
	}
	return s.reportRestartResult(now)
}

// printerWithoutRepeats returns a function that prints a progress line, unless its text equals the previous one.
func (s *session) printerWithoutRepeats() func(word, text string) {
	shown := ""
	return func(word, text string) {
		if text != shown {
			shown = text
			s.reporter.Line(tracking.Line{At: time.Now().UTC(), Type: word, Text: text})
		}
	}
}

// restartProgressText describes how far the rolling restart in now has come.
func restartProgressText(now *api.Status) string {
	text := situation.RestartProgress(now.RollingRestart)
	if detail := situation.RestartFinding(now).Detail; detail != "" {
		text += ": " + detail
	}
	return text
}

// checkRestartOutage handles an outage that began at lostAt, during the rolling restart in last. It explains a long
// outage through say, and returns an error once the command should give up. cause is the latest connection error.
func (s *session) checkRestartOutage(last *api.Status, lostAt time.Time, cause error,
	say func(word, text string)) error {
	// An outage is expected for as long as a member may take to stop and start.
	if time.Since(lostAt) < situation.MinStartTime+last.StopTimeout {
		return nil
	}

	// Blame the member whose turn it is to restart or, between turns, the member that last responded.
	turn := last.RollingRestart.Turn
	if turn == nil {
		turn = &tracking.Turn{Member: last.ObservedBy}
	}
	refusal := explainRestartOutage(last, turn.Member, cause)
	say("waiting", withoutCause(refusal, last)+"; "+refusal.Remedy)

	if time.Since(lostAt) < cmp.Or(turn.Confirm, 2*time.Minute) {
		return nil // the member still has time to become healthy
	}
	if s.liveness.sawExit() {
		return nil // the server on this machine has exited, so the more exact liveness check decides when to give up
	}
	return &advised{Refusal: refusal, next: s.tree.hint(s.cmd, "status")}
}

// explainRestartOutage returns the refusal for a watch that has failed with err during the turn of member. last is the
// last status that the watch has received.
func explainRestartOutage(last *api.Status, member string, err error) *api.Refusal {
	if refusal := cutOffRefusal(err); refusal != nil {
		return refusal
	}

	refusal := &api.Refusal{Kind: api.Unavailable, Reason: reasons.Unreachable, Err: err}
	if member != last.ObservedBy {
		refusal.Message = last.ObservedBy + " stopped reporting the restart during the turn of " + member
		refusal.Remedy = "check the logs of both, and ask another member for the status"
		return refusal
	}

	refusal.Message = member + " is down or unreachable, and no member reports the result of the restart"
	refusal.Remedy = "check the log of " + member + "; if it has exited, fix the cause and start it"
	if last.RollingRestart.Installed {
		refusal.Remedy = packageAdvice(last)
	}
	return refusal
}

// reportRestartResult prints how the rolling restart in final has ended. It returns nil only if that has succeeded.
func (s *session) reportRestartResult(final *api.Status) error {
	s.setFinalStatus(*final)
	restart := final.RollingRestart
	finished := restart.Status == tracking.Finished

	result := "Result: " + situation.RestartFinding(final).Detail
	if finished && restart.Installed {
		versions := slices.Sorted(maps.Keys(final.Versions))
		result += ". Now running: " + strings.Join(versions, " and ")
	}
	if restart.Do != "" {
		result += ". Next: " + restart.Do
	}
	s.printText(func(v term.View) []string { return term.Wrap("", "  ", term.Clean(result), v.Width) })
	if finished {
		return nil
	}

	code := CodeFailed
	switch {
	case situation.DownAfterRestart(final):
		code = CodeNeedsHands
	case restart.Reason == reasons.Cancelled:
		code = CodeCancelled
	}
	refusal := &api.Refusal{Kind: api.Conflict, Reason: restart.Reason, Message: restart.Result, Remedy: restart.Do}
	return &ExitError{Code: code, Err: refusal}
}

// packageAdvice returns what to do if the member that has reported s does not return from a restart into its installed
// file.
func packageAdvice(s *api.Status) string {
	turn := s.RollingRestart.Turn
	if turn == nil {
		turn = &tracking.Turn{}
	}

	previous := turn.From
	for i := range s.Members {
		if previous == "" && s.Members[i].ID == s.ObservedBy {
			previous = s.Members[i].Version
		}
	}

	barred := turn.Digest != "" && s.RollingRestart.NoWayBack == turn.Digest
	if !barred {
		// On the member's own machine, its upgrade directory shows whether the previous version is barred.
		barred = barrier.Barrier{Dir: s.Dir}.Check(previous, "") != nil
	}
	return situation.PackageAdvice(s.ObservedBy, previous, barred, false)
}
