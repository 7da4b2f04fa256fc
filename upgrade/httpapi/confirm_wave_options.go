package httpapi

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A server must never ignore rollout options, because they limit a run. State-changing requests send them in the body,
// where older library versions refuse unknown keys. Checks and plans use the body for the archive head, so they send
// the options in the query, and the server acknowledges them.

// headerRollout acknowledges rollout options in the query.
const headerRollout = "Upgrade-Rollout"

// confirmRollout adds a header to rep if the query has rollout options, such as batch sizes. From its absence, the
// client detects an older server that has silently ignored them.
func confirmRollout(c *call, rep reply) reply {
	for _, o := range new(rollout.Options).Table() {
		if o.InRollout() && c.r.URL.Query().Has(o.Param) {
			rep.header[headerRollout] = "1"
		}
	}
	return rep
}

// explainRollout returns a clearer error if err shows that the server is too old for rollout options, such as batch
// sizes. Otherwise it returns err.
func explainRollout(err error) error {
	if no := refusalOf(err); no != nil && situation.RolloutUnsupported(no) {
		return rolloutUnsupported()
	}
	return err
}

func rolloutUnsupported() *api.Refusal {
	return &api.Refusal{Kind: api.Unsupported, Reason: reasons.EarlierVersion,
		Message: "this server has an earlier version of the library, which does not support waves, zones or their limits",
		Remedy:  "Leave these options out: the members then go one at a time. Or ask a member that was upgraded."}
}
