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
	if found.Recovery() == journal.StartRolledBack {
		// A rollback has restored the files, so proceed as if the journal already showed that. If the failed binary
		// (state.New) was itself the target of a rollback (state.Back), it may have been kept for another attempt.
		failedBinaryKept := state.Back && previousDigest == state.New
		inv.version = state.OldVersion
		inv.journal = state.RolledBack(failedBinaryKept)
	}

	inv.addPrevious(previousDigest)
	return inv, inv.addNamed(ctx)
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
	if len(st.kept) == 1 && st.kept[0].failed {
		why = fmt.Sprintf("%s is installed, and the kept %s has failed here", st.version, st.kept[0].version)
	}
	return keptBinary{}, &Obstacle{Reason: NotChosen, Why: why, Kept: st.versions()}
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
		// The installed binary is not recognized: the journal has a rollback target only for another binary, or a
		// usable binary is kept but the installed version is unknown.
		return &Obstacle{Reason: NoPrevious,
			Why: "the binary was replaced manually, or is damaged; the version kept before that is " + previous}
	case hasPrevious: // the file exists, but is no usable rollback target
		return &Obstacle{Reason: NoPrevious, Why: "no previous binary is kept"}
	case st.journal.Floor > 0 || st.journal.Signed:
		// These fields show that a release was accepted here. Only a commit then removes both the previous binary and
		// its entry in the journal.
		return &Obstacle{Reason: Committed, Why: "the upgrade was committed, which removed the previous binary"}
	}
	return &Obstacle{Reason: NotOnTrial, Why: "no binary is on trial there, and no previous binary is kept"}
}

// planAccepted plans the manual rollback of a binary that has passed its trial. It sets p.From to the installed
// version, and p.To to the kept version that to selects, by default the previous one.
func (p *Plan) planAccepted(ctx context.Context, s *guard.Started, f journal.Found, to string) error {
	st, err := readInventory(ctx, s, f)
	if err != nil {
		return err
	}
	k, err := st.choose(to)
	p.From = st.version
	p.To = k.version
	return err
}

// fromPrevious makes swap.KeepVersion preserve the previous binary rather than the installed one.
const fromPrevious = true

// replaceAccepted exchanges the accepted binary with the kept binary of version p.To. by names the operator. It returns
// the new path of the removed binary, or "" if that could not be kept. The server must be suspended (SIGSTOP), so that
// it cannot write the journal.
func (p *Plan) replaceAccepted(ctx context.Context, by string) (keptAt string, err error) {
	started, found, err := inspect(p.Program)
	if err != nil {
		return "", err
	}
	defer started.Program.Close()

	// The server may have changed the files since the plan was made.
	recovery := found.Recovery()
	accepted := recovery == journal.StartServes || recovery == journal.StartRolledBack
	if !p.inPlace() || !accepted {
		return "", errChanged
	}

	inv, err := readInventory(ctx, started, found)
	if err != nil {
		return "", err
	}
	chosen, err := inv.choose(p.To)
	if err != nil {
		return "", err
	}
	target := journal.RollbackTarget{
		Old:        chosen.digest, // the binary to restore
		OldVersion: chosen.version,
		New:        inv.digest, // the installed binary, which is removed
		NewVersion: inv.version,
	}

	// An exchange installs the previous binary, so a binary that is stored under a versioned name must become that
	// first.
	if chosen.named {
		if err := inv.makePrevious(ctx, target); err != nil {
			return "", err
		}
	}

	// Give the chosen binary a versioned name too, because a later put-back can learn its version only from that name.
	// A failure here must not prevent the rollback.
	_ = swap.KeepVersion(inv.files, ctx, binfile.VersionOf(chosen.version, chosen.digest), fromPrevious)

	return p.exchange(ctx, inv, target, by)
}

// exchange records a rollback to target in the journal, and replaces the installed binary with the previous one. by
// names the operator. It returns the new path of the removed binary, or "" if that could not be kept.
func (p *Plan) exchange(ctx context.Context, st *inventory, target journal.RollbackTarget,
	by string) (keptAt string, err error) {
	program := st.files.Program

	// Write the journal first, so that the next start can finish an interrupted exchange.
	why := journal.CauseOperator.Failure("failed after it was accepted, and %s%s", journal.EndedBy, by)
	revoked := st.journal.Revoked(target, why)
	revoked.NewFile = p.file
	if err := revoked.Save(program); err != nil {
		return "", err
	}
	if err := swap.Exchange(st.files, ctx, revoked.Binaries()); err != nil {
		if p.inPlace() { // the binary was not replaced, so restore the journal too, and the frozen server can resume
			return "", errors.Join(err, st.journal.Save(program))
		}
		return "", err
	}

	// Keep the removed binary as the previous one, if possible.
	if kept, _ := swap.KeepTarget(st.files, ctx, revoked.Binaries()); !kept {
		return "", nil
	}

	// A later run may have kept the removed binary under a versioned name too. Remove that name, so that it does not
	// become a rollback target.
	keep := func(v binfile.Version) bool { return !v.Is(st.digest) }
	_ = swap.DropVersions(st.files, keep)
	return program.PreviousPath(), nil
}

// makePrevious makes target.Old, which is kept under a versioned name, the previous binary, which is the file that a
// rollback installs. The current previous binary gets a versioned name first.
func (st *inventory) makePrevious(ctx context.Context, target journal.RollbackTarget) error {
	if first := st.kept[0]; !first.named {
		displaced := binfile.VersionOf(first.version, first.digest)
		if err := swap.KeepVersion(st.files, ctx, displaced, fromPrevious); err != nil {
			return err
		}
	}
	// Update the journal first: after an interruption, the next call still finds the kept file and finishes the job.
	st.journal = st.journal.WithTarget(&target)
	if err := st.journal.Save(st.files.Program); err != nil {
		return err
	}
	return swap.RecallVersion(st.files, ctx, binfile.VersionOf(target.OldVersion, target.Old))
}
