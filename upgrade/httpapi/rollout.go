package httpapi

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// No server may ignore a rollout: its limits were meant to hold a run back. A request that changes something has it in the
// body, where an earlier version refuses what it does not know. The body of a check or plan is the head of an archive, so
// they have it in the query, and the server confirms that it has read it.

// headerRollout is that confirmation.
const headerRollout = "Upgrade-Rollout"

// confirmRollout adds headerRollout to the reply to a check or plan that has one.
func confirmRollout(c *call, rep reply) reply {
	for _, o := range new(rollout.Options).Table() {
		if o.InRollout() && c.r.URL.Query().Has(o.Param) {
			rep.header[headerRollout] = "1"
		}
	}
	return rep
}

// explainRollout replaces the refusal of an earlier version to read a body with a rollout.
func explainRollout(err error) error {
	if no := refusalOf(err); no != nil && situation.KnowsNoRollout(no) {
		return rolloutUnsupported()
	}
	return err
}

func rolloutUnsupported() *api.Refusal {
	return &api.Refusal{Kind: api.Unsupported, Reason: reasons.EarlierVersion,
		Message: "this server has an earlier version of the library, which does not support waves, zones or their limits",
		Remedy:  "Leave these options out: the members then go one at a time. Or ask a member that was upgraded."}
}
