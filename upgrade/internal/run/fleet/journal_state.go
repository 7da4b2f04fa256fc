package fleet

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// maxRan is how many binaries the journal lists as having been fleet members. The list reaches further back than any
// previous binary that is still kept.
const maxRan = 32

// updateJournal saves in the local journal the fleet state that must survive a restart or a database restore: the
// running binary, the revision of the record, the outcomes of releases, and the oldest allowed version. It writes only
// if something has changed.
func (m *Member) updateJournal(v *decide.View) {
	stored := m.started.Journal.Now()
	next := m.nextJournalState(&stored, v)
	writable := stored.Broken == nil && m.started.Program.Path != ""
	if !writable || reflect.DeepEqual(next, stored.Fleet) {
		return
	}

	err := m.started.Journal.Note(func(j *journal.Journal) {
		// Other goroutines write these two.
		next.Migrated = j.Fleet.Migrated
		next.Suspect = j.Fleet.Suspect
		j.Fleet = next
	})
	if err != nil && !errors.Is(err, journal.ErrRollingBack) {
		m.log.Warn("cannot record the state of the fleet in the journal", "error", err)
	}
}

// nextJournalState returns stored.Fleet, brought up to date with the running binary and the record in v. It writes
// nothing.
func (m *Member) nextJournalState(stored *journal.Journal, v *decide.View) journal.Fleet {
	inRecord := v.Run.Fleet
	next := stored.Fleet

	running := archive.Digest(v.Local.Digest)
	if m.installedDeliberately(stored, running) {
		// Catching up would undo that installation. The pin exempts this member from the fleet's current target.
		next.Pinned = inRecord.SetBy // the ID of the run that has set the target
	}
	next.Program = running
	noteBinaryRan(&next, running)
	noteRecordProgress(&next, v)
	next.Outcomes = decide.MergeOutcomes(next.Outcomes, decide.Outcomes(&v.Run))

	// The oldest allowed version rises for good, so it waits for the end of any trial, which may retract a NoWayBack.
	if stored.Idle() {
		raiseOldestAllowed(&next, v)
	}
	if next.Member == m.id && m.Record.Contested() {
		// A running clone has the same ID. A Place that matches no machine makes the next start choose a new ID.
		next.Place = contested
	}
	return next
}

// noteBinaryRan adds running to state.Ran, which lists the last maxRan binaries that ran on this machine.
func noteBinaryRan(state *journal.Fleet, running archive.Digest) {
	if !slices.Contains(state.Ran, running) {
		recent := state.Ran[max(0, len(state.Ran)-maxRan+1):]
		state.Ran = append(slices.Clone(recent), running)
	}
}

// noteRecordProgress stores in state how far the record in v has come, so that a restored database can be detected. A
// record that has lost writes (Rewound) is not stored.
func noteRecordProgress(state *journal.Fleet, v *decide.View) {
	inRecord := v.Run.Fleet
	seen := fmt.Sprint(inRecord.SetBy, " ", inRecord.Oldest, " ", inRecord.HaltedAt.Unix(), " ", inRecord.Requested,
		" ", v.Run.ID)
	if seen != state.Seen && !v.Rewound {
		state.Rev = v.Run.Rev
		state.Seen = seen
		state.Mark = record.LastMark(&v.Run)
	}
}

// raiseOldestAllowed permanently raises the oldest version that may run on this machine: to the fleet's limit in v, and
// to the version that last called NoWayBack here (Migrated).
func raiseOldestAllowed(state *journal.Fleet, v *decide.View) {
	state.Oldest = raiseVersionLimit(state.Oldest, v.Run.Fleet.Oldest, v.Local.Version)
	state.Oldest = raiseVersionLimit(state.Oldest, state.Migrated, v.Local.Version)
}

// installedDeliberately reports whether an operator or a requested rollback has installed the binary running, since the
// fleet state of the journal stored was last updated.
func (m *Member) installedDeliberately(stored *journal.Journal, running archive.Digest) bool {
	if last := stored.Fleet.Program; last == "" || last == running {
		return false // no change of the binary is known
	}
	if stored.New == running && !stored.Back && stored.Phase != journal.PhaseNone {
		return false // an upgrade has installed it
	}
	return m.started.PutBackFrom == "" // otherwise a local rollback has restored it
}

// raiseVersionLimit returns the new minimum version: limit if that is higher than current and the running version meets
// it, and otherwise current. The machine refuses to roll back from an archive older than that minimum.
func raiseVersionLimit(current, limit, running string) string {
	if !version.AtMost(limit, running) {
		return current
	}
	if current == "" {
		return limit
	}

	order, ordered := version.Compare(current, limit)
	if ordered && order < 0 {
		return limit
	}
	if !ordered && limit == running { // of versions that cannot be ordered, the running one wins
		return limit
	}
	return current
}
