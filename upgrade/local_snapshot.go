package upgrade

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/statusof"
)

// A Snapshot is one member's cached view of the upgrade state, as of its last read of the shared record. Use it for
// frequent callers such as metrics, because [Orchestrator.Status] queries the cluster on every call.
type Snapshot struct {
	// Product is the product name of the running binary.
	Product string
	// Version is the version of the running binary.
	Version string

	// Run is the current upgrade or rollback, or what the record retains of the last one. It is zero until the record
	// is first read. A member that has nothing to do in a run may see its progress late.
	Run SnapshotRun

	// HaltedAt is the time since which a fleet has halted upgrades, because its database has lost commits. Otherwise it
	// is zero.
	HaltedAt time.Time

	// Failing is the time since which this member has been unable to read the record, so that Run is stale. It is zero
	// while the record is readable.
	Failing time.Time

	// PutBack is the time at which a newly installed binary is rolled back unless it has become healthy. It is zero if
	// the binary is not on trial.
	PutBack time.Time

	// Expected is the version that the last run installed, if this member runs a different one (drift). Otherwise it is
	// empty.
	Expected string

	// NotServing is the reason why this fleet member serves no clients, such as "Outdated". It is empty if the member
	// serves, and outside a fleet.
	NotServing string
	// MinAvailable is the number of fleet members that must keep serving, at least 1. It is 0 outside a fleet.
	MinAvailable int

	// Previous is the version of the binary that is kept for a rollback, or "" if there is none.
	Previous string
	// Rejected is the number of binaries that are recorded as rolled back on this machine.
	Rejected int
	// RolledBack is as in [Status], but of the rollbacks of single members it shows only that of this one.
	RolledBack string
	// Last is the result of this member's last upgrade or rollback, or nil if it has had none.
	Last *SnapshotTurn

	// Analysis compares this member's traffic before and after its last upgrade (canary analysis). It is nil if there
	// is no comparison.
	Analysis *tracking.Analysis

	// Bake is the state of this member's monitoring after an upgrade, or nil if there is nothing to report.
	Bake *api.StatusBake
	// Alarms lists the alarms of releases in Run, and those of this member.
	Alarms []api.Alarm

	// Feed is the state of automatic updates, at most a few minutes old. It is nil if no feed is configured, and right
	// after startup.
	Feed *api.StatusFeed

	// CertificateExpiry is the earliest expiry among the certificates that this member uses, including the members' CA.
	// It is zero if the library knows none.
	CertificateExpiry time.Time
	// CertificateDue is when the first of them is overdue for renewal: it then has less than two weeks, and less than a
	// fifth of its lifetime, left.
	CertificateDue time.Time
}

// A cachedState is what the loop keeps for later calls of Snapshot.
type cachedState struct {
	Snapshot // without the fields that Snapshot computes at each call

	run               runstate.Run
	rollbackDismissed bool // Bake only describes a local rollback that an operator has dealt with
}

// Snapshot returns this member's cached view of the upgrade state. It queries no other member, never blocks, and may be
// called at any time. Do not modify the values that the result points to, because they are shared.
func (o *Orchestrator) Snapshot() Snapshot {
	cached := o.snapshot.Load()
	s := cached.Snapshot
	s.Run = snapshotOfRun(&cached.run)
	s.HaltedAt = cached.run.Fleet.HaltedAt
	s.Bake = o.bake.Status()
	s.Feed = o.feed.Snapshot()
	s.Analysis = o.canary.Result()
	s.RolledBack = statusof.RolledBackLate(&cached.run, []peerapi.Report{o.requests.OwnSetback()})
	if cached.rollbackDismissed {
		s.Bake = nil
	}

	expiry := o.started.Certificates.Expiry()
	s.CertificateExpiry = expiry.At
	s.CertificateDue = expiry.Due

	localReport := o.requests.OwnAlarms()
	s.Alarms = append(decide.RunAlarms(&cached.run), situation.MemberAlarms(&localReport)...)

	// NotServing and MinAvailable are defined only for a fleet. A drain takes precedence over any other reason.
	if o.fleet != nil {
		s.NotServing, s.MinAvailable = o.fleet.NotServing()
		if o.rolling.Drained() {
			s.NotServing = reasons.Drained
		}
	}

	// PutBack, the deadline of the trial, may have passed since the loop cached it.
	if !s.PutBack.After(time.Now()) {
		s.PutBack = time.Time{}
	}
	return s
}

// lastRun returns the run as the loop has last read it.
func (o *Orchestrator) lastRun() runstate.Run { return o.snapshot.Load().run }

// localSnapshot returns the fields of a Snapshot that do not depend on the shared record.
func (o *Orchestrator) localSnapshot() *cachedState {
	return &cachedState{Snapshot: Snapshot{
		Product:  o.started.Identity.Product,
		Version:  o.started.Identity.Version,
		PutBack:  o.started.RollbackDeadline(),
		Previous: o.binaries.PreviousVersion(),
		Rejected: len(o.started.Journal.Now().Failed),
	}}
}

// updateSnapshot caches the state in v for later calls of Snapshot.
func (o *Orchestrator) updateSnapshot(v *decide.View) {
	s := o.localSnapshot()
	s.run = v.Run
	if last := v.Reports[o.self].Last; last != nil {
		s.Last = &SnapshotTurn{Run: last.Run, State: last.State, Took: last.Took, Away: last.Away}
	}
	s.Expected = o.requests.OwnDrift(v)

	// Between runs, the loop does not know whether other members still run the failed release.
	if v.Standalone() && !v.Fleet {
		s.rollbackDismissed = o.requests.RollbackDismissed(v)
	}
	o.snapshot.Store(s)
}

// A readError marks a failure of the loop to read the record.
type readError struct{ error }

func (e readError) Unwrap() error { return e.error }

// readFailed notes in the snapshot that the record is unreadable, and wraps err in a readError. If ctx is done, it only
// returns err.
func (o *Orchestrator) readFailed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return err
	}
	if o.fleet != nil {
		o.fleet.Unreachable()
	}

	// Keep what the last successful read has shown, and the time of the first failure since.
	previous := o.snapshot.Load()
	s := o.localSnapshot()
	s.run = previous.run
	s.Last = previous.Last
	s.Expected = previous.Expected
	s.rollbackDismissed = previous.rollbackDismissed
	s.Failing = previous.Failing
	if s.Failing.IsZero() {
		s.Failing = time.Now()
	}
	o.snapshot.Store(s)

	return readError{err}
}
