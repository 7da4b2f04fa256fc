package decide

import "github.com/leaderlast/leaderlast/internal/runstate"

// This file answers what leadership means in a fleet: the leader only coordinates runs.

func (*fleetRules) Replicates() bool { return false }

// leaderMustTransfer waits neither for an unreachable successor nor for skipped members.
func (f *fleetRules) leaderMustTransfer() bool {
	return !f.Local.TransferUnsupported && len(f.view().NextLeaders()) > 0
}

func (*fleetRules) leaderFailure() *runstate.Failure { return nil }
