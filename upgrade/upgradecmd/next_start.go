package upgradecmd

import (
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/preview"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// confirmNextStart prints the warnings among checks. If a server may fail to restart, or a rollback would not restore
// its data, it asks whether to continue. Without a terminal it only prints them, because many such servers do restart.
func (s *session) confirmNextStart(ctx context.Context, checks []api.Check) error {
	minor := slices.DeleteFunc(slices.Clone(checks), func(c api.Check) bool { return !isMinorWarning(c) })
	if len(minor) > 0 {
		s.printText(func(v term.View) []string { return screen.CheckWarningLines(v, minor) })
	}

	warned := slices.DeleteFunc(slices.Clone(checks), func(c api.Check) bool { return !preview.NeedsConsent(c) })
	if len(warned) == 0 {
		return nil
	}
	s.printText(func(v term.View) []string { return screen.ProblemLines(v, warned)[1:] })
	return s.confirmRestart(ctx)
}

// isMinorWarning reports whether c is a warning about which no question is asked.
func isMinorWarning(c api.Check) bool {
	warns := c.Result == api.Fail && c.Severity == api.Warning
	return warns && !preview.NeedsConsent(c)
}

// confirmRestart asks an interactive operator whether to continue after such a warning.
func (s *session) confirmRestart(ctx context.Context) error {
	if !s.interactive() {
		return nil
	}
	return s.confirm(ctx, confirmation{question: "Restart it anyway? [y/N] ", ifDeclined: "to skip this question:  " + s.withYes()})
}

// checkNextStart lets an interactive operator back out if the server's checks warn that it may fail to restart, or that
// a rollback would not restore its data. It ignores blocking failures, which the start itself reports.
func (s *session) checkNextStart(ctx context.Context, c client) error {
	if s.yes || !s.interactive() {
		return nil
	}
	s.reporter.Doing("checking")
	report, err := c.Check(ctx, api.CheckOptions{Skip: s.runOptions.Skip, Forget: s.runOptions.Forget})
	if err != nil {
		// The checks are only advisory here, so this is nil unless the command was interrupted.
		return context.Cause(ctx)
	}
	return s.confirmNextStart(ctx, report.Checks)
}

// checkBriefly returns the checks of the members, or none if those take longer than preview.CheckTime.
func (s *session) checkBriefly(ctx context.Context, c client) []api.Check {
	// Check records the cluster's size. Its report may lack members, but the question is about all.
	size := s.size.Load()
	defer s.size.Store(size)

	limited, cancel := context.WithTimeout(ctx, preview.CheckTime)
	defer cancel()
	report, err := c.Check(limited, preview.CheckOptions(s.runOptions.Skip))
	timedOut := limited.Err() != nil && ctx.Err() == nil
	if err != nil && timedOut {
		s.warn(preview.Unchecked)
	}
	return report.Checks
}
