package successor

import (
	"context"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A leader with a damaged replica answers clients from wrong data, and sends its snapshots to other members.

// Run transfers leadership whenever this member has it and is damaged, until ctx is done. It tries once per term,
// because every attempt stops writes.
func (m *Monitor) Run(ctx context.Context) {
	triedInTerm := false
	for ctx.Err() == nil {
		if m.c.Damaged() == "" {
			triedInTerm = false
			select {
			case <-m.damage:
			case <-ctx.Done():
			}
			continue
		}

		members, err := m.members(ctx)
		switch {
		case err != nil:
			// The leader is unknown, so the next round asks again.
		case !m.isLeaderAmong(members):
			triedInTerm = false
		case !triedInTerm:
			triedInTerm = m.yieldToUndamaged(ctx, members)
		}
		wait.For(ctx, askInterval)
	}
}

// yieldToUndamaged transfers leadership to a voter that is fit for it, and reports whether there was one.
func (m *Monitor) yieldToUndamaged(ctx context.Context, members []cluster.Member) bool {
	run := m.c.LastRun()
	if run.ID == "" || decide.MovesLeadership(&run) {
		return false
	}

	asking, cancel := wait.Within(ctx, askTimeout)
	defer cancel()
	replies := m.c.Peers.Question(asking, peer.Voters(members), peer.Question{Progress: true})
	fit := m.nextLeaders(replies)
	if len(fit) == 0 {
		return false
	}

	err := m.stepDown(ctx, members, fit)
	m.c.Log.Warn("giving up leadership, since this replica is damaged", "to", fit[0], "error", err)
	return true
}

// FailedVersions returns the versions that have failed as the leader on this machine.
func (m *Monitor) FailedVersions() []string {
	state := m.c.Started.Journal.Now()
	failed := state.FailedWith(journal.CauseLeader)
	if state.Bake.Leader.Failure != "" {
		failed = append(failed, state.Bake.Version)
	}
	if m.c.DamagedAsLeader() {
		failed = append(failed, m.c.Started.Identity.Version)
	}
	return failed
}
