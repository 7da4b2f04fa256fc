package fleet

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// MarkIrreversible implements NoWayBack for a fleet: it writes to the fleet's record that no binary older than the
// running one can use the shared data. It works without an engine, because applications migrate their data before they
// start one.
func MarkIrreversible(ctx context.Context, backend Backend, started *guard.Started, log record.Logger) error {
	if err := publishIrreversible(ctx, backend, started, log); err != nil {
		return fmt.Errorf("upgrade: notify the fleet that rollback is no longer possible: %w", err)
	}

	version := started.Identity.Version
	if started.Program.Path != "" && started.Journal.Now().Fleet.Migrated != version {
		_ = started.Journal.Note(func(j *journal.Journal) { j.Fleet.Migrated = version }) // the guard writes it again
	}
	return nil
}

// publishIrreversible makes the running version the oldest that the fleet's record allows, and notifies the members.
func publishIrreversible(ctx context.Context, backend Backend, started *guard.Started, log record.Logger) error {
	if err := claimForProduct(ctx, backend.Record(), started.Identity.Product); err != nil {
		return err
	}

	// No engine sends the nudges for this write, so collect them, and send them below.
	toNudge := nudges{added: make(chan struct{}, 1)}
	collectNudges := func(old, next runstate.Run) { toNudge.add(keysToNudge(old, next)...) }
	rec := record.New(record.Config{Store: backend.Record(), Log: log, Fleet: &record.Fleet{Swapped: collectNudges}})

	err := rec.Update(ctx, rec.ReadRun, func(v decide.View) (*runstate.Run, error) {
		v.Now = time.Now().UTC()
		v.Local.Version = started.Identity.Version
		if refusal := v.MayMigrate(); refusal != nil {
			// The migration will not happen, so a ban on rollbacks that only the local journal has must be lifted.
			return nil, liftUnsharedBan(started, &v, refusal)
		}

		// Write the new limit, unless the record needs no change.
		if step := v.ShareIrreversible(); step.Do == decide.ActSwap {
			return &step.Run, nil
		}
		return nil, nil
	})
	if err != nil {
		return err
	}
	return toNudge.flush(ctx, backend.Record())
}

// liftUnsharedBan follows up on a refused migration. If the journal bans a rollback that the fleet's record still
// allows, it lifts that ban: the application may exit before it runs the engine, and its next start must be able to
// roll back. It returns refusal, joined with any error from the journal.
func liftUnsharedBan(started *guard.Started, v *decide.View, refusal error) error {
	barredVersion := started.Journal.Now().Barred()
	if barredVersion != "" && v.Unshared(barredVersion) {
		return errors.Join(refusal, started.Journal.Edit((*journal.Journal).Reopen))
	}
	return refusal
}

// BarRollback records in the journal that a rollback is forbidden, because another member has reported that the
// previous binary cannot read the shared data.
func (m *Member) BarRollback(v *decide.View) error {
	return m.started.Journal.Edit(func(j *journal.Journal) {
		j.Shut()
		j.Fleet.Shared = archive.Digest(v.Local.Digest) // don't mistake this for a NoWayBack call by this binary
	})
}

// AllowRollback allows a rollback to the previous binary again, by recording in the journal that it can read the shared
// data.
func (m *Member) AllowRollback() error { return m.started.Journal.Edit((*journal.Journal).Reopen) }

// mustShareIrreversible reports whether this binary has forbidden rollback by calling NoWayBack, and that still has to
// be written to the fleet's record. It is written only once, because an operator may retract it, and versions that
// cannot be ordered would overwrite each other forever. When the method finds the ban in the record, it therefore
// remembers that, in memory and in the journal. Only the control loop calls it.
func (m *Member) mustShareIrreversible(v decide.View) bool {
	stored := m.started.Journal.Now()
	recorded := v.ShareIrreversible().Do == decide.ActNothing

	// Make both calls, because each remembers a ban that the record has.
	ofThisProcess := m.ownBanPending(recorded)
	ofEarlierProcess := m.journalBanPending(&v, &stored, recorded)
	return ofThisProcess || ofEarlierProcess
}

// ownBanPending reports whether this process has called NoWayBack, and had not found that ban in the fleet's record
// before this call. recorded is whether the record has it now, which later calls remember.
func (m *Member) ownBanPending(recorded bool) bool {
	pending := m.started.CalledNoWayBack() && !m.irreversibleShared
	if pending && recorded {
		m.irreversibleShared = true
	}
	return pending
}

// journalBanPending reports whether the journal stored forbids a rollback of the running binary, and the fleet's record
// still allows one. That happens if a process calls NoWayBack, and exits before it runs the engine. recorded is whether
// the record has the ban. Once no write is needed, journalBanPending notes that in the journal.
func (m *Member) journalBanPending(v *decide.View, stored *journal.Journal, recorded bool) bool {
	running := archive.Digest(v.Local.Digest)
	target := stored.Target()
	banned := target != nil && target.Shut && target.New == running
	if !banned || stored.Fleet.Shared == running {
		return false
	}
	if !recorded && v.Unshared(target.OldVersion) { // the record still allows the previous version
		return true
	}

	// If the note fails, the next process shares the ban again.
	_ = m.started.Journal.Note(func(j *journal.Journal) { j.Fleet.Shared = running })
	return false
}
