package peer

import (
	"context"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// CanAsk reports whether this member can send a direct request to m.
func (o *Others) CanAsk(m cluster.Member) bool { return o.HasClient() && m.Addr != "" }

// Answering asks all other members directly, whatever their health, and returns the reports of those that answer. A
// member that is running but refuses the request has an empty report.
func (o *Others) Answering(ctx context.Context, members []cluster.Member) map[cluster.MemberID]peerapi.Report {
	if !o.HasClient() {
		return nil
	}

	reports := map[cluster.MemberID]peerapi.Report{}
	for _, got := range o.reports(ctx, members) {
		switch {
		case got.err == nil:
			reports[got.member.ID] = got.report
		case refusedAs(got.err, api.Forbidden), refusedAs(got.err, api.NotFound):
			reports[got.member.ID] = peerapi.Report{}
		}
	}
	return reports
}
