package rolling

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

const bySupervisor = "restart the members through your supervisor, one at a time"

// checkMembers returns a refusal if any member rules out the rolling restart. It queries them all, since any of them
// may become the leader, or be about to roll back. It also reorders want.Pending, the members to restart.
func (r *Restarter) checkMembers(ctx context.Context, v *decide.View, want *tracking.Restart) error {
	others, err := r.c.Peers.RequireReports(ctx, v)
	if err != nil {
		return err
	}

	own := peerapi.Report{
		Ready:         !r.c.Health.Failing(ctx),
		FailsRequests: len(r.c.Canary.OnlyFailing()) > 0,
		AtPath:        r.c.Binaries.AtPath(ctx),
		Uptime:        time.Since(r.c.Started.At),
	}
	reports := map[string]peerapi.Report{v.Self: own}
	for _, report := range others {
		if v.Fleet && v.OnTrial(report.Member) {
			// In a fleet, v knows of a trial from the record, even if the report does not mention it.
			report.OnTrial = true
		}
		if err := r.checkReport(&report, situation.RestartsMember(want.Named, report.Member), want); err != nil {
			return err
		}
		reports[report.Member] = report
	}

	unready := func(id string) bool {
		report, answered := reports[id]
		return answered && (!report.Ready || mayKeepExiting(v, id, report.Uptime))
	}
	if err := checkOthersReady(v, want, unready); err != nil {
		return err
	}

	// A repeated attempt with a bad setting or package must harm no further member. So those that are unready or fail
	// their requests go first, and then those that already run their installed file, whose AtPath is empty.
	rank := func(id string) int {
		report, answered := reports[id]
		switch {
		case unready(id) || report.FailsRequests:
			return 0
		case want.Installed && answered && report.AtPath == "":
			return 1
		}
		return 2
	}
	want.Pending = slices.SortedStableFunc(slices.Values(want.Pending), func(a, b string) int { return rank(a) - rank(b) })

	if err := r.checkSelfNamingHolders(ctx, v, want); err != nil {
		return err
	}

	if err := r.checkCertificatesInUse(ctx, v, want); err != nil {
		return err
	}

	if want.Drain { // it concerns one member, which checks itself in its turn
		return nil
	}
	member, no := r.c.Peers.CheckRestart(ctx, v.Members, want)
	if no == nil {
		return nil
	}
	return &api.Refusal{Kind: no.Kind, Reason: no.Reason, Member: member, Checks: no.Checks,
		Message: no.Message + r.describeHolders(ctx, *v, no.File, member), Remedy: no.Remedy}
}

// checkCertificatesInUse returns a refusal if a member of the restart want could not connect to the others afterwards.
func (r *Restarter) checkCertificatesInUse(ctx context.Context, v *decide.View, want *tracking.Restart) error {
	usesTLS := !r.c.Started.Certificates.Expiry().At.IsZero()
	if !usesTLS || v.Fleet || slices.Contains(want.Overrides, api.CheckCertificate) {
		return nil
	}
	restarts := func(id string) bool { return situation.RestartsMember(want.Named, id) }
	return r.c.Peers.RefuseIfCutOff(ctx, v.Members, restarts)
}

// Objection returns why this member could not start again in the restart want, which another member is about to begin.
// It returns nil if it could, or cannot tell.
func (r *Restarter) Objection(ctx context.Context, want *tracking.Restart) *peer.Objection {
	if !situation.RestartsMember(want.Named, r.c.Self) || r.c.BeforeStart {
		return nil
	}

	var file decide.InstalledFile
	err := r.checkSelf(cutoff.Restart(ctx, want.ID), true, want, &file)
	var no *api.Refusal
	if !errors.As(err, &no) || no.Kind == api.Unavailable || ctx.Err() != nil {
		return nil
	}
	return &peer.Objection{Kind: no.Kind, Reason: no.Reason, Checks: no.Checks,
		Message: no.Message, Remedy: no.Remedy, File: file.Digest}
}

// checkSelfNamingHolders returns a refusal if this member rules out the rolling restart. The refusal also names the
// members that have the same installed file.
func (r *Restarter) checkSelfNamingHolders(ctx context.Context, v *decide.View, want *tracking.Restart) error {
	var file decide.InstalledFile
	err := r.checkSelf(ctx, situation.RestartsMember(want.Named, v.Self), want, &file)
	if refusal, ok := errors.AsType[*api.Refusal](err); ok {
		refusal.Message += r.describeHolders(ctx, *v, file.Digest, v.Self)
	}
	return err
}

// checkOthersReady returns a refusal if want stops a ready member of a cluster, and leaves out an unready one. The
// gates that permit each restart there may not know of readiness.
func checkOthersReady(v *decide.View, want *tracking.Restart, unready func(id string) bool) error {
	stopsReadyMember := slices.ContainsFunc(want.Pending, func(id string) bool { return !unready(id) })
	if !stopsReadyMember || v.Fleet || slices.Contains(want.Overrides, precheck.ServerReady) {
		return nil
	}

	for _, member := range v.Members {
		id := string(member.ID)
		if unready(id) && !situation.RestartsMember(want.Named, id) {
			return &api.Refusal{Kind: api.NotReady, Reason: reasons.MemberUnhealthy, Member: id,
				Message: id + " is not ready or has only just recovered, " +
					"and the restart would take another member out of service",
				Remedy: "fix or restart " + id + " first; or use --skip-check " + precheck.ServerReady}
		}
	}
	return nil
}

// mayKeepExiting reports whether the last restart has failed at the start of member, whose process is still too young
// to show a recovery. In a crash loop, a member is ready much of the time. uptime is 0 if unknown.
func mayKeepExiting(v *decide.View, member string, uptime time.Duration) bool {
	last := v.Run.Restart
	if last == nil || last.Status != tracking.Failed {
		return false
	}
	failedThere := decide.Permitted(last.Turn) && last.Turn.Member == member
	return failedThere && uptime > 0 && uptime < 3*last.Rules.MinHealthy
}

// checkSelf returns a refusal if this member rules out a rolling restart. If restarts is set, the member will be
// restarted, and must also be able to start again. *file holds an earlier inspection of the installed binary, or is
// zero, and checkSelf may update it.
func (r *Restarter) checkSelf(ctx context.Context, restarts bool, want *tracking.Restart, file *decide.InstalledFile) error {
	own, err := r.c.Report(ctx)
	if err != nil {
		return record.Unavailable(err)
	}
	own.OnTrial = r.c.Started.OnTrial()
	if err := r.checkReport(&own, restarts, want); err != nil {
		return err
	}
	if !restarts {
		return nil
	}
	return r.checkSelfCanStartAgain(ctx, want, &own, file)
}

// checkSelfCanStartAgain returns a refusal unless this member, whose report is own, can start again in the restart
// want. *file holds an earlier inspection of the installed binary, or is zero, and may be updated.
func (r *Restarter) checkSelfCanStartAgain(ctx context.Context, want *tracking.Restart, own *peerapi.Report,
	file *decide.InstalledFile) (err error) {
	// A drained member may be rebooted, so its file must be able to start.
	if want.Drain && !slices.Contains(want.Overrides, api.CheckNextStart) {
		if err := r.checkFile(ctx, own); err != nil {
			return err
		}
	}
	if want.Installed { // the restart switches to the installed file, which may be another binary
		*file, err = r.inspect(ctx, want.AllowDowngrade, *file)
		if err != nil {
			return err
		}
	}
	if err := r.c.Checker.KeepsCapabilities(ctx, want.Overrides); err != nil {
		return err
	}
	if want.Installed && file.Digest == own.Program { // the member already runs its file, and will be skipped
		return nil
	}
	return r.checkStartable(ctx, want, own)
}

// checkStartable returns a refusal unless this member, whose report is own, could start again.
func (r *Restarter) checkStartable(ctx context.Context, want *tracking.Restart, own *peerapi.Report) error {
	skip := want.Overrides
	if want.Drain {
		// The server does not restart itself, so restart-method checks only the files of its next start.
		ctx = cutoff.Reboot(ctx)
		if slices.Contains(skip, api.CheckNextStart) {
			skip = decide.Union(skip, []string{precheck.Restarts})
		}
	}
	err := r.c.Turn.Startable(ctx, skip)
	var refusal *api.Refusal
	if !errors.As(err, &refusal) {
		return err
	}

	// The texts of the checks are about upgrades, so replace them.
	failed := refusal.Checks[0]
	switch {
	case want.Drain && failed.ID == precheck.Restarts:
		refusal.Checks = nil
		refusal.Remedy = failed.Fix.Text +
			" If the machine must stop regardless, add --skip-check " + api.CheckNextStart
	case failed.ID == api.CheckNextStart:
		refusal.Checks = nil
		refusal.Remedy = "fix that on " + r.c.Self + ", which keeps running meanwhile; then repeat the command"
		newPackage := own.Packaged && own.AtPath == api.AtPathOther
		if want.Installed || newPackage {
			refusal.Remedy += ", with --skip-check next-start if only the new version accepts these settings"
		}
	}
	return err
}

// checkReport returns a refusal if a member's report rules out a rolling restart. restarts is whether that member would
// be restarted.
func (r *Restarter) checkReport(report *peerapi.Report, restarts bool, want *tracking.Restart) error {
	if features.TooOld(features.LibraryOf(report.Features...)) {
		return decide.RefuseOlderLibrary(report.Member, report.Version, "or "+bySupervisor)
	}
	if report.OnTrial {
		return refuseMember(report, api.Conflict, reasons.OnTrial,
			"has a binary on trial, and may still roll back", "wait until the trial has ended")
	}
	if report.FailsRequests && !restarts && !slices.Contains(want.Overrides, api.CheckCanary) {
		return refuseMember(report, api.NotReady, reasons.MemberUnhealthy,
			"only fails requests that it served before its restart, and the same cause may break the next member",
			"fix and restart "+report.Member+" first; or use --skip-check "+api.CheckCanary)
	}
	if want.Drain {
		// A drain needs no further check here. The member checks its own file in its turn, and a drain during a bake
		// time only causes a warning.
		return nil
	}

	if restarts && want.Installed && !report.Packaged {
		variable := binfile.Variable(r.c.Started.Identity.Product, binfile.NoUpgrade)
		return refuseMember(report, api.Unsupported, reasons.NotPackaged,
			"starts no unverified binary, because "+variable+" is not set in its environment",
			"upgrade with a signed archive; or set "+variable+"=1 for the server, and "+bySupervisor)
	}
	if err := checkBakeTime(report, restarts, want); err != nil {
		return err
	}
	if !restarts {
		return nil
	}
	return checkPath(report, want)
}

// refuseMember returns a refusal about the member that sent report. text follows the member's ID in the message.
func refuseMember(report *peerapi.Report, kind api.Kind, reason, text, remedy string) error {
	return &api.Refusal{
		Kind:    kind,
		Reason:  reason,
		Member:  report.Member,
		Message: report.Member + " " + text,
		Remedy:  remedy,
	}
}

// checkBakeTime returns a refusal if the member is in a bake time that rules out the restart. restarts is whether that
// member would be restarted.
func checkBakeTime(report *peerapi.Report, restarts bool, want *tracking.Restart) error {
	bake := report.Bake
	if bake == nil || bake.Until.IsZero() {
		return nil
	}

	provesNextStart := report.Startable && !slices.Contains(want.Overrides, api.CheckNextStart)
	var obstacle string
	switch {
	case want.Installed: // the restart may switch to another binary
		obstacle = "and may still roll back"
	case restarts && !provesNextStart:
		obstacle = "which allows a restart only if a Startable hook passes"
	default:
		return nil
	}
	return refuseMember(report, api.Conflict, reasons.Baking, "is in the bake time of "+bake.Version+", "+obstacle,
		"wait until "+bake.Until.Format(time.RFC3339)+", or end the bake time with commit")
}
