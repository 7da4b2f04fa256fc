package peer

import (
	"context"
	"net/http"

	"github.com/leaderlast/leaderlast/cluster"
)

// EndBake asks the other members to end their bake time, the period after an upgrade in which failures still trigger a
// rollback. It returns the IDs of those that have not confirmed.
func (o *Others) EndBake(ctx context.Context, members []cluster.Member) (unconfirmed []string) {
	// In a fleet, one call to the relay asks all members.
	var fleetAnswers map[string]Answer
	if o.Relayed() {
		fleetAnswers = o.relay.EndBake(ctx, members)
	}

	ctx, cancel := context.WithTimeout(ctx, 5*askTimeout)
	defer cancel()
	failed := make([]bool, len(members))
	o.each(members, func(i int, m cluster.Member) {
		if o.Relayed() { // the relay has already asked m
			answer, answered := fleetAnswers[string(m.ID)]
			failed[i] = !answered || answer.Error != ""
			return
		}

		// Outside a fleet, each member gets its own HTTP request.
		resp, err := o.client.do(ctx, http.MethodDelete, m, "bake", nil, nil)
		if err != nil {
			failed[i] = true
			return
		}
		resp.Body.Close()
	})

	for i, m := range members {
		if failed[i] {
			unconfirmed = append(unconfirmed, string(m.ID))
		}
	}
	return unconfirmed
}
