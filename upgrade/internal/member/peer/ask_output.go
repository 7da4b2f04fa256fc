package peer

import (
	"context"
	"strings"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// Outputs returns, by member ID, the last output of the binaries that failed on the given members in the run of v.
// known holds the reports that were already fetched. The other healthy members are asked, and get a second to respond.
func (o *Others) Outputs(ctx context.Context, v decide.View, failed []cluster.Member,
	known map[string]peerapi.Report) map[string][]string {
	found := map[string][]string{}
	take := func(id, ofRun string, lines []string) {
		if ofRun == v.Run.ID { // ignore the output from an earlier run
			found[id] = crashlog.Bounded(lines)
		}
	}

	var ask []cluster.Member
	for _, m := range failed {
		id := string(m.ID)
		report, answered := known[id]
		switch {
		case o.Relayed(): // in a fleet, the output is in the member's report in the record
			presence := v.Reports[id].Presence
			take(id, presence.OutputOf, strings.Split(presence.Output, "\n"))
		case answered:
			take(id, report.OutputOf, report.Output)
		case m.Healthy && o.HasClient():
			ask = append(ask, m)
		}
	}

	for id, r := range o.Ask(ctx, ask) {
		take(id, r.OutputOf, r.Output)
	}
	return found
}
