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

// ProbeUnhealthy asks directly the members that the membership calls unhealthy: it may not yet have
// seen that one is back. That goes for this member too, whose report own returns.
//
// A member for whose report counts returns true becomes healthy in v. The others that answer are
// returned as unseen. This is for what people are told, and for whether a run may begin. The gates
// go by the membership alone.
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
		case !o.Reachable():
			continue
		}
		all.Go(func() {
			if r, err := ask(ctx); err == nil {
				reports[i] = r
			}
		})
	}
	all.Wait()
	v.Members, v.Reports = slices.Clone(v.Members), maps.Clone(v.Reports)
	for i, a := range reports {
		if a.Member == "" {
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
		r.Version, r.Program, r.Previous, r.Revoked = a.Version, a.Program, a.Previous, a.Revoked
		v.Reports[a.Member] = r
	}
	return unseen
}

// restarting reports whether the member of t is about to restart. A request would wait for its return.
func restarting(t *tracking.Turn) bool {
	return t != nil && (t.State == tracking.Prepared || t.State == tracking.Restarting)
}

// IsReady counts the members that serve.
func IsReady(r api.PeerReport) bool { return r.Ready }

// IsNotReady counts the members that answer and are not ready. It is for the checks before a run:
// readiness has a check of its own there, which may be skipped.
func IsNotReady(r api.PeerReport) bool { return !r.Ready }

// UnseenFor is how long the membership may take to see a member that is back. Raft tries again
// after ten seconds at most.
const UnseenFor = 12 * time.Second

// DescribeUnseen says that these members serve and the cluster does not reach them. It replaces
// the text of a refusal or a check by which they do not answer.
func DescribeUnseen(v decide.View, unseen []string) (text, remedy string) {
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

// Versions asks the healthy members what they run, writes that into v.Reports, and returns their
// answers by ID; nil if members cannot be asked. While a run is under way it asks only those that
// have no report on record. At other times no reports are written, and somebody may have replaced a
// binary by hand. A member that does not answer within a second stays as it is.
func (o *Others) Versions(ctx context.Context, v decide.View) map[string]api.PeerReport {
	if !o.Reachable() && !o.Relayed() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	ask := slices.DeleteFunc(slices.Clone(v.Members), func(m cluster.Member) bool {
		return !m.Healthy || decide.UnderWay(v.Run) && v.Reports[string(m.ID)].Version != ""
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
		r := v.Reports[a.Member]
		if r.Boot != a.Boot {
			r.Keeps = nil // an earlier process reported that, perhaps on a machine that was replaced
		}
		r.Boot, r.Version, r.Program, r.Platform, r.Zone = a.Boot, a.Version, a.Program, a.Platform, a.Zone
		r.Previous, r.Revoked, r.Features, r.FeaturesOf = a.Previous, a.Revoked, a.Features, a.Boot
		if r.ProgramPath = a.ProgramPath; a.NoWayBack {
			r.NoWayBack = a.Boot
		}
		v.Reports[a.Member], answers[a.Member] = r, a
	}
	return answers
}

// Unready returns the healthy members whose readiness check fails; one that is merely slow does not count. answers
// are those of Versions, and own asks this member. While a run is moving, only its record counts.
func (o *Others) Unready(ctx context.Context, v decide.View, answers map[string]api.PeerReport,
	own *health.Monitor) (ids []string) {
	if v.Run.Status == tracking.Staged || decide.Paused(v.Run) != nil && len(v.Run.Turns) == 0 {
		v.Run.Status, v.Reports = tracking.None, maps.Clone(v.Reports)
		answers = o.Versions(ctx, v)
	} else if decide.UnderWay(v.Run) {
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
