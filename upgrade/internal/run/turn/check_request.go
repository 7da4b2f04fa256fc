package turn

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Skipped returns the IDs of the checks that a run with the options opt would skip.
func (c *Checker) Skipped(v *decide.View, opt api.CheckOptions) []string {
	skip := c.skipped(opt.Skip)
	if v.Run.Status == tracking.Staged && opt.Head == nil { // checks that the upload skipped stay skipped
		skip = decide.Union(skip, v.Run.Overrides)
	}
	return skip
}

// ForRequest checks this machine at the request of an operator or another member, and does not store the result. The
// IDs in opt.Skip are not validated, because they may come from another library version.
func (c *Checker) ForRequest(ctx context.Context, v decide.View, opt api.CheckOptions) (api.CheckReport, error) {
	report := c.emptyReport(&v)
	if opt.Rollback != "" {
		return c.answerRollback(ctx, &v, report, opt), nil
	}

	release, trustChecks, err := c.candidate(ctx, &v, opt)
	if err != nil {
		return api.CheckReport{}, err
	}
	report.Archive = release
	if release != nil {
		// The archive may have another name for the binary than this machine.
		if binary := c.Trust.BinaryIn(*release); binary.Name != "" {
			report.Program = path.Base(binary.Name)
		}
	}

	skip := waiveIfOutdated(&v, c.Skipped(&v, opt)) // a binary that is too old for its fleet need not be ready
	machine := c.machine(skip)
	machine.Release = release
	machine.Staged = release != nil && opt.Head == nil
	machine.Ready = c.Health.Ready
	machine.Start = c.startLimits()

	// A probe starts the binary, so it needs the whole staged archive. A run that has started does its own probe.
	if opt.Probe && machine.Staged && v.Run.Status == tracking.Staged {
		staged := func(ctx context.Context) (archive.Verified, error) { return c.Staging.Release(ctx, &v.Run) }
		c.addProbe(&machine, new(atomic.Pointer[guard.Answer]), staged)
	}

	report.Checks = slices.Concat(trustChecks, c.runChecks(ctx, machine), portChecks(&v))
	report.Ready = precheck.Conclude(report.Checks, skip)
	return report, nil
}

// startLimits returns the time limit that the next binary would get for its start.
func (c *Checker) startLimits() *precheck.StartLimits {
	limits := &precheck.StartLimits{Took: c.Health.StartTook()}
	if c.c.Limits.StartLimit >= 0 { // automatic rollback is on
		limits.Confirm = c.c.Limits.confirmTimeout(limits.Took).Round(time.Second)
	}
	return limits
}

// emptyReport returns a check report that identifies this server's binary, and has no results yet.
func (c *Checker) emptyReport(v *decide.View) api.CheckReport {
	return api.CheckReport{
		Product:  c.Started.Identity.Product,
		Version:  v.Local.Version,
		Program:  c.Started.Program.Base(),
		Platform: c.Started.Platform(),
		Members:  []api.MemberBrief{},
	}
}

// ForSupply answers a check request for a supply: an old archive that is uploaded only for fleet members that catch up
// or roll back. Such an upload starts no upgrade, so the report has just a warning that says so.
//
// For any other request, report.Ready is false, and the normal checks apply.
func (c *Checker) ForSupply(v *decide.View, opt api.CheckOptions) (report api.CheckReport, err error) {
	report = c.emptyReport(v)
	if opt.Head == nil { // the request describes no upload
		return report, nil
	}

	report.Archive, err = c.Trust.Supplies(v, *opt.Head)
	if report.Archive == nil { // the upload is an ordinary one, or is refused
		return report, err
	}

	report.Ready = true
	report.Checks = []api.Check{{
		ID:       api.CheckCounter,
		Member:   c.Self,
		Severity: api.Warning,
		Result:   api.Fail,
		At:       v.Now,
		Title:    report.Archive.Manifest.Version + " is below the counter floor, so its archive is only stored.",
		Why:      "members need it to catch up or to roll back",
		Fix:      api.Fix{Text: "nothing; the upload starts no upgrade"},
	}}
	return report, err
}

// candidate returns the release to check, which is that of opt.Head or else the staged one, and a check result that
// shows whether this machine trusts it. The release is nil if there is none or it is rejected.
func (c *Checker) candidate(ctx context.Context, v *decide.View,
	opt api.CheckOptions) (*archive.Release, []api.Check, error) {
	runOver := v.Run.Status == tracking.None || v.Run.Status == tracking.Finished
	nothingStaged := runOver || v.Run.Kind == tracking.KindRollback

	var release archive.Release
	var err error
	switch {
	case opt.Head != nil:
		release, err = c.Trust.Policy().CheckHead(*opt.Head)
	case nothingStaged:
		return nil, nil, nil
	default:
		release, err = c.admitStaged(ctx, &v.Run)
	}
	if err == nil {
		return &release, []api.Check{c.acceptedArchiveCheck(&release, v.Now)}, nil
	}

	refusal := staging.RefuseArchive(err)
	if refusal.Kind == api.Unavailable || refusal.Kind == api.Short { // the archive is not at fault
		return nil, nil, refusal
	}
	return nil, []api.Check{c.rejectedArchiveCheck(refusal, v.Now)}, nil
}

// admitStaged returns the release that is staged for run, or an error if this machine lacks it or may not install it.
func (c *Checker) admitStaged(ctx context.Context, run *runstate.Run) (archive.Release, error) {
	staged, err := c.Staging.Release(ctx, run)
	if err != nil {
		return archive.Release{}, err
	}
	return staged.Release(), c.Trust.Admit(run, staged)
}

// acceptedArchiveCheck returns the result of the signature check for a release that this machine accepts. It is a
// warning if the release is not signed.
func (c *Checker) acceptedArchiveCheck(release *archive.Release, now time.Time) api.Check {
	check := api.Check{ID: api.CheckSignature, Member: c.Self, At: now}
	if release.Unsigned {
		check.Severity = api.Warning
		check.Result = api.Fail
		check.Title = "This archive is not signed; this server accepts it anyway."
		check.Fix.Text = "sign it, and give the server the public key instead of allowing unsigned archives"
		return check
	}

	check.Severity = api.Blocker
	check.Result = api.Pass
	check.Title = strings.Join(append([]string{"signed by"}, release.SignedBy...), " ")
	return check
}

// rejectedArchiveCheck returns the failed check for an archive that this machine rejects with refusal.
func (c *Checker) rejectedArchiveCheck(refusal *api.Refusal, now time.Time) api.Check {
	remedy := cmp.Or(refusal.Remedy, "recreate the archive with upgrade pack, and sign it")
	return api.Check{
		ID:       archiveCheck(refusal),
		Member:   c.Self,
		Severity: api.Blocker,
		Result:   api.Fail,
		At:       now,
		Reason:   refusal.Reason,
		Title:    "This server rejects the archive.",
		Seen:     fmt.Sprintf("%s (%s)", refusal.Message, refusal.Reason),
		Fix:      api.Fix{Text: remedy, Where: c.Self},
	}
}

// archiveCheck returns the ID of the check that a refused archive has failed.
func archiveCheck(refusal *api.Refusal) string {
	switch {
	case refusal.Reason == archive.RolledBack:
		return api.CheckCounter
	case refusal.Reason == archive.Expired, refusal.Reason == archive.NotYetValid:
		return api.CheckExpiry
	case refusal.Kind == api.Untrusted:
		return api.CheckSignature
	}
	return api.CheckContents
}
