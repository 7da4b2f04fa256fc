package peer

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Route returns, for the status, the HTTP route on which the new binary performed worst in the canary analysis a. Only
// the analyzed member knows it, so Route calls own for this member, or uses a report in known, or sends a request of at
// most a second. It returns "" in a fleet, and unless the verdict is degraded or failed.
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
