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
)

// isAccepted reports whether the command is about the program at path, and that is not on trial.
// After a put-back it is about the program that was removed, so that it can be repeated, unless
// that has ended and the operator names another version.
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

// A inventory is the accepted program of a server, and the programs that are kept beside it.
type inventory struct {
	journal journal.Journal // with a put-back that was under way taken as done
	files   *swap.Executable
	digest  archive.Digest
	version string                  // of runs; "" if no upgrade knows that program
	target  *journal.RollbackTarget // nil unless the journal has a way back from runs
	kept    []keptBinary
}

// A keptBinary is one program that could be put back.
type keptBinary struct {
	version string
	digest  archive.Digest
	named   bool // it lies under its version, and is not the previous program
	failed  bool // it was put back here before
}

// readInventory reads the files. A kept file that is not what its name or the journal says is left out.
func readInventory(ctx context.Context, s *guard.Started, f journal.Found) (*inventory, error) {
	j := s.Ledger.Now()
	st := &inventory{files: &swap.Executable{Program: s.Program}}
	if g := cmp.Or(j.Guard, j.LastGuard); g != nil {
		st.files.Companions = g.Companions
	}
	var err error
	if st.digest, err = s.Program.Digest(ctx); err != nil {
		return nil, err
	}
	previous, err := st.files.Previous(ctx)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if f.Recovery() == journal.StartRolledBack {
		st.version, j = j.OldVersion, j.Returned(j.Back && previous == j.New)
	}
	st.journal = j
	if w := j.Target(); w != nil && w.New == st.digest {
		st.target, st.version = w, w.NewVersion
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

func (st *inventory) add(k keptBinary) {
	k.failed = slices.ContainsFunc(st.journal.Failed, func(f journal.FailedProgram) bool { return f.Program == k.digest })
	if !slices.ContainsFunc(st.kept, func(other keptBinary) bool { return other.digest == k.digest }) {
		st.kept = append(st.kept, k)
	}
}

func (st *inventory) versions() (all []string) {
	for _, k := range st.kept {
		all = append(all, k.version)
	}
	return all
}

// choose returns the program of version to. Without that it is the one that a rollback would go to,
// or else the only one, but never one that has failed here: a second put-back does not undo the first.
func (st *inventory) choose(to string) (keptBinary, error) {
	if w := st.target; w != nil && w.Shut {
		return keptBinary{}, &Obstacle{Reason: NoWayBack,
			Why: fmt.Sprintf("%s has changed the data so that %s cannot read them", w.NewVersion, w.OldVersion)}
	}
	if len(st.kept) == 0 || st.version == "" {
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

// nothingKept says why there is no program to choose.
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

// planAccepted fills in the versions for a program that is not on trial.
func (p *Plan) planAccepted(ctx context.Context, s *guard.Started, f journal.Found, to string) error {
	st, err := readInventory(ctx, s, f)
	if err != nil {
		return err
	}
	k, err := st.choose(to)
	p.From, p.To = st.version, k.version
	return err
}

// replaceAccepted exchanges the accepted program and the kept one while nobody else writes. It
// returns where the accepted one lies then.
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
	// Only this name tells a later put-back the version of what runs then. Serving comes first.
	_ = swap.KeepVersion(st.files, ctx, binfile.VersionOf(k.version, k.digest), true)
	j := st.journal.Revoked(target, journal.CauseOperator.Failure("failed after it was accepted, and %s%s", journal.EndedBy, by))
	j.NewFile = p.file
	if err := j.Save(s.Program); err != nil {
		return "", err
	}
	if err := swap.Exchange(st.files, ctx, j.Programs()); err != nil {
		if p.inPlace() { // what stands still goes on as if nothing had been asked
			return "", errors.Join(err, st.journal.Save(s.Program))
		}
		return "", err
	}
	if kept, _ := swap.KeepTarget(st.files, ctx, j.Programs()); kept {
		keptAt = s.Program.PreviousPath()
		// A name that a later run gave it would make it the target of a rollback.
		_ = swap.DropVersions(st.files, func(v binfile.Version) bool { return !v.Is(st.digest) })
	}
	return keptAt, nil
}

// makePrevious makes way.Old, which is kept under its version, the previous program. What was that
// until now gets a name of its own.
func (st *inventory) makePrevious(ctx context.Context, target journal.RollbackTarget) error {
	if first := st.kept[0]; !first.named {
		if err := swap.KeepVersion(st.files, ctx, binfile.VersionOf(first.version, first.digest), true); err != nil {
			return err
		}
	}
	// The journal first: a call that was interrupted then finds the file where it was, and goes on.
	st.journal = st.journal.Keeping(&target)
	if err := st.journal.Save(st.files.Program); err != nil {
		return err
	}
	return swap.RecallVersion(st.files, ctx, binfile.VersionOf(target.OldVersion, target.Old))
}
