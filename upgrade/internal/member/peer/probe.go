package peer

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// ProbeUnhealthy directly queries the members that the cluster considers unhealthy, because it may not have noticed
// their recovery yet. own returns this member's report.
//
// A member is marked healthy in v if counts returns true for its report. The others that respond are returned as
// unseen. The result is for status messages, and for deciding whether a run may start. The gates of a run use only the
// cluster's view.
func (o *Others) ProbeUnhealthy(ctx context.Context, v *decide.View, own func(context.Context) (api.PeerReport, error),
	counts func(api.PeerReport) bool) (unseen []string) {
	if !slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return !m.Healthy }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	reports := make([]api.PeerReport, len(v.Members))
	var all sync.WaitGroup
	for i, m := range v.Members {
		ask := func(ctx context.Context) (api.PeerReport, error) { return o.client.Report(ctx, m) }
		switch {
		case m.Healthy, restarting(v.Run.Turn(string(m.ID))):
			continue
		case string(m.ID) == o.self:
			ask = own
		case !o.HasClient():
			continue
		}
		all.Go(func() {
			if r, err := ask(ctx); err == nil {
				reports[i] = r
			}
		})
	}
	all.Wait()
	v.Members = slices.Clone(v.Members)
	v.Reports = maps.Clone(v.Reports)
	for i, a := range reports {
		if a.Member == "" || a.Stopping {
			continue
		}
		r := v.Reports[a.Member]
		if a.OnTrial { // a member that is cut off cannot write that to the record
			r.Boot, r.OnTrial = a.Boot, a.Boot
			v.Reports[a.Member] = r
		}
		if !counts(a) {
			unseen = append(unseen, a.Member)
			continue
		}
		v.Members[i].Healthy = true
		r.Version = a.Version
		r.Program = a.Program
		r.Previous = a.Previous
		r.Revoked = a.Revoked
		v.Reports[a.Member] = r
	}
	return unseen
}

// restarting reports whether the member with the turn t is restarting or about to. Such a member is not queried,
// because the request could block until it is back. t may be nil.
func restarting(t *tracking.Turn) bool {
	return t != nil && (t.State == tracking.Prepared || t.State == tracking.Restarting)
}

// IsReady reports whether the member is ready to serve. It is a predicate for ProbeUnhealthy.
func IsReady(r api.PeerReport) bool { return r.Ready }

// IsNotReady reports whether the member is not ready. It is the predicate for ProbeUnhealthy in the checks before a
// run, where readiness has a separate check that may be skipped.
func IsNotReady(r api.PeerReport) bool { return !r.Ready }

// UnseenFor is how long the cluster may take to notice that a member has recovered. Raft retries after at most ten
// seconds.
const UnseenFor = 12 * time.Second

// DescribeUnseen returns a message and a remedy for members that respond to direct requests, although the cluster
// cannot reach them. These replace the usual text that a member does not answer.
func DescribeUnseen(v *decide.View, unseen []string) (text, remedy string) {
	if i := slices.IndexFunc(unseen, v.OnTrial); i >= 0 {
		return unseen[i] + " is still on trial, and its new binary has not rejoined the cluster",
			"wait for the end of that trial; the member rolls back automatically unless it becomes healthy"
	}
	ids := strings.Join(unseen, " ")
	text = ids + " answers, but the rest of the cluster cannot reach it"
	if len(unseen) > 1 {
		text = ids + " answer, but cannot reach each other yet"
	}
	return text, "try again shortly; if this persists, check the log of " + ids + ", and that the members reach each other"
}

// Versions asks the healthy members which binaries they run, updates v.Reports, and returns their answers by ID. It
// returns nil if members cannot be queried. During a run it asks only members without a report in the record. Between
// runs it asks all, because no reports are written then, and a binary may have been replaced manually. A member that
// does not respond within a second keeps its old report. One that is shutting down is marked as down in v.
func (o *Others) Versions(ctx context.Context, v *decide.View) map[string]api.PeerReport {
	if !o.HasClient() && !o.Relayed() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	ask := slices.DeleteFunc(slices.Clone(v.Members), func(m cluster.Member) bool {
		return !m.Healthy || decide.UnderWay(&v.Run) && v.Run.Status != tracking.Staged && v.Reports[string(m.ID)].Version != ""
	})
	answers := map[string]api.PeerReport{}
	for _, got := range o.reports(ctx, ask) {
		if got.err != nil {
			o.log.Debug("cannot query the version of a member", "member", got.member.ID, "error", got.err)
		}
		a := got.report
		if a.Member == "" {
			continue
		}
		if a.Stopping {
			*v = v.WithDown(a.Member)
		}
		r := v.Reports[a.Member]
		if r.Boot != a.Boot {
			r.Keeps = nil // an earlier process reported that, perhaps on a machine that was replaced
		}
		r.Boot = a.Boot
		r.Version = a.Version
		r.Program = a.Program
		r.Platform = a.Platform
		r.Zone = a.Zone
		r.Previous = a.Previous
		r.Revoked = a.Revoked
		r.Features = a.Features
		r.FeaturesOf = a.Boot
		r.ProgramPath = a.ProgramPath
		if a.NoWayBack {
			r.NoWayBack = a.Boot
		}
		v.Reports[a.Member], answers[a.Member] = r, a
	}
	return answers
}

// Unready returns the IDs of the healthy members whose Ready hook fails. A hook that is merely slow does not count.
// answers is the result of Versions, and own checks this member. Unready returns nil while a run is making progress,
// because the run tracks readiness.
func (o *Others) Unready(ctx context.Context, v decide.View, answers map[string]api.PeerReport,
	own *health.Monitor) (ids []string) {
	if v.Run.Status == tracking.Staged || decide.Paused(&v.Run) != nil && len(v.Run.Turns) == 0 {
		// The run is idle. Hide it, so that Versions queries every healthy member.
		v.Run.Status = tracking.None
		v.Reports = maps.Clone(v.Reports)
		answers = o.Versions(ctx, &v)
	} else if decide.UnderWay(&v.Run) {
		return nil
	}
	if own.Failing(ctx) {
		ids = append(ids, o.self)
	}
	for id, a := range answers {
		if a.Trouble != "" && !readyTimedOut(&a) {
			ids = append(ids, id)
		}
	}
	return ids
}
