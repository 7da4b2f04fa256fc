package upgradecmd

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// dataCopyCheck is the ID of the check that warns of data that a rollback would not restore.
const dataCopyCheck = "data-copy"

// restartEffectsCheck is the ID of the check that warns of what any restart loses, such as piped input.
const restartEffectsCheck = "restart-effects"

// confirmNextStart prints the warnings among checks. If a server may fail to restart, or a rollback would not restore
// its data, it asks whether to continue. Without a terminal it only prints them, because many such servers do restart.
func (s *session) confirmNextStart(ctx context.Context, checks []api.Check) error {
	minor := slices.DeleteFunc(slices.Clone(checks), func(c api.Check) bool { return !isMinorWarning(c) })
	if len(minor) > 0 {
		s.printText(func(v term.View) []string { return screen.CheckWarningLines(v, minor) })
	}

	warned := slices.DeleteFunc(slices.Clone(checks), func(c api.Check) bool { return !needsConsent(c) })
	if len(warned) == 0 {
		return nil
	}
	s.printText(func(v term.View) []string { return screen.ProblemLines(v, warned)[1:] })
	return s.confirmRestart(ctx)
}

// isMinorWarning reports whether c is a warning about which no question is asked.
func isMinorWarning(c api.Check) bool {
	warns := c.Result == api.Fail && c.Severity == api.Warning
	return warns && !needsConsent(c)
}

// needsConsent reports whether c warns that a server may fail to restart, or of data that a rollback cannot restore.
func needsConsent(c api.Check) bool {
	relevant := c.ID == api.CheckNextStart || c.ID == dataCopyCheck
	return relevant && c.Result == api.Fail && c.Severity == api.Warning
}

// confirmRestart asks an interactive operator whether to continue after such a warning.
func (s *session) confirmRestart(ctx context.Context) error {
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

// warningsTimeout limits the checks before a rollback, which may be urgent, and whose release may hang.
const warningsTimeout = 3 * time.Second

// warnOfRestart prints what the checks have found against any restart of the members, such as an invalid certificate.
// It refuses nothing: the rollback has its own checks. It reports whether a warning needs a question of its own.
func (s *session) warnOfRestart(ctx context.Context, c client) (needsQuestion bool) {
	checks := s.checkBriefly(ctx, c)
	relevant := []string{api.CheckNextStart, api.CheckCertificate, dataCopyCheck, restartEffectsCheck}
	for _, warning := range restartWarnings(checks, relevant...) {
		s.warn(warning)
	}
	return slices.ContainsFunc(checks, needsConsent)
}

// checkBriefly returns the checks of the members, or none if those take longer than warningsTimeout.
func (s *session) checkBriefly(ctx context.Context, c client) []api.Check {
	// Check records the cluster's size. Its report may lack members, but the question is about all.
	size := s.size.Load()
	defer s.size.Store(size)

	limited, cancel := context.WithTimeout(ctx, warningsTimeout)
	defer cancel()
	skip := append([]string{"server-ready"}, s.runOptions.Skip...)
	report, err := c.Check(limited, api.CheckOptions{Skip: skip})
	timedOut := limited.Err() != nil && ctx.Err() == nil
	if err != nil && timedOut {
		s.warn("the members have not reported within " + warningsTimeout.String() + " whether they could start again.")
	}
	return report.Checks
}

// restartWarnings describes the failed checks with the relevant IDs. Members with the same finding share one warning.
func restartWarnings(checks []api.Check, relevant ...string) []string {
	var findings []string // in the order of checks
	membersWith := map[string][]string{}
	for _, check := range checks {
		if check.Result != api.Fail || !slices.Contains(relevant, check.ID) {
			continue
		}

		finding := strings.TrimSpace(check.Title + " " + check.Seen)
		if check.Fix.Text != "" {
			finding = strings.TrimSuffix(finding, ".") + ". Fix: " + check.Fix.Text
		}
		if membersWith[finding] == nil {
			findings = append(findings, finding)
		}
		membersWith[finding] = append(membersWith[finding], check.Member)
	}

	var warnings []string
	for _, finding := range findings {
		warnings = append(warnings, term.Clean(screen.Abridged(membersWith[finding])+": "+finding))
	}
	return warnings
}
