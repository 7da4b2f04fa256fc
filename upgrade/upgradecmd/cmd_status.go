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
		`Show the progress of the upgrade, each member's version, and the next steps.
With --watch, wait until the run ends; the exit code reports its outcome.
Otherwise the exit code is 0 if the status could be read. Without a quorum or
a fleet's database, the member shows what it knows, marked as stale.

With --exit-code:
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

--strict is --exit-code for monitoring: it gives 27 instead of 0 or 20 to 22
after an automatic rollback, and whenever a withdrawn release is running. A
standalone server that has rolled itself back gives 25 with either flag. To
stay on the restored version and end the report of a rollback, run "unstage".`)
	cmd.Flags().Bool("watch", false, "wait until the run finishes or fails")
	cmd.Flags().Bool("exit-code", false, "report the state in the exit code")
	cmd.Flags().Bool("strict", false, "like --exit-code, but also exit 27 for a late rollback or a withdrawal")
	cmd.Flags().Bool("fresh", false, "exit 7 instead of showing a stale status if the cluster is unreachable")
	cmd.Flags().String("member", "", "show this member only")
	addAll(cmd)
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
	status, _, err := s.readStatus(ctx, args)
	if err != nil {
		return err
	}

	view := s.outView(screen.Skew(status.ObservedAt, time.Now()))
	if !s.out.TTY {
		view.Plain = true
	}

	// Judge the whole status before --member removes the other members from it.
	member := flagText(s.cmd, "member")
	summary := situation.OfMember(&status, status.ObservedAt, member)
	if member != "" {
		if err := keepOnlyMember(&status, member); err != nil {
			return err
		}
	}

	document := situation.Document{Status: status, Situation: summary}
	s.document(document, func() []string { return screen.StatusText(view, &status, summary) })

	code := codeOfState(summary.State)
	strict := flagBool(s.cmd, "strict")
	if strict && hidesBadRelease(code, &status) {
		code = CodeAlarm
	}
	if (strict || flagBool(s.cmd, "exit-code")) && code != CodeOK {
		return &ExitError{Code: code}
	}
	return nil
}

// hidesBadRelease reports whether monitoring would take code for normal, although a release was rolled back
// automatically, or a withdrawn one is running.
func hidesBadRelease(code int, status *api.Status) bool {
	looksNormal := slices.Contains([]int{CodeOK, CodeStaged, CodeWorking, CodeWaiting}, code)
	withdrawn := status.Feed != nil && status.Feed.Withdrawn != ""
	return looksNormal && (withdrawn || status.RolledBack != "")
}

// keepOnlyMember removes all members except id from status, with their lines in the event log. It returns a usage error
// if status lists only other members.
func keepOnlyMember(status *api.Status, id string) error {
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
	if status.Stale && flagBool(s.cmd, "fresh") {
		return status, nil, &unknownError{lines: []string{
			whyStale(&status),
			"  without --fresh:  " + s.tree.hint(s.cmd, "status"),
		}}
	}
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
	summary := situation.Of(&status, status.ObservedAt)
	s.printText(func(v term.View) []string { return screen.StatusText(v, &status, summary) })

	if code := s.codeOfEndedWatch(&status, summary); code != CodeOK {
		return &ExitError{Code: code, Err: errors.New("the upgrade ended " + ExitName(code))}
	}
	return nil
}

// codeOfEndedWatch returns the exit code of status --watch when nothing is in progress. It reports the last run's
// result, or with --exit-code the present state.
func (s *session) codeOfEndedWatch(status *api.Status, summary situation.Situation) int {
	switch {
	case flagBool(s.cmd, "exit-code"):
		return codeOfState(summary.State)
	case situation.Ended(status):
		return codeOfState(situation.Outcome(status))
	}
	return CodeOK
}
