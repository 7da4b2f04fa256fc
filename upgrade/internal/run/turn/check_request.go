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
	rel, trust, err := c.candidate(ctx, &v, opt)
	if err != nil {
		return api.CheckReport{}, err
	}
	report.Archive = rel
	if rel != nil {
		if f := c.Trust.BinaryIn(*rel); f.Name != "" { // the archive may have another name for it
			report.Program = path.Base(f.Name)
		}
	}
	skip := waiveIfOutdated(&v, c.Skipped(&v, opt)) // a binary that is too old for its fleet need not be ready
	m := c.machine(skip)
	m.Release = rel
	m.Staged = rel != nil && opt.Head == nil
	m.Ready = c.Health.Ready
	m.Start = c.startLimits()
	if opt.Probe && m.Staged && v.Run.Status == tracking.Staged {
		c.addProbe(&m, new(atomic.Pointer[guard.Answer]), func(ctx context.Context) (archive.Verified, error) {
			return c.Staging.Release(ctx, &v.Run)
		})
	}
	report.Checks = slices.Concat(trust, c.runChecks(ctx, m), portChecks(&v))
	report.Ready = precheck.Conclude(report.Checks, skip)
	return report, nil
}

// startLimits returns the time limit that the next binary would get for its start.
func (c *Checker) startLimits() *precheck.StartLimits {
	limits := &precheck.StartLimits{Took: c.Health.StartTook()}
	if c.c.Limits.StartLimit >= 0 {
		limits.Confirm = c.c.Limits.confirmTimeout(limits.Took).Round(time.Second)
	}
	return limits
}

// emptyReport returns a check report that identifies this server's binary, and has no results yet.
func (c *Checker) emptyReport(v *decide.View) api.CheckReport {
	return api.CheckReport{
		Product: c.Started.Identity.Product, Version: v.Local.Version, Program: c.Started.Program.Base(),
		Platform: c.Started.Platform(), Members: []api.MemberBrief{},
	}
}

// ForSupply answers a check request for an old archive whose upload would start no upgrade, and only make it available
// to fleet members that catch up or roll back. The report then has just a warning that explains this. For any other
// request, report.Ready is false, and the normal checks apply.
func (c *Checker) ForSupply(v *decide.View, opt api.CheckOptions) (report api.CheckReport, err error) {
	if report = c.emptyReport(v); opt.Head != nil {
		report.Archive, err = c.Trust.Supplies(v, *opt.Head)
	}
	report.Ready = report.Archive != nil
	if report.Ready {
		report.Checks = []api.Check{{
			ID: api.CheckCounter, Member: c.Self, Severity: api.Warning, Result: api.Fail, At: v.Now,
			Title: report.Archive.Manifest.Version + " is below the counter floor, so its archive is only stored.",
			Why:   "members need it to catch up or to roll back",
			Fix:   api.Fix{Text: "nothing; the upload starts no upgrade"},
		}}
	}
	return report, err
}

// candidate returns the release to check, which is that of opt.Head or else the staged one, and a check result that
// shows whether this machine trusts it. The release is nil if there is none or it is rejected.
func (c *Checker) candidate(ctx context.Context, v *decide.View, opt api.CheckOptions) (*archive.Release, []api.Check, error) {
	var rel archive.Release
	var err error
	switch {
	case opt.Head != nil:
		rel, err = c.Trust.Policy().CheckHead(*opt.Head)
	case v.Run.Status == tracking.None, v.Run.Status == tracking.Finished, v.Run.Kind == tracking.KindRollback:
		return nil, nil, nil
	default:
		var staged archive.Verified
		if staged, err = c.Staging.Release(ctx, &v.Run); err == nil {
			rel, err = staged.Release(), c.Trust.Admit(&v.Run, staged)
		}
	}
	k := api.Check{ID: api.CheckSignature, Member: c.Self, Severity: api.Blocker, Result: api.Pass, At: v.Now}
	if err != nil {
		no := staging.RefuseArchive(err)
		if no.Kind == api.Unavailable || no.Kind == api.Short {
			return nil, nil, no
		}
		k.ID = archiveCheck(no)
		k.Reason = no.Reason
		k.Result = api.Fail
		k.Title, k.Seen = "This server rejects the archive.", fmt.Sprintf("%s (%s)", no.Message, no.Reason)
		k.Fix = api.Fix{Text: cmp.Or(no.Remedy, "recreate the archive with upgrade pack, and sign it"), Where: c.Self}
		return nil, []api.Check{k}, nil
	}
	k.Title = strings.Join(append([]string{"signed by"}, rel.SignedBy...), " ")
	if rel.Unsigned {
		k.Severity = api.Warning
		k.Result = api.Fail
		k.Title = "This archive is not signed; this server accepts it anyway."
		k.Fix = api.Fix{Text: "sign it, and give the server the public key instead of allowing unsigned archives"}
	}
	return &rel, []api.Check{k}, nil
}

// archiveCheck returns the ID of the check that a refused archive has failed.
func archiveCheck(no *api.Refusal) string {
	switch {
	case no.Reason == archive.RolledBack:
		return api.CheckCounter
	case no.Reason == archive.Expired, no.Reason == archive.NotYetValid:
		return api.CheckExpiry
	case no.Kind == api.Untrusted:
		return api.CheckSignature
	}
	return api.CheckContents
}

// portChecks returns a warning if this member's cluster port is known to accept unauthenticated connections. It never
// returns a passing check, because not every backend can detect this.
func portChecks(v *decide.View) []api.Check {
	m, _ := v.MemberOf(v.Self)
	if m.OpenPort == "" {
		return nil
	}
	return []api.Check{{
		ID: api.CheckPort, Member: v.Self, Severity: api.Warning, Skippable: true, Result: api.Fail, At: v.Now,
		Title: "The port for traffic between members does not require a client certificate.",
		Seen:  "it listens on " + m.OpenPort,
		Why:   "anyone with access can write the cluster's data, start and stop upgrades, and download the staged archive",
		Fix: api.Fix{Where: v.Self,
			Text: "use mutual TLS there (raftcluster.ListenTLS), or restrict it to members with a firewall"},
	}}
}
