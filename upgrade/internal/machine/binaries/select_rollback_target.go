package binaries

import (
	"context"
	"errors"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// SelectTarget makes version the rollback target of the running binary, whose digest is running, if
// this machine keeps it. Call HoldTarget first.
func (s *Set) SelectTarget(ctx context.Context, version string, running archive.Digest) error {
	return errors.Join(s.makePrevious(ctx, version), s.adoptManualInstall(version, running))
}

// HoldTarget keeps Prune and other callers from changing the previous binary, until release is called.
func (s *Set) HoldTarget() (release func()) {
	s.target <- struct{}{}
	return func() { <-s.target }
}

// makePrevious makes the kept binary of version the previous binary, and records it in the journal as the rollback
// target. It does nothing if that version is not kept.
func (s *Set) makePrevious(ctx context.Context, version string) error {
	running, err := s.started.Program.Digest(ctx)
	if err != nil {
		return err
	}

	all, err := binfile.Versions(s.started.Program)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(v binfile.Version) bool { return v.Name == version && !v.Is(running) })
	if i < 0 {
		return nil
	}
	wanted := all[i]

	currentTarget := s.targetOf(running)
	if currentTarget != nil && currentTarget.OldVersion == version && !wanted.Is(currentTarget.Old) {
		return nil // the previous binary is already that version, although another build of it
	}

	return s.whileIdle(func() error { return s.recall(ctx, wanted, currentTarget, running) })
}

// targetOf returns the journal's rollback target, or nil if there is none that leads back from the binary running.
func (s *Set) targetOf(running archive.Digest) *journal.RollbackTarget {
	target := s.started.Journal.Now().Target()
	if target == nil || target.New != running {
		return nil
	}
	return target
}

// recall makes wanted, a binary that is stored under a versioned name, the previous binary and the rollback target.
// running is the digest of the running binary. current is the journal's rollback target so far, or nil. The caller must
// have exclusive access to the binaries.
func (s *Set) recall(ctx context.Context, wanted binfile.Version, current *journal.RollbackTarget,
	running archive.Digest) error {
	// current.Old is the digest that the journal records for the previous binary.
	// If the journal and the previous binary's file both match wanted already, only the versioned name is removed.
	// Nothing has to verify the file's digest until a rollback reads it.
	if current != nil && wanted.Is(current.Old) && s.isPrevious(wanted) {
		return swap.RecallVersion(s.files, ctx, wanted)
	}

	wantedDigest, err := swap.DigestOfVersion(s.files, ctx, wanted)
	if err != nil {
		return err
	}
	if current != nil && current.Old == wantedDigest {
		// Only the journal is up to date, perhaps after an interrupted call, so the file still has to move.
		return swap.RecallVersion(s.files, ctx, wanted)
	}

	target := journal.RollbackTarget{
		Old:        wantedDigest,
		OldVersion: wanted.Name,
		New:        running,
		NewVersion: s.started.Identity.Version,
	}
	if current != nil {
		target.Run = current.Run
		target.Shut = current.Shut // a ban on rolling back stays in force

		// The previous binary is about to be overwritten, so it needs a name of its own.
		displaced := binfile.VersionOf(current.OldVersion, current.Old)
		if err := swap.KeepVersion(s.files, ctx, displaced, fromPrevious); err != nil {
			return err
		}
	}

	// Update the journal first: after a crash, the next call still finds the versioned file and finishes the job.
	if err := s.setTarget(target); err != nil {
		return err
	}
	return swap.RecallVersion(s.files, ctx, wanted)
}

// isPrevious reports whether the kept version v is a hard link to the previous binary.
func (s *Set) isPrevious(v binfile.Version) bool {
	kept, keptErr := durable.OS{}.Lstat(binfile.VersionPath(s.started.Program, v))
	previous, previousErr := durable.OS{}.Lstat(s.started.Program.PreviousPath())
	return errors.Join(keptErr, previousErr) == nil && kept.Same(previous)
}

// adoptManualInstall makes version the rollback target of a manually installed binary with the digest running. Until
// then, the journal associates that target with the binary that was overwritten.
func (s *Set) adoptManualInstall(version string, running archive.Digest) error {
	was := s.started.Journal.Now().Target()
	if was == nil || was.OldVersion != version || was.New == running {
		return nil
	}
	target := *was
	target.New = running
	target.NewVersion = s.started.Identity.Version
	return s.whileIdle(func() error { return s.setTarget(target) })
}

// setTarget records the rollback target in the journal.
func (s *Set) setTarget(target journal.RollbackTarget) error {
	return s.started.Journal.Edit(func(j *journal.Journal) { *j = j.WithTarget(&target) })
}
