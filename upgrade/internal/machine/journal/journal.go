package journal

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// A phase is how far the local part of a turn has come.
type phase string

const (
	PhaseNone      phase = ""          // nothing of ours is under way
	PhaseClaimed   phase = "claimed"   // files beside the program may be changing
	PhaseReplacing phase = "replacing" // the rename is about to happen, or has
	PhaseRunning   phase = "running"   // the new program serves; confirmed or not
	PhaseReturning phase = "returning" // the old program is being put back
)

// A Journal is what one program file has to know of its own upgrades before any
// configuration is read. It is written, durably, before each step it tells of.
type Journal struct {
	Phase   phase          `json:"phase"`
	Run     string         `json:"run,omitempty"`
	Origin  string         `json:"origin,omitempty"` // of Run, if that goes on with another
	Attempt int            `json:"attempt,omitempty"`
	Old     archive.Digest `json:"old,omitempty"`
	New     archive.Digest `json:"new,omitempty"`

	OldFile binfile.Stamp `json:"old_file,omitzero"` // that held Old when its digest was taken
	NewFile binfile.Stamp `json:"new_file,omitzero"` // that Commit puts in place; zero before

	OldVersion string `json:"old_version,omitempty"`
	NewVersion string `json:"new_version,omitempty"`
	Counter    uint64 `json:"counter,omitempty"`    // of the release of New, as verified here
	NewSigned  bool   `json:"new_signed,omitempty"` // that release was signed

	Starts    int           `json:"starts,omitempty"` // of New that have not lasted, while it was not confirmed
	Ill       time.Duration `json:"ill,omitempty"`    // for which New was not well on trial, as far as Starts does not tell
	Confirmed bool          `json:"confirmed,omitempty"`
	Trouble   string        `json:"trouble,omitempty"` // why the restart into New was given up, or ByHand

	Planned archive.Digest `json:"planned,omitempty"` // what ran here when Run was looked at; no turn was claimed since

	Admitted bool `json:"admitted,omitempty"` // the release of Run was, here, when that began: it may have expired since

	WasReady  bool   `json:"was_ready,omitempty"`   // Old was ready when the turn of Run began; false as well if nobody asked
	Back      bool   `json:"back,omitempty"`        // New is the program of Kept: a rollback put it in place
	Guard     *Guard `json:"guard,omitempty"`       // what New has to keep to, by the word of Old; nil if it is not guarded
	Waits     string `json:"waits,omitempty"`       // boot id of the process of Old that can still take over
	NoWayBack bool   `json:"no_way_back,omitempty"` // by the word of New: Old cannot read its data any more
	Failure          // why New is being rolled back
	PutBack   string `json:"put_back,omitempty"` // why Old was, in Run

	// Unreadable is the error of the Readable hook in the trial of New, if that has set NoWayBack. Released watchdogs
	// know only that field. Unlike a call of NoWayBack, it holds only while the hook fails and the trial lasts.
	Unreadable string `json:"unreadable,omitempty"`

	Predecessor Predecessor `json:"predecessor,omitzero"`

	Excused      bool `json:"excused,omitempty"`       // Why is no fault of New
	KeepsCopies  bool `json:"keeps_copies,omitempty"`  // Old does not remove the copy of its data unchecked, as earlier versions do
	CopyOptional bool `json:"copy_optional,omitempty"` // the trial goes on if the data cannot be copied

	// In a fleet.
	FromArchive bool          `json:"from_archive,omitempty"` // a rollback has installed New from its archive
	Reached     bool          `json:"reached,omitempty"`      // New has read and written the record in its trial
	Unreached   time.Duration `json:"unreached,omitempty"`    // for which it has run without that

	Kept *RollbackTarget `json:"kept,omitempty"` // the way back, until New runs
	Tell *rollbackNotice `json:"tell,omitempty"` // what a start of Old has to tell its host, until one of them has come to Run

	// LastGuard is the Guard of the last turn once that is closed: it tells put-back the arguments and
	// companions of the server, and whether it is in a cluster. Programs of an earlier version drop it.
	LastGuard *Guard `json:"last_guard,omitempty"`

	// Companions are those of all binaries that have had a turn here. A rollback restores a companion that its
	// upgrade has replaced, even if the new binary does not name it.
	Companions []string `json:"companions,omitempty"`

	Bake Bake `json:"bake,omitzero"` // of the binary that was accepted last

	Analysis Analysis `json:"analysis,omitzero"` // of the last upgrade

	OldLeader LeaderBaseline `json:"old_leader,omitzero"`

	Fleet Fleet `json:"fleet,omitzero"`

	// Commit names the last commit that was carried out here. The next turn moves it to Ended.
	Commit string `json:"commit,omitempty"`

	Failed []FailedProgram `json:"failed,omitempty"` // that were put back here, the latest last

	Setback Setback `json:"setback,omitzero"`

	Cuts []Cut `json:"cuts,omitempty"` // that the next process has to write to the record

	Signers []SignedProgram `json:"signers,omitempty"` // that were installed here, the latest last

	Ended []string `json:"ended,omitempty"` // IDs of the runs whose end was seen here, the latest last

	// Trust that must outlive releases.
	Floor  uint64 `json:"floor,omitempty"`  // highest counter that was ever confirmed here
	Signed bool   `json:"signed,omitempty"` // a signed release was confirmed: unsigned ones are over

	// Broken is why the journal could not be read at the start. It is not written
	// over then: what it knows of trust would be lost without a word.
	Broken error `json:"-"`
}

// A Cut describes work that a restart has aborted.
type Cut struct {
	Run  string `json:"run"`
	Text string `json:"text"`
}

// A FailedProgram is one that was no good on this machine.
type FailedProgram struct {
	Program archive.Digest `json:"program"`
	Version string         `json:"version"`
	Why     string         `json:"why"`
	Cause   Cause          `json:"cause,omitempty"`
}

// A rollbackNotice is what the host of a program hears that was put back.
type rollbackNotice struct {
	To   string `json:"to"`   // version that was put back
	From string `json:"from"` // in place of this one
	Why  string `json:"why"`
}

// maxFailed is how many programs that were put back are remembered.
const maxFailed = 8

// A RollbackTarget is the way back from the program that runs to the one that is kept.
type RollbackTarget struct {
	Run        string         `json:"run"` // that brought New; the first of those that went on with one another
	Old        archive.Digest `json:"old"` // that is kept
	New        archive.Digest `json:"new"`
	OldVersion string         `json:"old_version"`
	NewVersion string         `json:"new_version"`
	Shut       bool           `json:"shut,omitempty"` // by the word of New: Old cannot read its data any more
}

// Programs returns the two programs that the journal tells apart.
func (j Journal) Programs() swap.Pair {
	return swap.Pair{Old: j.Old, New: j.New, OldFile: j.OldFile, NewFile: j.NewFile}
}

// way returns the way back as far as the journal knows one, nil if it does not.
func (j Journal) Target() *RollbackTarget {
	switch {
	case j.Phase != PhaseRunning:
		return j.Kept
	case j.Old == "" || j.Old == j.New:
		return nil
	}
	return &RollbackTarget{
		Run: cmp.Or(j.Origin, j.Run), Old: j.Old, New: j.New, OldVersion: j.OldVersion, NewVersion: j.NewVersion,
		Shut: j.Migrated(),
	}
}

// Migrated reports whether New has ruled out a rollback for good.
func (j Journal) Migrated() bool { return j.NoWayBack && j.Unreadable == "" }

// NoteReadable notes the answer of the Readable hook in a trial. why is its error, or "" if Old can read the data.
func (j *Journal) NoteReadable(why string) {
	if !j.Migrated() {
		j.NoWayBack, j.Unreadable = why != "", why
	}
}

// ByHand is the Trouble of a turn that nothing is wrong with. A program of an earlier
// version that somebody puts in place by hand ends its turn with it, in place of
// installing another over itself: it knows no ReplacedByHand.
const ByHand = "another program was put in place by hand while the upgrade worked, and stays"

// Looked is the journal once the run was looked at here, while the program planned ran.
func (j Journal) Looked(run string, planned archive.Digest) Journal {
	n := j.Closed()
	n.Run, n.Planned, n.Trouble = run, planned, ByHand
	return n
}

// Placed notes that New lies at the path, where no file beside it tells so: another
// Replacer than ours has other files.
func (j *Journal) Placed() {
	if j.Phase == PhaseReplacing && j.NewFile == (binfile.Stamp{}) {
		j.Phase = PhaseRunning
	}
}

// ReplacedByHand reports whether the program that runs came to the path by somebody
// else's hand since Run was looked at. If that is Old, waits says whether New still
// lies beside it: then the rename did not happen, or a power cut took it back.
func (j Journal) ReplacedByHand(runs archive.Digest, renamePending func() bool) bool {
	switch {
	case j.Phase == PhaseNone:
		return j.Trouble == ByHand && runs != j.Planned
	case runs == j.New:
		return false
	case runs != j.Old:
		return true
	case j.Phase == PhaseReplacing:
		return j.NewFile != (binfile.Stamp{}) && !renamePending()
	}
	return j.Phase == PhaseRunning
}

// Accept notes that New has passed its trial. The trust of this machine moves on, by what
// was verified here: the record does not speak for trust.
func (j *Journal) Accept() {
	j.Floor, j.Bake = max(j.Floor, j.Counter), Bake{}
	j.Signed = j.Signed || j.NewSigned
	// One that was put back here, tried again and accepted is as good as any.
	j.Failed = slices.DeleteFunc(slices.Clone(j.Failed), func(f FailedProgram) bool { return f.Program == j.New })
	j.acceptAfterSetback()
}

// Closed is the journal with nothing of a turn in it.
func (j Journal) Closed() Journal {
	n := Journal{Kept: j.Target(), Tell: j.Tell, Floor: j.Floor, Signed: j.Signed, Failed: j.Failed, Signers: j.Signers,
		Ended: j.Ended, Commit: j.Commit, Bake: j.Bake, Analysis: j.Analysis, Fleet: j.Fleet, Setback: j.Setback,
		Companions: j.Companions, Cuts: j.Cuts, Broken: j.Broken}
	if g := cmp.Or(j.Guard, j.LastGuard); g != nil {
		last := *g
		last.Args = nil // they may hold a password
		n.LastGuard = &last
	}
	return n
}

// Forgotten is the journal once no program is kept to go back to.
func (j Journal) Forgotten() Journal {
	n := j.Closed()
	n.Kept = nil
	return n
}

// Idle reports whether nothing of a turn is under way, a trial included.
func (j Journal) Idle() bool {
	return j.Phase == PhaseNone || j.Phase == PhaseRunning && j.Confirmed
}

// Keeping is the journal, which is idle, once the program to go back to is that of w.
func (j Journal) Keeping(w *RollbackTarget) Journal {
	if j.Phase == PhaseRunning {
		j = j.Closed()
	}
	j.Kept = w
	return j
}

// Returned is the journal once Old is back in place of New. The way back is there
// only if it led to New, and that is kept again; else what is kept is what runs.
func (j Journal) Returned(kept bool) Journal {
	j.NoteReturn()
	n := j.Forgotten()
	if w := j.Kept; kept && j.Back && w != nil && w.Old == j.New && w.New == j.Old {
		n.Kept = w
	}
	n.Run, n.Attempt, n.PutBack = j.Run, j.Attempt, j.Why
	n.Tell = &rollbackNotice{To: j.OldVersion, From: j.NewVersion, Why: j.Why}
	if !j.Excused {
		n.Blame(FailedProgram{Program: j.New, Version: j.NewVersion, Why: j.Why, Cause: j.Cause})
	}
	return n
}

// Blame notes that a binary has failed on this machine.
func (j *Journal) Blame(p FailedProgram) {
	others := slices.DeleteFunc(slices.Clone(j.Failed), func(f FailedProgram) bool { return f.Program == p.Program })
	j.Failed = append(others[max(0, len(others)-maxFailed+1):], p)
}

// IsRollback reports whether New has come by a rollback, from a kept binary or from its archive.
func (j Journal) IsRollback() bool { return j.Back || j.FromArchive }

// Revoked is the journal while the accepted program w.New is replaced by the kept w.Old from outside.
// It reads like a rollback to w.New that is being put back, because every released program can
// finish that: w.Old tells its host, remembers w.New as failed, and keeps its file. There is no way
// back to w.New: a rollback of the cluster would go there, and not follow this member to w.Old.
func (j Journal) Revoked(w RollbackTarget, why Failure) Journal {
	n := j.Forgotten()
	n.Phase, n.Back, n.Failure, n.Guard = PhaseReturning, true, why, n.LastGuard
	n.Run, n.Attempt = j.Run, j.Attempt // if that run still works, it fails here rather than replace w.Old
	n.Old, n.OldVersion, n.New, n.NewVersion = w.Old, w.OldVersion, w.New, w.NewVersion
	n.Failed = slices.DeleteFunc(slices.Clone(j.Failed), func(f FailedProgram) bool { return f.Program == w.Old })
	return n
}

// Load returns the journal of p; the zero one if there is none, and one
// that cannot be saved if there is one that cannot be read.
func Load(p binfile.Program) (Journal, error) {
	var j Journal
	err := j.load(p)
	if err != nil {
		return Journal{Broken: err}, err
	}
	return j, nil
}

func (j *Journal) load(p binfile.Program) error {
	const todo = "move it away and start the server again; older and unsigned releases are then no longer refused"
	path := binfile.JournalPath(p)
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) { // it may be from before there was a directory for it
		path = binfile.FirstJournalPath(p)
		info, err = os.Lstat(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("upgrade: journal %s is not a regular file but %v; %s: %w", path, info.Mode().Type(), todo, fs.ErrInvalid)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("upgrade: journal: %w", err)
	}
	if err := json.Unmarshal(data, j); err != nil {
		return fmt.Errorf("upgrade: journal %s is damaged; %s: %w", path, todo, err)
	}
	return nil
}

func (j Journal) Save(p binfile.Program) error {
	if j.Broken != nil {
		return j.Broken
	}
	data, err := j.encode()
	if err == nil {
		err = j.write(p, data)
	}
	if err != nil {
		return fmt.Errorf("upgrade: journal: %w", err)
	}
	return nil
}

// encode is the journal as it stands in its file. While a program may have to be put back
// there is room in it for what it comes to say then.
func (j Journal) encode() ([]byte, error) {
	data, err := json.Marshal(j)
	if err != nil {
		return nil, err
	}
	data = append(data, '\n')
	if j.InFlight() {
		rest := len(data) - len(j.Analysis.Baseline) // which would use up the room
		data = append(data, bytes.Repeat([]byte{' '}, paddedSize-rest%paddedSize)...)
	}
	return data, nil
}

// KnownCompanions returns the companions of earlier turns, perhaps with repetitions. Released binaries note them
// only in the Guard.
func (j Journal) KnownCompanions() []string {
	return slices.Concat(j.Companions, cmp.Or(j.Guard, j.LastGuard, &Guard{}).Companions)
}

// Executable is the Replacer of p with the companions that j knows.
func (j Journal) Executable(p binfile.Program) *swap.Executable {
	e := &swap.Executable{Program: p}
	if j.Guard != nil {
		e.Companions = j.Guard.Companions
	}
	return e
}
