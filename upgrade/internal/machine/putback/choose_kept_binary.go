package putback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// isAccepted reports whether the put-back command must replace an accepted binary at path, rather than one on trial. to
// is the version that the operator asked for, or "". If a local rollback has just restored the binary, the result is
// false, so that repeating the command completes that rollback. The exception is a request for yet another version once
// the removed binary has exited.
func isAccepted(path string, j journal.Journal, f journal.Found, to string) (bool, error) {
	recovery := f.Recovery()
	if recovery != journal.StartRolledBack {
		return recovery == journal.StartServes, nil
	}
	if to == "" || to == j.OldVersion {
		return false, nil
	}

	removedRuns, err := removedBinaryRuns(path, &j)
	return !removedRuns, err
}

// removedBinaryRuns reports whether a server still runs the binary that a local rollback has removed from path.
func removedBinaryRuns(path string, j *journal.Journal) (bool, error) {
	server, err := find(path, j.NewFile, j.Guard)
	if server == nil {
		return false, err
	}
	server.close()
	return true, err
}

// An inventory lists a server's accepted binary and the binaries kept next to it.
type inventory struct {
	journal journal.Journal // as it will be once a rollback in progress is complete
	files   *swap.Executable
	digest  archive.Digest
	version string                  // version of the installed binary; "" if unknown
	target  *journal.RollbackTarget // nil unless the installed binary has a rollback target
	kept    []keptBinary
}

// A keptBinary is a binary that put-back could restore.
type keptBinary struct {
	version string
	digest  archive.Digest
	named   bool // it is stored under a versioned name, not as the previous binary
	failed  bool // it has been rolled back here before
}

// readInventory identifies the installed binary, and lists the kept binaries to which the operator could roll back. It
// omits a kept file that does not match its name or the journal.
func readInventory(ctx context.Context, started *guard.Started, found journal.Found) (*inventory, error) {
	state := started.Journal.Now()
	inv := &inventory{files: &swap.Executable{Program: started.Program}}
	if lastGuard := cmp.Or(state.Guard, state.LastGuard); lastGuard != nil {
		inv.files.Companions = lastGuard.Companions
	}

	var err error
	inv.digest, err = started.Program.Digest(ctx)
	if err != nil {
		return nil, err
	}
	previousDigest, err := inv.files.Previous(ctx)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	inv.journal = state

	// A rollback may have restored the files, although the journal does not show that yet.
	if found.Recovery() == journal.StartRolledBack {
		inv.assumeRollbackRecorded(state, previousDigest)
	}

	inv.addPrevious(previousDigest)
	return inv, inv.addNamed(ctx)
}

// assumeRollbackRecorded makes st look as if state, the journal, already showed the rollback that has restored the
// files. previous is the digest of the previous binary.
func (st *inventory) assumeRollbackRecorded(state journal.Journal, previous archive.Digest) {
	// If the failed binary (New) was itself the target of a rollback (Back), it may have been kept for another attempt.
	failedBinaryKept := state.Back && previous == state.New
	st.version = state.OldVersion
	st.journal = state.RolledBack(failedBinaryKept)
}

// addPrevious lists the previous binary, which has the digest previous, if the journal knows its version. It also takes
// the installed binary's version and rollback target from the journal.
func (st *inventory) addPrevious(previous archive.Digest) {
	if target := st.journal.Target(); target != nil && target.New == st.digest {
		st.target = target
		st.version = target.NewVersion
		if previous == target.Old {
			st.add(keptBinary{version: target.OldVersion, digest: target.Old})
		}
	}

	for _, failed := range st.journal.Failed {
		if failed.Program == previous && previous != st.digest { // an earlier put-back has left it there
			st.add(keptBinary{version: failed.Version, digest: previous})
		}
	}
}

// addNamed lists the intact binaries that are kept under versioned names. If one of them is the installed binary, its
// name supplies the version instead.
func (st *inventory) addNamed(ctx context.Context) error {
	named, listErr := binfile.Versions(st.files.Program)
	for _, version := range named {
		if version.Is(st.digest) {
			st.version = version.Name
			continue
		}
		if digest, err := swap.DigestOfVersion(st.files, ctx, version); err == nil {
			st.add(keptBinary{version: version.Name, digest: digest, named: true})
		}
	}
	return listErr
}

// add adds k to the candidates for a rollback unless it is already listed, noting whether it has failed here before.
func (st *inventory) add(k keptBinary) {
	k.failed = slices.ContainsFunc(st.journal.Failed, func(f journal.FailedBinary) bool { return f.Program == k.digest })
	if !slices.ContainsFunc(st.kept, func(other keptBinary) bool { return other.digest == k.digest }) {
		st.kept = append(st.kept, k)
	}
}

// versions returns the versions to which the operator could roll back.
func (st *inventory) versions() (all []string) {
	for _, k := range st.kept {
		all = append(all, k.version)
	}
	return all
}

// choose returns the kept binary that has the version to, or the default choice if to is "". The error is an *Obstacle.
func (st *inventory) choose(to string) (keptBinary, error) {
	// A rollback is impossible if the installed binary has declared that its predecessor cannot read the data (Shut).
	// It also needs a kept binary, and the installed version, which the journal will record as failed.
	target := st.target
	answer := reversal.Decide(reversal.Facts{
		reversal.Migrated: target != nil && target.Shut,
		reversal.NoTarget: len(st.kept) == 0 || st.version == "",
	}, reversal.OnPutBack)
	if answer.Reason == reversal.Migrated {
		why := fmt.Sprintf("%s has changed the data so that %s cannot read them", target.NewVersion, target.OldVersion)
		return keptBinary{}, &Obstacle{Reason: NoWayBack, Why: why}
	}
	if !answer.Allows() {
		return keptBinary{}, st.nothingKept()
	}

	if to == "" {
		// The default is the rollback target, or else the only kept binary, but never one that has failed here.
		return st.chooseDefault()
	}
	for _, kept := range st.kept {
		if kept.version == to {
			return kept, nil
		}
	}
	return keptBinary{}, &Obstacle{Reason: NoPrevious, Why: to + " is not kept", Kept: st.versions()}
}

// chooseDefault selects the binary to restore if the operator has named none. There must be exactly one candidate.
func (st *inventory) chooseDefault() (keptBinary, error) {
	var candidates []keptBinary
	for _, kept := range st.kept {
		mayBeTarget := st.target == nil || kept.digest == st.target.Old
		if mayBeTarget && !kept.failed { // a second put-back must not undo the first
			candidates = append(candidates, kept)
		}
	}
	if len(candidates) == 1 {
		return candidates[0], nil
	}

	why := "it is not clear which of the kept binaries ran before " + st.version
	failed := len(st.kept) == 1 && st.kept[0].failed
	if failed {
		why = fmt.Sprintf("%s is installed, and the kept %s has failed here", st.version, st.kept[0].version)
	}
	return keptBinary{}, &Obstacle{Reason: NotChosen, Why: why, Kept: st.versions(), Failed: failed}
}

// nothingKept returns an *Obstacle that explains why there is no binary to restore.
func (st *inventory) nothingKept() error {
	previous := st.files.Program.PreviousPath()
	_, err := os.Lstat(previous)
	hasPrevious := err == nil
	hasUsable := slices.ContainsFunc(st.kept, func(k keptBinary) bool { return !k.failed })

	switch {
	case st.target != nil: // the journal has a rollback target for the installed binary
		return &Obstacle{Reason: NoPrevious,
			Why: fmt.Sprintf("%s was kept as %s, but that file is missing or was changed", st.target.OldVersion, previous)}
	case st.journal.Target() != nil || hasUsable:
		// The installed binary is not recognized. Either the journal's rollback target belongs to another binary, or
		// the installed version is unknown, since a usable kept binary would otherwise have been chosen.
		return &Obstacle{Reason: NoPrevious,
			Why: "the binary was replaced manually, or is damaged; the version kept before that is " + previous}
	case hasPrevious: // the file exists, but is no usable rollback target
		return &Obstacle{Reason: NoPrevious, Why: "no previous binary is kept"}
	case st.journal.Floor > 0 || st.journal.Signed:
		// These fields show that a release was accepted here, so a previous binary once existed. Now both its file and
		// its entry in the journal are gone, and only a commit removes both.
		return &Obstacle{Reason: Committed, Why: "the upgrade was committed, which removed the previous binary"}
	}
	return &Obstacle{Reason: NotOnTrial, Why: "no binary is on trial there, and no previous binary is kept"}
}
