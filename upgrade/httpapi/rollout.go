package httpapi

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// No server may ignore a rollout: its limits were meant to hold a run back. A request that changes something has it in the
// body, where an earlier version refuses what it does not know. The body of a check or plan is the head of an archive, so
// they have it in the query, and the server confirms that it has read it.

// headerRollout is that confirmation.
const headerRollout = "Upgrade-Rollout"

// addRollout writes r into the query of a check or plan.
func addRollout(q url.Values, r tracking.Rollout) {
	if r.Waves != "" {
		q.Set("waves", r.Waves)
	}
	if r.ByZone {
		q.Set("by-zone", "1")
	}
	if r.MaxDown != "" {
		q.Set("max-down", r.MaxDown)
	}
	if r.MaxFailures != 0 {
		q.Set("max-failures", strconv.Itoa(r.MaxFailures))
	}
}

// rolloutIn reads what addRollout writes.
func rolloutIn(q url.Values) (r tracking.Rollout, err error) {
	r.Waves, r.MaxDown = q.Get("waves"), q.Get("max-down")
	if q.Has("max-failures") {
		if r.MaxFailures, err = strconv.Atoi(q.Get("max-failures")); err != nil {
			return r, badRequest("max-failures is %q; it is a number of members", q.Get("max-failures"))
		}
	}
	r.ByZone, err = asked(q, "by-zone")
	return r, err
}

// confirmRollout adds headerRollout to the reply to a check or plan that has one.
func confirmRollout(c *call, rep reply) reply {
	if q := c.r.URL.Query(); q.Has("waves") || q.Has("by-zone") || q.Has("max-down") || q.Has("max-failures") {
		rep.header[headerRollout] = "1"
	}
	return rep
}

// explainRollout replaces the refusal of an earlier version to read a body with a rollout.
func explainRollout(err error) error {
	if no := refusalOf(err); no != nil && no.Reason == ReasonBadRequest && strings.Contains(no.Message, `unknown field "rollout"`) {
		return knowsNoRollout()
	}
	return err
}

func knowsNoRollout() *api.Refusal {
	return &api.Refusal{Kind: api.Unsupported, Reason: reasons.EarlierVersion,
		Message: "this server has an earlier version of the library, which knows no waves, zones or their limits",
		Remedy:  "Leave these options out: the members then go one at a time. Or ask a member that was upgraded."}
}
