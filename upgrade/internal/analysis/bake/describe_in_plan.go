package bake

import (
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A Plan holds the facts about a planned upgrade that affect its bake time.
type Plan struct {
	Length     time.Duration // the bake time
	Vouched    bool          // as in observation.Facts
	Unchecked  bool          // the server has a database without a hook
	To         string        // the new version
	NoRollback bool          // StartLimit disables automatic rollback
}

// Describe returns the sentences of an upgrade plan that explain the bake time, and its limitations for the members of
// v.
func (p Plan) Describe(v *decide.View) []string {
	// Without a bake time, the release is still observed for crashes. They cause a rollback only if a hook vouches for
	// the data, and automatic rollback is on.
	if p.Length <= 0 {
		observed := "after the run " + p.To + " is observed for " + limits.ObservationTime.String()
		if p.Vouched && !p.Unchecked && !p.NoRollback {
			return []string{observed + "; it is rolled back if it keeps crashing"}
		}
		return []string{observed + "; crashes only raise the alarm, since no hook vouches for the data"}
	}

	monitored := "after the run " + p.To + " is monitored for " + p.Length.String()
	if p.NoRollback {
		return []string{monitored + "; a failure only raises the alarm, " +
			"since the server's start limit turns automatic rollback off"}
	}

	if p.Unchecked {
		return []string{monitored + "; a failure only raises the alarm, unless a hook of it vouches for the database"}
	}

	sentences := []string{monitored + ", and rolled back once if it keeps crashing or stays unhealthy"}
	older := membersWithoutBake(v)
	if len(older) == 0 {
		return sentences
	}

	// Some members run an older library version without bake time support, and a rollback would return to it.
	sentences = append(sentences, "with an earlier version of the library, "+strings.Join(older, " and ")+
		" cannot continue the bake time in a retry, or request the rollback or raise the alarm "+
		"after a local rollback: the other members do that")
	return sentences
}

// membersWithoutBake returns the other members of v whose library version is known to have no bake time.
func membersWithoutBake(v *decide.View) []string {
	var ids []string
	for _, member := range v.Members {
		id := string(member.ID)
		reported := v.Reports[id].Version != ""
		if id != v.Self && reported && !v.Supports(id, features.Bake) {
			ids = append(ids, id)
		}
	}
	return ids
}
