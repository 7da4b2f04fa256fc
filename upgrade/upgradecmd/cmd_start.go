package upgradecmd

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) start() *cobra.Command {
	cmd := leaf("start", "Start the upgrade to the staged archive",
		`Start the upgrade to the staged archive. The upgrade runs on the server.
Starting an upgrade that is in progress has no effect.

The command waits for the result with --watch, or if you have confirmed it at a
prompt. Otherwise it returns once the work has begun.

`+outageHelp)
	cmd.Aliases = []string{"run"}
	cmd.Flags().Bool("watch", false, "wait until the run finishes or fails")
	addAll(cmd)
	cmd.RunE = t.verb(jsonLines, runStart)
	return cmd
}

// runStart implements the start command, which begins the upgrade to the uploaded release. It first warns of a risky
// restart, and may wait for the result.
func runStart(ctx context.Context, s *session, args []string) error {
	if len(args) > 0 {
		return usagef("start takes no arguments; to stage and start FILE in one:  %s", s.tree.hint(s.cmd, fileWord(args[0])))
	}
	c, before, err := s.begin(ctx, nil, "")
	if err != nil {
		return err
	}

	if before.Status == string(tracking.Staged) {
		if err := s.checkNextStart(ctx, c); err != nil {
			return err
		}
	}
	if s.startWaits() {
		return s.startAndWatch(ctx, c)
	}

	if err := s.requestStart(ctx, c, &before); err != nil {
		return err
	}

	// The request also succeeds if the run had already started.
	if !s.reportExistingRun(&before) {
		s.reportStarted(before)
		s.printUnfinished("upgrade")
	}
	return nil
}

// startWaits reports whether start watches the upgrade. Without --watch, it does so only for a person, because scripts
// use start to return at once. A terminal alone proves no person, since "ssh -t" and sudo give one to scripts.
func (s *session) startWaits() bool {
	if s.cmd.Flags().Changed("watch") {
		return flagBool(s.cmd, "watch")
	}
	if s.json {
		return false
	}
	if s.runOptions.PauseAfter > 0 { // the run will wait for the operator's next command
		return false
	}

	answeredPrompt := s.answers != nil
	return answeredPrompt
}

// reportExistingRun reports whether the run in before had already finished or was in progress. If so, it prints that
// nothing was started.
func (s *session) reportExistingRun(before *api.Status) bool {
	run := before.Run
	if run == nil {
		return false
	}

	switch tracking.Status(before.Status) {
	case tracking.Finished:
		word := "finished"
		text := "already; nothing to start"
		if situation.IsRollback(run) && !s.json { // JSON output uses "finished" for upgrades and rollbacks alike
			word = "unchanged"
			text = "the rollback to " + screen.VersionText(run.To) + " has already finished"
		}
		s.done(word, text, map[string]any{"run": run.ID})
	case tracking.Working:
		s.reportRunInProgress(*before)
	default:
		return false
	}

	s.warnBegun(before)
	return true
}

// printUnfinished prints that the work which the command has begun, such as "rollback", has no result yet, and how to
// wait for one.
func (s *session) printUnfinished(work string) {
	s.printText(func(term.View) []string {
		return []string{"The " + work + " has not finished, and may still fail. --watch waits for the result."}
	})
	s.printWatchHint()
}

// printWatchHint prints the command that watches what has just begun.
func (s *session) printWatchHint() {
	s.printText(func(v term.View) []string { return []string{"Watch it:  " + v.Hint("status", "--watch")} })
}

// reportRunInProgress prints that the run was already in progress and is unaffected; start does not resume a paused
// run.
func (s *session) reportRunInProgress(now api.Status) {
	text := "is in progress"
	if now.Paused != nil {
		text = "is paused"
	}
	s.done("running", "run "+term.ShortRun(now.Run.ID)+" "+text+"; nothing was started", map[string]any{"run": now.Run.ID})
	s.printText(func(v term.View) []string { return []string{nextOfRun(v, &now)} })
}

// nextOfRun returns the command to suggest for a run in progress: resume if it is paused, and otherwise watch.
func nextOfRun(v term.View, now *api.Status) string {
	if now.Paused != nil {
		return "Continue:  " + v.Hint("resume")
	}
	return "Watch it:  " + v.Hint("status", "--watch")
}

// startAndWatch starts the upgrade to the staged release, and watches it until it ends.
func (s *session) startAndWatch(ctx context.Context, c client) error {
	before, err := c.Status(ctx)
	if err != nil {
		return err
	}
	if before.Run != nil && before.Status == string(tracking.Staged) {
		return s.startStaged(ctx, c, before)
	}

	// In any other state, the server refuses the request, or takes it for a repetition.
	if err := s.requestStart(ctx, c, &before); err != nil {
		return err
	}
	if situation.Finished(&before) {
		s.reportExistingRun(&before)
		s.setFinalStatus(before)
		return alarmError(&before) // there is nothing to watch; nil unless the release is unhealthy
	}
	if before.Status == string(tracking.Working) {
		s.warnBegun(&before)
	}
	w := &watch{s: s, c: c, last: before, acted: s.reportStarted}
	return w.toEnd(ctx)
}

// startStaged starts the run that is staged in before, and watches it until it ends.
func (s *session) startStaged(ctx context.Context, c client, before api.Status) error {
	w := &watch{s: s, c: c, last: before, seq: before.Transcript.Total}

	// The watch calls w.act once it is connected, so that it misses no event of the start. After a connection failure,
	// it calls w.act again with a new status.
	w.act = func(ctx context.Context, now api.Status) error {
		if err := s.startOrJoin(ctx, c, &now); err != nil {
			return err
		}

		s.onInterrupt("The upgrade continues.", "Watch it:  "+s.tree.hint(s.cmd, "status", "--watch"))
		w.acted = s.reportStarted // the watch calls this at its next event
		return nil
	}
	return w.toEnd(ctx)
}

// startOrJoin starts the run in now if it is still staged. Otherwise another caller was first, or the response to an
// earlier attempt was lost, and it only checks that the command's flags match the run.
func (s *session) startOrJoin(ctx context.Context, c client, now *api.Status) error {
	if now.Status == string(tracking.Staged) {
		return s.requestStart(ctx, c, now)
	}
	return s.checkRunning(now)
}

// requestStart asks the server to start the upgrade to the staged release. If the server refuses and the release
// stays staged, the error is a *notStarted, so that the output mentions that.
func (s *session) requestStart(ctx context.Context, c client, before *api.Status) error {
	if err := s.checkRunning(before); err != nil {
		return err
	}
	wasStaged := before.Status == string(tracking.Staged)
	if wasStaged {
		s.warnNoPause(before)
	}

	s.onInterrupt("Whether it was started is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
	s.reporter.Doing("starting")
	_, err := c.Run(ctx, s.runOptions.ForStart())
	if refusal := asRefusal(err); refusal != nil && wasStaged && staysStaged(refusal.Kind) {
		return &notStarted{refusal}
	}
	return err
}

// A notStarted is a refusal to start the staged release. Its message has to mention that the archive stays staged,
// since the same command may have uploaded it.
type notStarted struct{ *api.Refusal }

func (e *notStarted) Unwrap() error { return e.Refusal }

// next returns the advice after a refused start: to start again after a fix or, if the new binary itself cannot start,
// to use another release.
func (e *notStarted) next(hint func(...string) string) string {
	if hasFailed(e.Checks, "new-program-starts") {
		return "with a fixed release:  " + hint("FILE")
	}
	return "after the fix:  " + hint("start")
}

// staysStaged reports whether the archive is certainly still staged after a start was refused with the kind k. For
// other kinds, another caller has changed the state, or it is unknown.
func staysStaged(k api.Kind) bool {
	switch k {
	case api.NotFound, api.Conflict, api.Unavailable:
		return false
	}
	return true
}

// reportStarted prints that the run in the status now has started.
func (s *session) reportStarted(now api.Status) {
	s.reportRun(cmp.Or(now.Run, &api.StatusRun{}), nil, &now)
}
