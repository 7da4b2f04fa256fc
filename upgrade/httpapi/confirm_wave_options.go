package httpapi

import (
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// headerRollout acknowledges rollout options in the query.
const headerRollout = "Upgrade-Rollout"

// confirmRollout adds a header to rep if the query has rollout options, such as batch sizes. A client can then tell that
// the server has not ignored them.
func confirmRollout(c *call, rep reply) reply {
	for _, o := range new(rollout.Options).Table() {
		if o.InRollout() && c.r.URL.Query().Has(o.Param) {
			rep.header[headerRollout] = "1"
		}
	}
	return rep
}
