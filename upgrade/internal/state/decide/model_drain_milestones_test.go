package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
)

// A milestone is an event that a search of drains must meet. Otherwise its invariants might hold only because nothing
// happens.
type milestone string

const (
	allRebooted     milestone = "every caller has stopped its member, and the last one is back"
	holderResigns   milestone = "a holder that was elected transfers leadership"
	holderEvicted   milestone = "a drain is refused because the holder was evicted"
	rollbackBlocked milestone = "a rollback is refused because of the holder"
	rollbackBeside  milestone = "a rollback finishes beside a reservation"
	upgradeFinishes milestone = "an upgrade finishes"
	catchUpBeside   milestone = "a member catches up beside a reservation"
)

// noteMilestones removes the milestones that m reaches from s.missing.
func (s *drainSearch) noteMilestones(m *drainMove) {
	s.missing = slices.DeleteFunc(s.missing, func(want milestone) bool { return s.reaches(m, want) })
}

// reaches reports whether m is the event want.
func (s *drainSearch) reaches(m *drainMove, want milestone) bool {
	holder := m.from.holder()
	reserved := holder != nobody
	finishes := m.from.running() && m.to.record.run.Status == tracking.Finished

	switch want {
	case allRebooted:
		waiting := slices.ContainsFunc(m.to.callers[:s.callers], func(c callerState) bool { return c != callerDone })
		return !waiting && reserved && m.to.record.run.Restart.Status == tracking.Finished
	case holderResigns:
		return m.do == ActTransferLeadership && m.call.member == holder
	case holderEvicted:
		return m.call.kind == callDrain && reserved && m.from.members[holder].evicted
	case rollbackBlocked:
		return m.blockedByHolder()
	case rollbackBeside:
		return finishes && reserved
	case upgradeFinishes:
		return finishes && m.to.record.run.Kind != tracking.KindRollback
	case catchUpBeside:
		return m.do == ActCatchUp && m.installs != noVersion && reserved
	}
	return false
}
