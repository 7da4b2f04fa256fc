package rolling

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// This file previews a restart of all members into their installed files. It has no rules of its own: it calls what
// Begin and a member's turn call, and presents their refusals as checks.

// previewed returns the restart that a check with opt is about.
func (r *Restarter) previewed(opt api.CheckOptions) tracking.Restart {
	return r.newRestart("", api.RestartOptions{Installed: true, Skip: opt.Skip, AllowOutage: opt.AllowOutage})
}

// PreviewCluster checks that the record and the membership in v allow the restart. It judges the members in unasked,
// which have not run PreviewMember, by their reports.
func (r *Restarter) PreviewCluster(ctx context.Context, v *decide.View, opt api.CheckOptions,
	unasked []string) []api.Check {
	want := r.previewed(opt)
	_, beginErr := v.BeginRestart(want)
	reports, reportsErr := r.c.Peers.RequireReports(ctx, v)

	cluster := api.Check{
		ID:       api.CheckRestartAllowed,
		Severity: api.Blocker,
		Result:   api.Pass,
		Title:    "A rolling restart can begin.",
		At:       v.Now,
	}
	if err := cmp.Or(r.c.Life.AwaitRunning(), beginErr, reportsErr); err != nil {
		cluster = failedBy(cluster, "A rolling restart cannot begin.", err)
	}

	checks := []api.Check{cluster}
	for _, report := range reports {
		if !slices.Contains(unasked, report.Member) {
			continue
		}
		member := memberCheck(report.Member, cmp.Or(r.checkReport(&report, true, &want), checkSkipped(&report, &want)))
		if member.Result == api.Fail { // a report alone cannot show that the member would pass
			checks = append(checks, member)
		}
	}
	return checks
}

// PreviewMember checks that this member would get through its turn, as far as that is known before it stops. It starts
// an installed file that is new only if opt.Probe is set.
func (r *Restarter) PreviewMember(ctx context.Context, opt api.CheckOptions) api.Check {
	want := r.previewed(opt)
	own, err := r.c.Report(ctx)
	if err != nil {
		return memberCheck(r.c.Self, err)
	}
	if own.AtPath == api.AtPathOther && !opt.Probe {
		return r.previewWithoutProbe(&own, &want)
	}

	var file decide.InstalledFile
	if err := r.checkSelf(ctx, true, &want, &file); err != nil {
		return memberCheck(r.c.Self, err)
	}

	if file.Digest != own.Program {
		check := memberCheck(r.c.Self, nil)
		check.Title = "The server can restart into its installed file, version " + file.Version + "."
		return check
	}

	// This member's own report lacks its readiness.
	own.Ready = true
	if err := r.c.Health.Ready(ctx); err != nil {
		own.Ready = false
		own.Trouble = err.Error()
	}
	return memberCheck(r.c.Self, checkSkipped(&own, &want))
}

// previewWithoutProbe checks this member, whose report is own, without starting its installed file.
func (r *Restarter) previewWithoutProbe(own *peerapi.Report, want *tracking.Restart) api.Check {
	check := memberCheck(r.c.Self, r.checkReport(own, true, want))
	if check.Result == api.Pass {
		check.Result = api.NotRun
		check.Title = "The installed file was not probed, which needs the permission run."
	}
	return check
}

// checkSkipped returns a refusal if the member of report already runs its file, and is not ready. Its turn would then
// fail the restart want.
func checkSkipped(report *peerapi.Report, want *tracking.Restart) error {
	if report.AtPath != "" || report.Ready || slices.Contains(want.Overrides, precheck.ServerReady) {
		return nil
	}
	return refuseMember(report, api.NotReady, reasons.ServerNotReady,
		skippedUnready+report.Trouble, fixSkippedUnready(report.Member))
}

// memberCheck returns the check of the member id. It fails with err, or else passes for a member that runs its file.
func memberCheck(id string, err error) api.Check {
	check := api.Check{
		ID:       api.CheckInstalledFile,
		Member:   id,
		Severity: api.Blocker,
		Result:   api.Pass,
		Title:    "The server already runs its installed file.",
		At:       time.Now(),
	}
	if err != nil {
		return failedBy(check, "The restart would stop at this server.", err)
	}
	return check
}

// failedBy returns check as failed, with the finding and the fix of err. The title is fixed, because read-only callers
// see it, and err may quote a binary or a hook.
func failedBy(check api.Check, title string, err error) api.Check {
	check.Result = api.Fail
	check.Title = title
	check.Seen = err.Error()
	check.Fix = api.Fix{Text: "look at the server's log, and run the check again"}

	var refusal *api.Refusal
	if !errors.As(err, &refusal) {
		return check
	}
	check.Reason = refusal.Reason
	check.Seen = refusal.Message
	check.Fix.Text = cmp.Or(refusal.Remedy, check.Fix.Text)
	if len(refusal.Checks) > 0 { // a check keeps its shell command apart from the advice
		check.Fix = refusal.Checks[0].Fix
	}
	return check
}
