package peer

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Route returns api.StatusAnalysis.Route for the result a. said has the reports that are at hand; a healthy member
// without one gets a second to answer. own returns the route of this member.
func (o *Others) Route(ctx context.Context, v decide.View, a tracking.Analysis, known map[string]api.PeerReport,
	own func() string) string {
	m, _ := v.MemberOf(a.Member)
	switch r, answered := known[a.Member]; {
	case v.Fleet, a.Verdict != tracking.VerdictDegraded && a.Verdict != tracking.VerdictFailed:
		return ""
	case a.Member == o.self:
		return own()
	case answered, !m.Healthy, !o.Reachable():
		return r.Route
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, answer := range o.reports(ctx, []cluster.Member{m}) {
		return answer.report.Route
	}
	return ""
}
