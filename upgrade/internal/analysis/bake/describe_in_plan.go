package bake

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
)

// A Plan holds the facts about a planned upgrade that affect its bake time.
type Plan struct {
	Length     time.Duration // the bake time
	Vouched    bool          // as in consequence.Case
	Unchecked  bool          // the server has a database without a hook
	To         string        // the new version
	NoRollback bool          // StartLimit disables automatic rollback
}

// Describe returns the sentence of an upgrade plan that explains the bake time.
func (p Plan) Describe() string {
	// Without a bake time, the release is still observed for crashes. They cause a rollback only if a hook vouches for
	// the data, and automatic rollback is on.
	if p.Length <= 0 {
		observed := "after the run " + p.To + " is observed for " + limits.ObservationTime.String()
		if p.Vouched && !p.Unchecked && !p.NoRollback {
			return observed + "; it is rolled back if it keeps crashing"
		}
		return observed + "; crashes only raise the alarm, since no hook vouches for the data"
	}

	monitored := "after the run " + p.To + " is monitored for " + p.Length.String()
	if p.NoRollback {
		return monitored + "; a failure only raises the alarm, " +
			"since the server's start limit turns automatic rollback off"
	}

	if p.Unchecked {
		return monitored + "; a failure only raises the alarm, unless a hook of it vouches for the database"
	}

	return monitored + ", and rolled back once if it keeps crashing or stays unhealthy"
}
