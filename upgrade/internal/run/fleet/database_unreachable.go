package fleet

import (
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Unreachable records that the fleet's record could not be read. A starting member then stops waiting for it.
func (m *Member) Unreachable() {
	m.judgeSuspect(databaseUnreachable)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.joiningUntil = time.Time{}
}

// The results of an attempt to read the fleet's record, for judgeSuspect.
const (
	databaseReached     = true
	databaseUnreachable = false
)

// judgeSuspect decides whether to blame a release that was rolled back because it never reached the fleet's database.
// reached reports whether the restored binary's first attempt succeeded. If so, the journal marks the release as
// failed. Otherwise the cause was an outage, and the release may be tried again.
func (m *Member) judgeSuspect(reached bool) {
	if j := m.started.Journal.Now(); j.Fleet.Suspect.Program == "" || !j.Idle() {
		return
	}
	_ = m.started.Journal.Note(func(j *journal.Journal) { // retried with the next write
		suspect := j.Fleet.Suspect
		if !reached {
			j.Excuse(suspect.Version)
		} else if j.New != suspect.Program { // if they are equal, a crash prevented the rollback
			j.Blame(suspect)
		}
		j.Fleet.Suspect = journal.FailedBinary{}
	})
	if !reached {
		m.log.Warn("the database is unreachable for this binary too, so the rolled-back release is not marked as failed")
	}
}

// excuseIfAcceptedByOthers excuses a release that judgeSuspect has blamed, once other members have accepted it. The
// release can then use the database, so a network fault that ended with the trial is the likelier cause. The release
// stays in the journal's list of failures, which limits its retries.
func (m *Member) excuseIfAcceptedByOthers(v *decide.View) {
	stored := m.started.Journal.Now()
	version := stored.BlamedForIsolation()
	if version == "" || !stored.Idle() || !v.AcceptedInFleet(version) {
		return
	}

	_ = m.started.Journal.Note(func(j *journal.Journal) { j.Excuse(version) }) // retried with the next write
	m.log.Info("other members have accepted the release that could not reach the database here, so it may be retried",
		"version", version)
}
