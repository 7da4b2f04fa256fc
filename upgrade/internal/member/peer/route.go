package peer

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Route returns the description of the worst route in the degraded or failed canary analysis a, for
// api.StatusAnalysis.Route. It gets that from the analyzed member: from own for this member, from a report in known, or
// by a request of at most a second. In a fleet it returns "".
func (o *Others) Route(ctx context.Context, v *decide.View, a tracking.Analysis, known map[string]api.PeerReport,
	own func() string) string {
	m, _ := v.MemberOf(a.Member)
	switch r, answered := known[a.Member]; {
	case v.Fleet, a.Verdict != tracking.VerdictDegraded && a.Verdict != tracking.VerdictFailed:
		return ""
	case a.Member == o.self:
		return own()
	case answered, !m.Healthy, !o.HasClient():
		return r.Route
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, answer := range o.reports(ctx, []cluster.Member{m}) {
		return answer.report.Route
	}
	return ""
}
