package rolling

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const bySupervisor = "restart the members through your supervisor, one at a time"

// checkMembers returns a refusal if any member rules out the rolling restart. It queries them all, since any of them
// may become the leader, or be about to roll back. It also moves members that are not ready to the front of
// want.Pending, and then those that already run their installed file, so that a repeated attempt with a bad setting or
// package harms no further member.
func (r *Restarter) checkMembers(ctx context.Context, v *decide.View, want *tracking.Restart) error {
	others, err := r.c.Peers.RequireReports(ctx, v)
	if err != nil {
		return err
	}
	restarts := func(id string) bool { return len(want.Named) == 0 || slices.Contains(want.Named, id) }
	unready := map[string]bool{v.Self: r.c.Health.Failing(ctx) || mayKeepExiting(v, v.Self, time.Since(r.c.Started.At))}
	upToDate := map[string]bool{v.Self: r.c.Binaries.AtPath(ctx) == ""}
	for _, report := range others {
		unready[report.Member] = !report.Ready || mayKeepExiting(v, report.Member, report.Uptime)
		upToDate[report.Member] = report.AtPath == ""
		report.OnTrial = report.OnTrial || v.Fleet && v.OnTrial(report.Member)
		if err := r.checkReport(&report, restarts(report.Member), want); err != nil {
			return err
		}
	}
	first := slices.DeleteFunc(slices.Clone(want.Pending), func(id string) bool { return !unready[id] })
	second := slices.DeleteFunc(slices.Clone(want.Pending), func(id string) bool { return !upToDate[id] || !want.Installed })
	want.Pending = decide.Union(decide.Union(first, second), want.Pending)
	stopsReady := len(first) < len(want.Pending) && !v.Fleet && !slices.Contains(want.Overrides, precheck.ServerReady)
	for _, m := range v.Members { // the gates of a cluster may not know of readiness
		if id := string(m.ID); stopsReady && unready[id] && !restarts(id) {
			return &api.Refusal{Kind: api.NotReady, Reason: reasons.MemberUnhealthy, Member: id,
				Message: id + " is not ready or has only just recovered, and the restart would take another member out of service",
				Remedy:  "fix or restart " + id + " first; or use --skip-check " + precheck.ServerReady}
		}
	}
	var file decide.InstalledFile
	err = r.checkSelf(ctx, restarts(v.Self), want, &file)
	if no := new(api.Refusal); errors.As(err, &no) {
		no.Message += r.describeHolders(ctx, *v, file.Digest, v.Self)
	}
	return err
}

// mayKeepExiting reports whether the last restart has failed at the start of member, whose process is still too young to
// show a recovery. In a crash loop, a member is ready much of the time. uptime is 0 if unknown.
func mayKeepExiting(v *decide.View, member string, uptime time.Duration) bool {
	last := v.Run.Restart
	failedThere := last != nil && last.Status == tracking.Failed && decide.Permitted(last.Turn) && last.Turn.Member == member
	return failedThere && uptime > 0 && uptime < 3*last.Rules.MinHealthy
}

// checkSelf returns a refusal if this member rules out a rolling restart. If restarts is set, the member will be
// restarted, and must also be able to start again. For want.Installed, it updates file.
func (r *Restarter) checkSelf(ctx context.Context, restarts bool, want *tracking.Restart, file *decide.InstalledFile) error {
	own, err := r.c.Report(ctx)
	if err != nil {
		return record.Unavailable(err)
	}
	own.OnTrial = r.c.Started.OnTrial()
	if err := r.checkReport(&own, restarts, want); err != nil || !restarts {
		return err
	}
	if want.Drain && !slices.Contains(want.Overrides, api.CheckNextStart) {
		if err := r.checkFile(ctx, &own); err != nil {
			return err
		}
	}
	if want.Installed {
		*file, err = r.inspect(ctx, want.AllowDowngrade, *file)
		if err != nil {
			return err
		}
	}
	if err := r.c.Checker.KeepsCapabilities(ctx, want.Overrides); err != nil {
		return err
	}
	if want.Installed && file.Digest == own.Program {
		return nil
	}

	skip := want.Overrides
	if want.Drain { // the server does not restart itself
		skip = decide.Union(skip, []string{precheck.Restarts})
	}
	err = r.c.Turn.Startable(ctx, skip)
	// That check's text is about upgrades.
	if no := new(api.Refusal); errors.As(err, &no) && no.Checks[0].ID == api.CheckNextStart {
		no.Checks = nil
		no.Remedy = "fix that on " + r.c.Self + ", which keeps running meanwhile; then repeat the command"
		newPackage := own.Packaged && own.AtPath == api.AtPathOther
		if want.Installed || newPackage {
			no.Remedy += ", with --skip-check next-start if only the new version accepts these settings"
		}
	}
	return err
}

// checkReport returns a refusal if a member's report rules out a rolling restart. restarts is whether that member would
// be restarted.
func (r *Restarter) checkReport(p *api.PeerReport, restarts bool, want *tracking.Restart) error {
	no := func(kind api.Kind, reason, text, remedy string) error {
		return &api.Refusal{Kind: kind, Reason: reason, Member: p.Member, Message: p.Member + " " + text, Remedy: remedy}
	}
	hasFeature := slices.Contains(p.Features, features.Installed)
	baking := func(obstacle string) error {
		return no(api.Conflict, reasons.Baking, "is in the bake time of "+p.Bake.Version+", "+obstacle,
			"wait until "+p.Bake.Until.Format(time.RFC3339)+", or end the bake time with commit")
	}
	variable := binfile.Variable(r.c.Started.Identity.Product, binfile.NoUpgrade)
	switch bakes := p.Bake != nil && !p.Bake.Until.IsZero(); {
	case want.Drain && !slices.Contains(p.Features, features.Drain):
		return no(api.Unsupported, reasons.EarlierVersion, "runs "+p.Version+", which does not support drain",
			"upgrade it first; or stop one member at a time, and check the status in between")
	case want.Stagger > 0 && !slices.Contains(p.Features, features.Drain):
		return no(api.Unsupported, reasons.EarlierVersion, "runs "+p.Version+", which does not support --stagger",
			"upgrade it first, or restart the members by name, one at a time")
	case !slices.Contains(p.Features, features.Restart):
		return no(api.Unsupported, reasons.EarlierVersion, "runs "+p.Version+", which does not support rolling restarts",
			"upgrade it first, or "+bySupervisor)
	case want.Installed && !hasFeature:
		return no(api.Unsupported, reasons.EarlierVersion, "runs "+p.Version+", which does not support restart --installed", bySupervisor)
	case p.OnTrial:
		return no(api.Conflict, reasons.OnTrial, "has a binary on trial, and may still roll back",
			"wait until the trial has ended")
	case want.Drain: // the member checks its file in its turn, and a bake time only causes a warning
		return nil
	case restarts && want.Installed && !p.Packaged:
		return no(api.Unsupported, reasons.NotPackaged, "starts no unverified binary, because "+variable+" is not set in its environment",
			"upgrade with a signed archive; or set "+variable+"=1 for the server, and "+bySupervisor)
	case bakes && want.Installed:
		return baking("and may still roll back")
	case bakes && !hasFeature:
		return baking("in which a bad setting would count against that release")
	case bakes && restarts && (!p.Startable || slices.Contains(want.Overrides, api.CheckNextStart)):
		return baking("which allows a restart only if a Startable hook passes")
	case !restarts, p.AtPath == "" && p.ProgramPath != "", want.Installed && p.AtPath == api.AtPathOther:
		return nil
	}
	remedy := "restore " + p.Version + " at that path; a restart must not change the version"
	if p.Packaged && p.AtPath == api.AtPathOther {
		remedy = "to start that file, run restart --installed"
	} else if p.Packaged {
		remedy = "install the package again"
	}
	return no(api.NotReady, reasons.WrongDigest, "runs a binary that is no longer the file "+p.ProgramPath, remedy)
}
