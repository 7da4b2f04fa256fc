package upgradecmd

import (
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// dataCopyCheck is the ID of the check that warns of data that a rollback would not restore.
const dataCopyCheck = "data-copy"

// confirmNextStart prints the warnings that a server may fail to restart, or that a rollback would not restore its
// data, and asks whether to continue. Without a terminal it only prints them, because many such servers do restart.
func (s *session) confirmNextStart(ctx context.Context, checks []api.Check) error {
	warned := slices.DeleteFunc(slices.Clone(checks), func(c api.Check) bool {
		return c.ID != api.CheckNextStart && c.ID != dataCopyCheck ||
			c.Result != api.Fail || c.Severity != api.Warning
	})
	if len(warned) == 0 {
		return nil
	}
	s.printText(func(v term.View) []string { return screen.ProblemLines(v, warned)[1:] })
	if !s.interactive() {
		return nil
	}
	return s.confirm(ctx, confirmation{question: "Restart it anyway? [y/N] ", ifDeclined: "to skip this question:  " + s.withYes()})
}

// checkNextStart lets an interactive operator back out if the server's checks warn that it may fail to restart, or that
// a rollback would not restore its data. It does nothing unless the upgrade is in the state from, the only one in which
// the calling command starts a run. It ignores blocking failures, which the start itself reports.
func (s *session) checkNextStart(ctx context.Context, c client, from tracking.Status) error {
	if s.yes || !s.interactive() {
		return nil
	}
	if now, err := c.Status(ctx); err != nil || now.Status != string(from) {
		return err
	}
	s.reporter.Doing("checking")
	report, err := c.Check(ctx, api.CheckOptions{Skip: s.runOptions.Skip, Forget: s.runOptions.Forget})
	if err != nil {
		// The checks are only advisory here, so this is nil unless the command was interrupted.
		return context.Cause(ctx)
	}
	return s.confirmNextStart(ctx, report.Checks)
}
