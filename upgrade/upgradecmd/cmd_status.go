package upgradecmd

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) status() *cobra.Command {
	cmd := leaf("status", "Show upgrade progress and member versions",
		`Show which version runs, whether it serves, and what to do. If the server on
this machine does not respond, its journal gives the answer.
The exit code is 0 unless the severity is critical, which gives a code below,
or the status is stale, which gives 7. It is stale without a quorum or a fleet's
database. With --watch, wait until the run ends, and report its outcome.

With --exit-code, every state has a code:
   0  ok           idle or finished, and nothing is critical
   4, 9            the run failed, or was cancelled
   5  needs-hands  a member is down, or has another critical problem
  20  staged       an archive is staged or being staged
  21  working      a run is in progress
  22  waiting      the run waits with all members healthy, or for a verdict
  23  paused       the run is paused, or the fleet is halted
  24  stalled      the run is waiting for an unreachable member
  25  drift        a member is not on the expected version, or IDs are shared
  26  unavailable  no quorum or database, or too few members serve
  27  alarm        no run is in progress, and there is an alarm or a withdrawal

--strict is --exit-code for monitoring: it never gives 0 or 20 to 22 beside a
critical problem or after an automatic rollback. To stay on the restored version
and end the report of a rollback, run "unstage".`)
	cmd.Flags().Bool("watch", false, "wait until the run finishes or fails")
	cmd.Flags().Bool("exit-code", false, "report the state in the exit code")
	cmd.Flags().Bool("strict", false, "like --exit-code, but also exit 27 after an automatic rollback")
	cmd.Flags().Bool("fresh", false, "exit 7 if the status is stale")
	_ = cmd.Flags().MarkHidden("fresh") // a stale status fails anyway, but scripts still pass the flag
	cmd.Flags().String("member", "", "show this member only")
	cmd.Flags().Bool("all", false, "show the details of the run, and every member")
	_ = cmd.RegisterFlagCompletionFunc("member", t.completeMembers(func(api.StatusMember) bool { return true }))

	once := t.verb(jsonDocument, runStatus)
	watch := t.verb(jsonLines, watchStatus)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if flagBool(cmd, "watch") {
			return watch(cmd, args)
		}
		return once(cmd, args)
	}
	return cmd
}

func runStatus(ctx context.Context, s *session, args []string) error {
	status, err := s.readStatusOnce(ctx, args)
	down, isDown := errors.AsType[*serverDownError](err)
	if isDown {
		status = down.status
		status.Situation = new(situation.In(&status))
	} else if err != nil {
		return err
	}

	view := s.outView(screen.Skew(status.ObservedAt, time.Now()))
	if !s.out.TTY {
		view.Plain = true
	}
	render := func() []string { return screen.StatusText(view, &status, *status.Situation, flagBool(s.cmd, "all")) }

	// The exit code and the JSON error are those for any server that does not answer.
	if isDown {
		s.setFinalStatus(status)
		s.printText(func(term.View) []string { return render() })
		return &ExitError{Code: CodeUnknown, Err: down}
	}

	if member := flagText(s.cmd, "member"); member != "" {
		if err := keepOnlyMember(&status, member); err != nil {
			return err
		}
	}

	summary := situation.In(&status)
	status.Situation = &summary
	s.document(status, render)
	if code := s.codeOfStatus(&status, summary); code != CodeOK {
		return &ExitError{Code: code}
	}
	return nil
}

// readStatusOnce returns the server's status. If the journal on this machine explains why there is none, the error is a
// *serverDownError.
func (s *session) readStatusOnce(ctx context.Context, args []string) (api.Status, error) {
	limited := ctx
	if s.out.TTY {
		var stop func()
		limited, stop = s.impatiently(ctx)
		defer stop()
	}

	status, _, err := s.readStatus(limited, args)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return status, context.Cause(limited)
	}
	return status, s.explainSilence(ctx, err)
}

// codeOfStatus returns the exit code of the status command without --watch.
func (s *session) codeOfStatus(status *api.Status, summary situation.Situation) int {
	strict := flagBool(s.cmd, "strict")
	reportsState := strict || flagBool(s.cmd, "exit-code")
	code := codeOfState(summary.State)

	switch {
	case status.Stale && (!reportsState || code == CodeOK || flagBool(s.cmd, "fresh")):
		return CodeUnknown
	case strict && hidesBadRelease(code, status):
		return CodeAlarm
	case reportsState && !strict:
		return code
	}

	if critical := codeOfCritical(summary); critical != CodeOK || !strict {
		return critical
	}
	return code
}

// codeOfCritical returns the exit code for a critical situation, and CodeOK for any other. It is never a code that
// scripts take for routine.
func codeOfCritical(summary situation.Situation) int {
	if summary.Severity != situation.Critical {
		return CodeOK
	}
	if code := codeOfState(summary.State); !isRoutine(code) {
		return code
	}
	return codeOfState(situation.CriticalState(summary.Findings[0]))
}

// isRoutine reports whether code stands for a state that every upgrade passes through.
func isRoutine(code int) bool {
	return slices.Contains([]int{CodeOK, CodeStaged, CodeWorking, CodeWaiting}, code)
}

// hidesBadRelease reports whether monitoring would take code for normal, although a release was rolled back
// automatically, or a withdrawn one is running.
func hidesBadRelease(code int, status *api.Status) bool {
	withdrawn := status.Feed != nil && status.Feed.Withdrawn != ""
	return isRoutine(code) && (withdrawn || status.RolledBack != "")
}

// keepOnlyMember removes all members except id from status, with their findings and their lines in the event log. It
// returns a usage error if status lists only other members.
func keepOnlyMember(status *api.Status, id string) error {
	status.Situation = new(situation.OfMember(status, status.ObservedAt, id))
	listsMembers := len(status.Members) > 0
	status.Members = slices.DeleteFunc(status.Members, func(m api.StatusMember) bool { return m.ID != id })
	if listsMembers && len(status.Members) == 0 {
		return usagef("there is no member %s", term.Quote(id))
	}

	aboutOther := func(line tracking.Line) bool { return line.Member != id }
	status.Transcript.Lines = slices.DeleteFunc(status.Transcript.Lines, aboutOther)
	return nil
}

func (s *session) readStatus(ctx context.Context, args []string) (api.Status, client, error) {
	c, err := s.connectNoArgs(ctx, args, "status takes no arguments")
	if err != nil {
		return api.Status{}, nil, err
	}
	status, err := c.Status(ctx)
	if err != nil {
		return api.Status{}, nil, err
	}
	s.reporter.Doing("")
	return status, c, nil
}

// watchStatus implements status --watch. If nothing is in progress, it prints the status and returns the last result.
func watchStatus(ctx context.Context, s *session, args []string) error {
	if flagText(s.cmd, "member") != "" {
		return usagef("--member cannot be combined with --watch")
	}
	if flagBool(s.cmd, "strict") {
		return usagef("--strict cannot be combined with --watch")
	}
	status, c, err := s.readStatus(ctx, args)
	if err != nil {
		return err
	}

	if situation.Restarts(&status) || situation.DownAfterRestart(&status) || situation.RestartFailed(&status) {
		return s.watchRestart(ctx, c, status)
	}
	w := &watch{s: s, c: c, last: status}
	if situation.Working(&status) || situation.Staged(&status) {
		return w.toEnd(ctx)
	}

	// Nothing is in progress, but a finished rollback may still await its verdict.
	status, err = w.awaitVerdict(ctx, status)
	if err != nil {
		return err
	}
	s.setFinalStatus(status)
	summary := situation.In(&status)
	s.printText(func(v term.View) []string { return screen.StatusText(v, &status, summary, flagBool(s.cmd, "all")) })

	if code := s.codeOfEndedWatch(&status, summary); code != CodeOK {
		return &ExitError{Code: code, Err: errors.New("the upgrade ended " + ExitName(code))}
	}
	return nil
}

// codeOfEndedWatch returns the exit code of status --watch when nothing is in progress. It reports the last run's
// result or else a critical problem, or with --exit-code the present state.
func (s *session) codeOfEndedWatch(status *api.Status, summary situation.Situation) int {
	switch {
	case flagBool(s.cmd, "exit-code"):
		return codeOfState(summary.State)
	case situation.Ended(status) && situation.Outcome(status) != situation.StateOK:
		return codeOfState(situation.Outcome(status))
	}
	return codeOfCritical(summary)
}
