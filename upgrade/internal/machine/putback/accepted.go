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
	if f.Recovery() != journal.StartRolledBack || to == "" || to == j.OldVersion {
		return f.Recovery() == journal.StartServes, nil
	}
	removed, err := find(path, j.NewFile, j.Guard)
	if removed != nil {
		removed.close()
	}
	return removed == nil, err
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
func readInventory(ctx context.Context, s *guard.Started, f journal.Found) (*inventory, error) {
	j := s.Journal.Now()
	st := &inventory{files: &swap.Executable{Program: s.Program}}
	if g := cmp.Or(j.Guard, j.LastGuard); g != nil {
		st.files.Companions = g.Companions
	}
	var err error
	st.digest, err = s.Program.Digest(ctx)
	if err != nil {
		return nil, err
	}
	previous, err := st.files.Previous(ctx)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if f.Recovery() == journal.StartRolledBack {
		st.version, j = j.OldVersion, j.RolledBack(j.Back && previous == j.New)
	}
	st.journal = j
	if w := j.Target(); w != nil && w.New == st.digest {
		st.target = w
		st.version = w.NewVersion
		if previous == w.Old {
			st.add(keptBinary{version: w.OldVersion, digest: w.Old})
		}
	}
	for _, failed := range j.Failed {
		if failed.Program == previous && previous != st.digest { // an earlier put-back has left it there
			st.add(keptBinary{version: failed.Version, digest: previous})
		}
	}
	named, err := binfile.Versions(s.Program)
	for _, v := range named {
		if v.Is(st.digest) {
			st.version = v.Name
		} else if d, err := swap.DigestOfVersion(st.files, ctx, v); err == nil {
			st.add(keptBinary{version: v.Name, digest: d, named: true})
		}
	}
	return st, err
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

// choose selects the binary to restore. If to is "", that is the rollback target, or else the only kept binary, but
// never one that has failed here, so that a second put-back does not undo the first. Otherwise it is the binary with
// version to.
func (st *inventory) choose(to string) (keptBinary, error) {
	w := st.target
	answer := reversal.Decide(reversal.Facts{
		reversal.Migrated: w != nil && w.Shut,
		reversal.NoTarget: len(st.kept) == 0 || st.version == "",
	}, reversal.OnPutBack)
	if answer.Reason == reversal.Migrated {
		return keptBinary{}, &Obstacle{Reason: NoWayBack,
			Why: fmt.Sprintf("%s has changed the data so that %s cannot read them", w.NewVersion, w.OldVersion)}
	}
	if !answer.Allows() {
		return keptBinary{}, st.nothingKept()
	}

	candidates := slices.DeleteFunc(slices.Clone(st.kept), func(k keptBinary) bool {
		if to != "" {
			return k.version != to
		}
		return k.failed || st.target != nil && k.digest != st.target.Old
	})
	switch {
	case len(candidates) == 1, len(candidates) > 1 && to != "":
		return candidates[0], nil
	case to != "":
		return keptBinary{}, &Obstacle{NoPrevious, to + " is not kept", st.versions()}
	case len(st.kept) == 1 && st.kept[0].failed:
		return keptBinary{}, &Obstacle{NotChosen,
			fmt.Sprintf("%s is installed, and the kept %s has failed here", st.version, st.kept[0].version), st.versions()}
	}
	return keptBinary{}, &Obstacle{NotChosen, "it is not clear which of the kept binaries ran before " + st.version, st.versions()}
}

// nothingKept returns an *Obstacle that explains why there is no binary to restore.
func (st *inventory) nothingKept() error {
	j, previous := st.journal, st.files.Program.PreviousPath()
	_, err := os.Lstat(previous)
	switch {
	case st.target != nil:
		return &Obstacle{Reason: NoPrevious,
			Why: fmt.Sprintf("%s was kept as %s, but that file is missing or was changed", st.target.OldVersion, previous)}
	case j.Target() != nil || slices.ContainsFunc(st.kept, func(k keptBinary) bool { return !k.failed }):
		return &Obstacle{Reason: NoPrevious,
			Why: "the binary was replaced manually, or is damaged; the version kept before that is " + previous}
	case err == nil:
		return &Obstacle{Reason: NoPrevious, Why: "no previous binary is kept"}
	case j.Floor > 0 || j.Signed: // a release was accepted here, and only a commit removes both the file and its entry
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

// replaceAccepted exchanges the accepted binary with the chosen kept one, on behalf of the operator by. It returns the
// new path of the removed binary, if that is kept. The server must be suspended (SIGSTOP), so that it cannot write the
// journal.
func (p *Plan) replaceAccepted(ctx context.Context, by string) (keptAt string, err error) {
	s, f, err := inspect(p.Program)
	if err != nil {
		return "", err
	}
	defer s.Program.Close()
	if r := f.Recovery(); !p.inPlace() || r != journal.StartServes && r != journal.StartRolledBack {
		return "", errChanged
	}
	st, err := readInventory(ctx, s, f)
	if err != nil {
		return "", err
	}
	k, err := st.choose(p.To)
	if err != nil {
		return "", err
	}
	target := journal.RollbackTarget{Old: k.digest, OldVersion: k.version, New: st.digest, NewVersion: st.version}
	if k.named {
		if err := st.makePrevious(ctx, target); err != nil {
			return "", err
		}
	}
	// A later put-back can learn the restored binary's version only from this name. A failure must not prevent the
	// rollback.
	_ = swap.KeepVersion(st.files, ctx, binfile.VersionOf(k.version, k.digest), true)
	j := st.journal.Revoked(target, journal.CauseOperator.Failure("failed after it was accepted, and %s%s", journal.EndedBy, by))
	j.NewFile = p.file
	if err := j.Save(s.Program); err != nil {
		return "", err
	}
	if err := swap.Exchange(st.files, ctx, j.Binaries()); err != nil {
		if p.inPlace() { // restore the journal, so that the frozen server can resume
			return "", errors.Join(err, st.journal.Save(s.Program))
		}
		return "", err
	}
	if kept, _ := swap.KeepTarget(st.files, ctx, j.Binaries()); kept {
		keptAt = s.Program.PreviousPath()
		// If a later run has kept the failed binary under a versioned name, it must not become a rollback target.
		_ = swap.DropVersions(st.files, func(v binfile.Version) bool { return !v.Is(st.digest) })
	}
	return keptAt, nil
}

// makePrevious makes target.Old, which is kept under a versioned name, the previous binary, which is the file that a
// rollback installs. The current previous binary gets a versioned name first.
func (st *inventory) makePrevious(ctx context.Context, target journal.RollbackTarget) error {
	if first := st.kept[0]; !first.named {
		if err := swap.KeepVersion(st.files, ctx, binfile.VersionOf(first.version, first.digest), true); err != nil {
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
