package peer

import (
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// restartCheckTimeout is how long other members may take to check their next start. A Startable hook has ten seconds.
const restartCheckTimeout = 15 * time.Second

// An Objection is a member's reason why its turn in a rolling restart would fail.
type Objection struct {
	Kind    api.Kind    `json:"kind"`
	Reason  string      `json:"reason"`
	Message string      `json:"message"`
	Remedy  string      `json:"remedy,omitempty"`
	Checks  []api.Check `json:"checks,omitempty"`

	File string `json:"file,omitempty"` // the digest of its installed file, if the restart is to start that
}

// CheckRestart asks the other healthy members that want is to restart whether they could start again, and returns the
// first that could not, or nil. A member that is too slow or too old to answer checks that in its turn.
func (o *Others) CheckRestart(ctx context.Context, members []cluster.Member,
	want *tracking.Restart) (member string, no *Objection) {
	ctx, cancel := context.WithTimeout(ctx, restartCheckTimeout)
	defer cancel()

	asked := slices.DeleteFunc(slices.Clone(members), func(m cluster.Member) bool {
		return !m.Healthy || !slices.Contains(want.Pending, string(m.ID))
	})
	objections := o.objections(ctx, asked, want)

	for _, id := range want.Pending {
		if no := objections[id]; no != nil {
			return id, no
		}
	}
	return "", nil
}

// objections returns the answers of members to the restart want, by ID.
func (o *Others) objections(ctx context.Context, members []cluster.Member,
	want *tracking.Restart) map[string]*Objection {
	// A member needs only the options. In a large fleet, the list of the pending members would not fit into the record.
	options := *want
	options.Pending = nil

	objections := map[string]*Objection{}
	if o.Relayed() {
		for id, answer := range o.relay.CheckRestart(ctx, members, &options) {
			objections[id] = answer.Objection
		}
		return objections
	}
	for _, reply := range o.Question(ctx, members, Question{Restart: &options}) {
		objections[string(reply.Member.ID)] = reply.Objection
	}
	return objections
}
