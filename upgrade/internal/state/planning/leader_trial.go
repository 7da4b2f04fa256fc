package planning

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A LeaderPlan holds the facts, other than the membership, that determine which trials the last voter waits for.
type LeaderPlan struct {
	Rules tracking.Rules

	To         string   // the new version
	Skip       []string // the IDs of the skipped checks
	Fixed      bool     // leadership cannot be transferred
	NoRollback bool     // StartLimit turns automatic rollback off

	Snapshots  bool // as in Local
	NoChecksum bool // the members hold replicas, and the application offers no checksum
}

// Describe returns the sentences for an upgrade plan that state how the new version is tested before the last voter is
// upgraded, and what is not tested.
func (p LeaderPlan) Describe(v *decide.View) []string {
	whyNoTrials := p.whyNoWait() // set if neither the leader's trial nor the snapshot trial takes place

	// The trial as the leader.
	var sentences []string
	switch {
	case whyNoTrials != "":
		sentences = append(sentences, decide.NoLeaderTrial(p.To, whyNoTrials))
	case slices.Contains(p.Skip, api.CheckLeaderTrial):
		sentences = append(sentences, decide.NoLeaderTrial(p.To, "that trial is skipped"))
	case v.Leader() == "":
		sentences = append(sentences,
			"no leader is known, so it is not known whether "+p.To+" has a trial as the leader")
	default:
		sentences = append(sentences,
			"the last voter is upgraded only after "+p.To+" has passed a trial as the leader",
			p.length())
	}

	if p.Snapshots {
		trial := "the snapshot code of " + p.To + " is not tried"
		if p.allowsSnapshotTrial(v) && whyNoTrials == "" {
			trial = "before the last voter is upgraded, one follower takes a snapshot with " + p.To
		}
		sentences = append(sentences,
			trial,
			"upgraded members refuse snapshots during the run, including backups through raft.Snapshot")
	}

	if p.NoChecksum {
		sentences = append(sentences,
			"the application offers no checksum, so a replica that computes a wrong state goes unnoticed")
	}
	return sentences
}

// allowsSnapshotTrial reports whether the snapshot trial's own conditions hold. It needs a third voter, beside the
// leader and the last one. The operator may also skip it.
func (p LeaderPlan) allowsSnapshotTrial(v *decide.View) bool {
	voters, _ := v.Voters()
	return voters >= 3 && !slices.Contains(p.Skip, api.CheckSnapshotTrial)
}

// length returns the sentence that states how long a good release is on trial as the leader.
func (p LeaderPlan) length() string {
	text := "the leader's trial takes " + p.Rules.MinHealthy.String()
	longest := min(limits.MaxTrafficWait, limits.WithoutReserve(p.Rules.MemberTimeout)).Round(time.Second)
	switch {
	case longest <= p.Rules.MinHealthy:
		return text
	case limits.ShortensTrials(p.Rules.MinHealthy):
		return text + ", or longer while it waits for client requests"
	}
	return text + ", or up to " + longest.String() + " if the old leader serves clients"
}

// whyNoWait returns why the last voter waits for no trial at all, or "".
func (p LeaderPlan) whyNoWait() string {
	switch {
	case slices.Contains(p.Skip, api.CheckCanary):
		return "canary analysis is skipped"
	case p.Fixed:
		return "leadership cannot be transferred"
	case p.NoRollback:
		return "the server's start limit turns automatic rollback off"
	}
	return ""
}
