package journal

import (
	"cmp"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// A phase is the progress of a turn on this machine.
type phase string

const (
	PhaseNone      phase = ""          // no turn is in progress
	PhaseClaimed   phase = "claimed"   // files next to the binary may be changing
	PhaseReplacing phase = "replacing" // the rename is imminent or done
	PhaseRunning   phase = "running"   // the new binary runs, confirmed or not
	PhaseReturning phase = "returning" // the old binary is being restored
)

// ManualInstall is the value of Journal.Trouble while nothing is wrong. It is part of the stored format.
const ManualInstall = "another program was put in place by hand while the upgrade worked, and stays"

// A Journal is the upgrade state that a binary needs before it reads any configuration. It is written durably before
// each step that it describes. Old and New are the binaries before and after the current turn.
type Journal struct {
	Phase   phase          `json:"phase"`
	Run     string         `json:"run,omitempty"`
	Origin  string         `json:"origin,omitempty"` // the original run, if Run continues another
	Attempt int            `json:"attempt,omitempty"`
	Old     archive.Digest `json:"old,omitempty"`
	New     archive.Digest `json:"new,omitempty"`

	OldFile binfile.Stamp `json:"old_file,omitzero"` // the file of Old when its digest was computed
	NewFile binfile.Stamp `json:"new_file,omitzero"` // the file that Commit installs; zero until it is prepared

	OldVersion string `json:"old_version,omitempty"`
	NewVersion string `json:"new_version,omitempty"`
	Counter    uint64 `json:"counter,omitempty"`    // release counter of New, as verified on this machine
	NewSigned  bool   `json:"new_signed,omitempty"` // the release of New was signed

	Starts    int           `json:"starts,omitempty"` // short-lived starts of New during its trial
	Unhealthy time.Duration `json:"ill,omitempty"`    // time for which New was unhealthy in its other starts
	Confirmed bool          `json:"confirmed,omitempty"`
	Trouble   string        `json:"trouble,omitempty"` // why the restart into New was abandoned, or ManualInstall

	// The binary that ran when Run was first seen; cleared when a turn is claimed.
	Planned archive.Digest `json:"planned,omitempty"`

	// The release of Run was valid here when Run began; it may have expired since.
	Admitted bool `json:"admitted,omitempty"`

	WasReady  bool   `json:"was_ready,omitempty"`   // Old was checked and found ready when its turn began
	Back      bool   `json:"back,omitempty"`        // a rollback installed New from Kept
	Guard     *Guard `json:"guard,omitempty"`       // limits for the trial of New; nil without automatic rollback
	Waits     string `json:"waits,omitempty"`       // boot ID of the old process that stands by in a hand-over
	NoWayBack bool   `json:"no_way_back,omitempty"` // New has declared that Old cannot read its data
	Failure          // why New is being rolled back
	PutBack   string `json:"put_back,omitempty"` // why Old was restored during Run

	// Unreadable is the error of the Readable hook in the trial of New, if that error is what set NoWayBack. Unlike a
	// call of NoWayBack, this applies only while the hook fails and the trial lasts.
	Unreadable string `json:"unreadable,omitempty"`

	Escape  Escape `json:"escape,omitzero"`
	Escaped bool   `json:"escaped,omitempty"` // New was installed without permission, because Old crashes on a log entry

	Predecessor Predecessor `json:"predecessor,omitzero"`

	Excused bool `json:"excused,omitempty"` // the failure is not the fault of New
	// KeepsCopies is always set. Library version 0.7.0 would otherwise copy the data in a way that suits 0.2.0.
	KeepsCopies  bool `json:"keeps_copies,omitempty"`
	CopyOptional bool `json:"copy_optional,omitempty"` // the trial proceeds if the data cannot be copied

	// These fields are used only in fleets.
	FromArchive bool          `json:"from_archive,omitempty"` // a rollback has installed New from its archive
	Reached     bool          `json:"reached,omitempty"`      // New has read and written the record in its trial
	Unreached   time.Duration `json:"unreached,omitempty"`    // how long New has run without reaching the record

	Kept *RollbackTarget `json:"kept,omitempty"` // the rollback target, until New runs
	// Reported to the application at each start of Old, until one start reaches Run.
	Tell *rollbackNotice `json:"tell,omitempty"`

	// LastGuard is the Guard of the last finished turn. put-back reads from it the server's companions, and whether it
	// is in a cluster.
	LastGuard *Guard `json:"last_guard,omitempty"`

	// Companions lists the companion files of all binaries that have had a turn here. A rollback restores a companion
	// that its upgrade replaced, even if the new binary does not list it.
	Companions []string `json:"companions,omitempty"`

	Databases Databases `json:"databases,omitzero"`

	// VouchedFor is the version that can read the data, as a hook of the latest binary has last confirmed.
	VouchedFor string `json:"vouched_for,omitempty"`
	// ObjectedTo is the version that cannot read the data, as that hook has last answered.
	ObjectedTo string `json:"objected_to,omitempty"`
	// RefusedBy is the version that was restored since the last acceptance, and has itself refused the data.
	RefusedBy string `json:"refused_by,omitempty"`

	Bake Bake `json:"bake,omitzero"` // bake time of the most recently accepted binary

	Analysis Analysis `json:"analysis,omitzero"` // canary analysis of the last upgrade

	Rollback Rollback `json:"rollback,omitzero"` // takes the place of Analysis if the last turn was a rollback

	Observers []Observer `json:"observers,omitempty"` // oldest first; a library that is too old erases it

	Unlisted LocalRollback `json:"unlisted,omitzero"` // has yet to be added to the history

	Mixed Mixed `json:"mixed,omitzero"`

	OldLeader LeaderBaseline `json:"old_leader,omitzero"`

	Fleet Fleet `json:"fleet,omitzero"`

	// Commit names the last commit that was carried out here. The next turn moves it to Ended.
	Commit string `json:"commit,omitempty"`
	// CommitPending is set until the Committed hook has succeeded for Commit.
	CommitPending bool `json:"commit_pending,omitempty"`

	Failed []FailedBinary `json:"failed,omitempty"` // binaries that were rolled back here, oldest first

	Setback Setback `json:"setback,omitzero"`

	Cuts []Cut `json:"cuts,omitempty"` // aborted work that the next process must write to the record

	Signers []SignedBinary `json:"signers,omitempty"` // signing keys of the binaries installed here, oldest first

	Ended []string `json:"ended,omitempty"` // IDs of the runs known to have ended, oldest first

	// Floor and Signed restrict which releases are accepted, and persist across upgrades.
	Floor  uint64 `json:"floor,omitempty"`  // highest counter that was ever confirmed here
	Signed bool   `json:"signed,omitempty"` // a signed release was confirmed, so unsigned ones are refused

	// Broken is the error from reading the journal at startup. Such a journal is never overwritten, since that would
	// silently reset Floor and Signed.
	Broken error `json:"-"`
}

// A Cut describes work that a restart has aborted.
type Cut struct {
	Run  string `json:"run"`
	Text string `json:"text"`
	Jobs bool   `json:"jobs,omitempty"` // see tracking.CutWork
}

// A rollbackNotice describes a local rollback to the application in the restored binary.
type rollbackNotice struct {
	To   string `json:"to"`   // the restored version
	From string `json:"from"` // the failed version
	Why  string `json:"why"`
}

// Binaries returns the digests and file stamps of the old and new binaries.
func (j Journal) Binaries() swap.Pair {
	return swap.Pair{Old: j.Old, New: j.New, OldFile: j.OldFile, NewFile: j.NewFile}
}

// ForRun returns the journal for a newly seen run: the last turn is closed, and planned is recorded as the running
// binary. A different binary found later was installed manually.
func (j Journal) ForRun(run string, planned archive.Digest) Journal {
	next := j.Closed()
	next.Run = run
	next.Planned = planned
	next.Trouble = ManualInstall
	return next
}

// NoteInstalled records that a custom Replacer has installed the new binary. With the built-in Replacer it does
// nothing, since the prepared file shows whether the rename has happened.
func (j *Journal) NoteInstalled() {
	if j.Phase == PhaseReplacing && j.NewFile == (binfile.Stamp{}) {
		j.Phase = PhaseRunning
	}
}

// ReplacedManually reports whether the running binary, with the digest runs, was installed manually since j.Run was
// first seen. If it is the old binary, renamePending must report whether the prepared file still exists, meaning that
// the rename never happened or a power failure undid it.
func (j Journal) ReplacedManually(runs archive.Digest, renamePending func() bool) bool {
	if j.Phase == PhaseNone { // the turn has not begun; see ForRun
		return j.Trouble == ManualInstall && runs != j.Planned
	}
	if runs == j.New {
		return false
	}
	if runs != j.Old {
		return true
	}

	// The old binary runs. It was reinstalled manually if the new one had already taken its place.
	if j.Phase == PhaseReplacing {
		prepared := j.NewFile != (binfile.Stamp{})
		return prepared && !renamePending()
	}
	return j.Phase == PhaseRunning
}

// Accept records that the new binary has passed its trial. From then on, the machine refuses releases with a lower
// counter (Floor) and, if this one was signed, unsigned releases (Signed). Both values were verified on this machine,
// and never come from the shared record.
func (j *Journal) Accept() {
	j.Floor = max(j.Floor, j.Counter)
	j.Signed = j.Signed || j.NewSigned
	j.Bake = Bake{}
	j.RefusedBy = ""

	// Acceptance clears an earlier failure of the same binary.
	j.Failed = j.failedExcept(j.New)
	j.acceptAfterSetback()
}

// Closed returns a copy of j without the state of the current turn. It keeps what outlasts a single upgrade, such as
// the rollback target, earlier failures and the limits on downgrades.
func (j Journal) Closed() Journal {
	return Journal{
		Kept:          j.Target(),
		Tell:          j.Tell,
		LastGuard:     cmp.Or(j.Guard, j.LastGuard),
		Companions:    j.Companions,
		Databases:     j.Databases,
		VouchedFor:    j.VouchedFor,
		ObjectedTo:    j.ObjectedTo,
		RefusedBy:     j.RefusedBy,
		Bake:          j.Bake,
		Analysis:      j.Analysis,
		Rollback:      j.Rollback,
		Observers:     j.Observers,
		Unlisted:      j.Unlisted,
		Mixed:         j.Mixed,
		OldLeader:     j.OldLeader,
		Fleet:         j.Fleet,
		Commit:        j.Commit,
		CommitPending: j.CommitPending,
		Failed:        j.Failed,
		Setback:       j.Setback,
		Cuts:          j.Cuts,
		Signers:       j.Signers,
		Ended:         j.Ended,
		Floor:         j.Floor,
		Signed:        j.Signed,
		Broken:        j.Broken,
	}
}

// Idle reports whether no turn or trial is in progress.
func (j Journal) Idle() bool {
	accepted := j.Phase == PhaseRunning && j.Confirmed
	return j.Phase == PhaseNone || accepted
}

// TrialCanFail reports whether a new failure would cause an automatic rollback: New is on trial, has not failed yet, and
// has left data that Old can read.
func (j Journal) TrialCanFail() bool {
	alreadyFailed := j.Why != ""
	return !j.Confirmed && !alreadyFailed && j.TrialReversible()
}

// RolledBack returns the journal after a local rollback has restored the binary j.Old in place of the failed j.New.
// fileRemains reports that the file of the failed binary is still on disk.
func (j Journal) RolledBack(fileRemains bool) Journal {
	j.NoteReturn()

	next := j.WithoutTarget()
	next.Run = j.Run
	next.Attempt = j.Attempt
	next.PutBack = j.Why
	next.Tell = &rollbackNotice{To: j.OldVersion, From: j.NewVersion, Why: j.Why}

	if fileRemains && j.failedAsRollbackTarget() { // the failed binary stays the target, for another attempt
		next.Kept = j.Kept
	}

	next.RefusedBy = ""
	if j.IsRollback() && j.RefusesData {
		next.RefusedBy = j.NewVersion
	}

	if j.failedInAutomaticRun() {
		next.Bake.noteReturn(j.NewVersion, j.Failure)
	}

	// A run reports only the failure of its own trial. This rollback needs a separate entry in the history if the
	// failed binary came from a rollback (j.Back), or if its run has already ended.
	if j.Back || j.HasEnded(j.Run) {
		next.Unlisted = LocalRollback{
			Run:    j.Run,
			From:   j.NewVersion,
			To:     j.OldVersion,
			Why:    j.Why,
			At:     time.Now().UTC(),
			Manual: j.EndedByOperator(),
			Undone: j.Bake.Return.Done() && j.Bake.Return.Version == j.NewVersion,
		}
	}

	if !j.Excused { // the failure is the binary's own fault
		next.Blame(FailedBinary{Program: j.New, Version: j.NewVersion, Why: j.Why, Cause: j.Cause})
	}
	return next
}

// failedAsRollbackTarget reports whether the failed binary j.New was itself installed by a rollback, and j.Kept still
// describes that rollback.
func (j Journal) failedAsRollbackTarget() bool {
	if !j.Back || j.Kept == nil {
		return false
	}
	// In j.Kept, Old is the rollback's target, and New is the binary that it replaced.
	return j.Kept.Old == j.New && j.Kept.New == j.Old
}

// IsRollback reports whether a rollback installed New, from a kept binary or from its archive.
func (j Journal) IsRollback() bool { return j.Back || j.FromArchive }

// Revoked returns the journal for a local rollback that removes the accepted binary target.New and restores target.Old.
// The restored binary then notifies its application, records target.New as failed, and keeps that binary's file.
func (j Journal) Revoked(target RollbackTarget, why Failure) Journal {
	// The removed binary must not become the rollback target. A cluster rollback would otherwise reinstall it.
	next := j.WithoutTarget()
	next.EndRestoredTrial() // that of an earlier rollback

	// Every start can undo a rollback that has failed. So the journal pretends that a rollback has installed target.New
	// (Back), and has failed.
	next.BeginReturn(why)
	next.Back = true
	next.Guard = next.LastGuard

	// Keep the IDs of the last run. If it is still active, it then fails here rather than replace the restored binary.
	next.Run = j.Run
	next.Attempt = j.Attempt

	next.Old = target.Old
	next.OldVersion = target.OldVersion
	next.New = target.New
	next.NewVersion = target.NewVersion
	next.Failed = j.failedExcept(target.Old)

	// If the removed binary was itself installed by a rollback, that rollback has now failed. Permit another attempt.
	if j.Bake.Restored {
		next.Kept = oppositeRollback(target)
	}
	return next
}

// oppositeRollback returns the rollback that undoes the rollback to target, by reinstalling the removed binary.
func oppositeRollback(target RollbackTarget) *RollbackTarget {
	return &RollbackTarget{
		Old:        target.New,
		OldVersion: target.NewVersion,
		New:        target.Old,
		NewVersion: target.OldVersion,
	}
}

// Executable returns the built-in Replacer, which installs and restores the binary p together with the extra files
// (companions) that the current turn replaces.
func (j Journal) Executable(p binfile.Program) *swap.Executable {
	executable := &swap.Executable{Program: p, Companions: j.Companions}
	if j.Guard != nil {
		executable.Companions = j.Guard.Companions
	}
	return executable
}
