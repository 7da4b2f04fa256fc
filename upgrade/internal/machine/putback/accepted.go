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
	if f.Recovery() != journal.StartReturned || to == "" || to == j.OldVersion {
		return f.Recovery() == journal.StartServes, nil
	}
	removed, err := find(path, j.NewFile, j.Guard)
	if removed != nil {
		removed.close()
	}
	return removed == nil, err
}

// A stock is the accepted program of a server, and the programs that are kept beside it.
type stock struct {
	journal journal.Journal // with a put-back that was under way taken as done
	files   *swap.Executable
	runs    archive.Digest
	version string                  // of runs; "" if no upgrade knows that program
	target  *journal.RollbackTarget // nil unless the journal has a way back from runs
	kept    []kept
}

// A kept is one program that could be put back.
type kept struct {
	version string
	digest  archive.Digest
	named   bool // it lies under its version, and is not the previous program
	failed  bool // it was put back here before
}

// readStock reads the files. A kept file that is not what its name or the journal says is left out.
func readStock(ctx context.Context, s *guard.Started, f journal.Found) (*stock, error) {
	j := s.Ledger.Now()
	st := &stock{files: &swap.Executable{Program: s.Program}}
	if g := cmp.Or(j.Guard, j.LastGuard); g != nil {
		st.files.Companions = g.Companions
	}
	var err error
	if st.runs, err = s.Program.Digest(ctx); err != nil {
		return nil, err
	}
	previous, err := st.files.Previous(ctx)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if f.Recovery() == journal.StartReturned {
		st.version, j = j.OldVersion, j.Returned(j.Back && previous == j.New)
	}
	st.journal = j
	if w := j.Target(); w != nil && w.New == st.runs {
		st.target, st.version = w, w.NewVersion
		if previous == w.Old {
			st.add(kept{version: w.OldVersion, digest: w.Old})
		}
	}
	for _, failed := range j.Failed {
		if failed.Program == previous && previous != st.runs { // an earlier put-back has left it there
			st.add(kept{version: failed.Version, digest: previous})
		}
	}
	named, err := binfile.Versions(s.Program)
	for _, v := range named {
		if v.Is(st.runs) {
			st.version = v.Name
		} else if d, err := swap.DigestOfVersion(st.files, ctx, v); err == nil {
			st.add(kept{version: v.Name, digest: d, named: true})
		}
	}
	return st, err
}

func (st *stock) add(k kept) {
	k.failed = slices.ContainsFunc(st.journal.Failed, func(f journal.FailedProgram) bool { return f.Program == k.digest })
	if !slices.ContainsFunc(st.kept, func(other kept) bool { return other.digest == k.digest }) {
		st.kept = append(st.kept, k)
	}
}

func (st *stock) versions() (all []string) {
	for _, k := range st.kept {
		all = append(all, k.version)
	}
	return all
}

// choose returns the program of version to. Without that it is the one that a rollback would go to,
// or else the only one, but never one that has failed here: a second put-back does not undo the first.
func (st *stock) choose(to string) (kept, error) {
	if w := st.target; w != nil && w.Shut {
		return kept{}, &Obstacle{Reason: NoWayBack,
			Why: fmt.Sprintf("%s has changed the data so that %s cannot read them", w.NewVersion, w.OldVersion)}
	}
	if len(st.kept) == 0 || st.version == "" {
		return kept{}, st.nothingKept()
	}
	fit := slices.DeleteFunc(slices.Clone(st.kept), func(k kept) bool {
		if to != "" {
			return k.version != to
		}
		return k.failed || st.target != nil && k.digest != st.target.Old
	})
	switch {
	case len(fit) == 1, len(fit) > 1 && to != "":
		return fit[0], nil
	case to != "":
		return kept{}, &Obstacle{NoPrevious, to + " is not kept", st.versions()}
	case len(st.kept) == 1 && st.kept[0].failed:
		return kept{}, &Obstacle{NotChosen,
			fmt.Sprintf("%s is installed, and the kept %s has failed here", st.version, st.kept[0].version), st.versions()}
	}
	return kept{}, &Obstacle{NotChosen, "it is not clear which of the kept binaries ran before " + st.version, st.versions()}
}

// nothingKept says why there is no program to choose.
func (st *stock) nothingKept() error {
	j, previous := st.journal, st.files.Program.PreviousPath()
	_, err := os.Lstat(previous)
	switch {
	case st.target != nil:
		return &Obstacle{Reason: NoPrevious,
			Why: fmt.Sprintf("%s was kept as %s, but that file is missing or was changed", st.target.OldVersion, previous)}
	case j.Target() != nil || slices.ContainsFunc(st.kept, func(k kept) bool { return !k.failed }):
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
	st, err := readStock(ctx, s, f)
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
	s, f, err := look(p.Program)
	if err != nil {
		return "", err
	}
	defer s.Program.Close()
	if r := f.Recovery(); !p.inPlace() || r != journal.StartServes && r != journal.StartReturned {
		return "", errChanged
	}
	st, err := readStock(ctx, s, f)
	if err != nil {
		return "", err
	}
	k, err := st.choose(p.To)
	if err != nil {
		return "", err
	}
	way := journal.RollbackTarget{Old: k.digest, OldVersion: k.version, New: st.runs, NewVersion: st.version}
	if k.named {
		if err := st.recall(ctx, way); err != nil {
			return "", err
		}
	}
	// Only this name tells a later put-back the version of what runs then. Serving comes first.
	_ = swap.KeepVersion(st.files, ctx, binfile.VersionOf(k.version, k.digest), true)
	j := st.journal.Revoked(way, journal.CauseOperator.Failure("failed after it was accepted, and %s%s", journal.EndedBy, by))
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
		_ = swap.DropVersions(st.files, func(v binfile.Version) bool { return !v.Is(st.runs) })
	}
	return keptAt, nil
}

// recall makes way.Old, which is kept under its version, the previous program. What was that
// until now gets a name of its own.
func (st *stock) recall(ctx context.Context, way journal.RollbackTarget) error {
	if first := st.kept[0]; !first.named {
		if err := swap.KeepVersion(st.files, ctx, binfile.VersionOf(first.version, first.digest), true); err != nil {
			return err
		}
	}
	// The journal first: a call that was interrupted then finds the file where it was, and goes on.
	st.journal = st.journal.Keeping(&way)
	if err := st.journal.Save(st.files.Program); err != nil {
		return err
	}
	return swap.RecallVersion(st.files, ctx, binfile.VersionOf(way.OldVersion, way.Old))
}
