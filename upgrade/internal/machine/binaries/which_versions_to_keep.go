package binaries

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// PreviousVersion returns the version of the previous binary according to the journal, or "" if there is none.
func (s *Set) PreviousVersion() string {
	if target := s.started.Journal.Now().Target(); target != nil {
		return target.OldVersion
	}
	return ""
}

// PreviousDigest computes the digest of the previous binary. If there is none, the error wraps fs.ErrNotExist.
func (s *Set) PreviousDigest(ctx context.Context) (archive.Digest, error) {
	return s.files.Previous(ctx)
}

// Kept returns the versions that are kept as possible rollback targets under versioned file names.
func (s *Set) Kept() (versions []string) {
	if s.started.Program.Path == "" {
		return nil
	}
	all, err := binfile.Versions(s.started.Program)
	if err != nil {
		s.log.Warn("cannot list the kept binaries", "error", err)
	}
	for _, v := range all {
		versions = append(versions, v.Name)
	}
	return versions
}

// OnDisk returns the versions of the running binary, the previous one and the other kept ones.
func (s *Set) OnDisk() []string {
	all := decide.Union([]string{s.started.Identity.Version}, append(s.Kept(), s.PreviousVersion()))
	return slices.DeleteFunc(all, func(version string) bool { return version == "" })
}

// KeepBoth preserves the running binary, whose digest is running, and the previous binary under versioned file names,
// because a replacement would keep only one of them for a rollback. Call it before this member's turn. A failure is
// only logged, since it merely costs a rollback target.
func (s *Set) KeepBoth(ctx context.Context, running archive.Digest) {
	state := s.started.Journal.Now()
	if !state.Idle() || s.started.Program.Path == "" {
		return
	}

	err := s.whileIdle(func() error {
		defer s.trackLink()()
		return errors.Join(s.keepPrevious(ctx, &state, running), s.keepRunning(ctx, running))
	})

	// If a privileged helper installs the binaries, we may not write there, and only the previous one is kept.
	expected := s.builtin == nil && errors.Is(err, fs.ErrPermission)
	if err != nil && !expected {
		s.log.Warn("cannot keep the binaries that a rollback may go to", "error", err)
	}
}

// The files that swap.KeepVersion can preserve.
const (
	fromInstalled = false
	fromPrevious  = true
)

// keepPrevious gives the previous binary a versioned name, if it is the rollback target of the binary with the digest
// running. If it can no longer be used, keepPrevious deletes all kept binaries instead.
func (s *Set) keepPrevious(ctx context.Context, state *journal.Journal, running archive.Digest) error {
	target := state.Target()
	if target == nil || target.New != running {
		return nil
	}

	// A fleet may still roll back to a version between its limit and the running one. To accept that archive,
	// the member needs an older binary as the lower bound, even one that cannot read the data.
	needsBound := state.Fleet.Oldest != "" && state.Fleet.Oldest != s.started.Identity.Version
	if target.Shut && !needsBound { // the previous binary cannot read the data, so no older one can
		return s.deleteKept()
	}
	return swap.KeepVersion(s.files, ctx, binfile.VersionOf(target.OldVersion, target.Old), fromPrevious)
}

// keepRunning gives the running binary, whose digest is running, a versioned name if it is still installed.
func (s *Set) keepRunning(ctx context.Context, running archive.Digest) error {
	program := s.started.Program
	installed, err := durable.OS{}.Lstat(program.Path)
	if err != nil || !installed.Same(binfile.Info(program)) {
		return nil
	}
	return swap.KeepVersion(s.files, ctx, binfile.VersionOf(s.started.Identity.Version, running), fromInstalled)
}

// Prune makes the rollback target the previous binary once the run r has ended, and deletes the binaries that can no
// longer be rollback targets.
func (s *Set) Prune(ctx context.Context, r runstate.Run) error {
	if r.Status == tracking.Working || !s.started.Journal.Now().Idle() {
		return nil
	}
	all, err := binfile.Versions(s.started.Program)
	if err != nil || len(all) == 0 {
		return err
	}

	defer s.HoldTarget()()
	running := s.started.Identity.Version
	if target := rollbackVersion(&r, running); target != "" {
		if err := s.makePrevious(ctx, target); err != nil {
			return err
		}
	}

	needed := s.neededVersions(&r)
	keep := func(v binfile.Version) bool {
		return mayBecomeTarget(v.Name, running, r.Ran) || slices.Contains(needed, v.Name)
	}
	return s.whileIdle(func() error { return swap.DropVersions(s.files, keep) })
}

// mayBecomeTarget reports whether version may yet become the rollback target of a member that runs the version running.
// ranOnAll lists the versions that have run on all members, the latest last.
func mayBecomeTarget(version, running string, ranOnAll []string) bool {
	if len(ranOnAll) == 0 || ranOnAll[len(ranOnAll)-1] == "" {
		return true // the latest of them is unknown, so no version can be ruled out
	}
	if ranOnAll[len(ranOnAll)-1] == running {
		return false // the member has caught up, so its target is settled
	}
	return slices.Contains(ranOnAll, version)
}

// rollbackVersion returns the version that ran on all members before running, or "". It prefers one that was not
// rejected.
func rollbackVersion(run *runstate.Run, running string) string {
	good := slices.DeleteFunc(slices.Clone(run.Ran), func(ran string) bool { return slices.Contains(run.Rejected, ran) })
	return cmp.Or(decide.Before(good, running), decide.Before(run.Ran, running))
}

// neededVersions returns the versions that stay after run in any case: those that a fleet needs to admit an older
// archive, and the last good one unless a rollback is forbidden.
func (s *Set) neededVersions(run *runstate.Run) []string {
	needed := []string{s.lowerBound(run.Fleet.Target.Version), s.lowerBound(run.Fleet.Before.Version)}
	if earlier := s.started.Journal.Now().Kept; earlier != nil && earlier.Shut {
		return needed
	}

	good := decide.LastGood(run)
	return append(needed, good, s.lowerBound(decide.ArchiveOf(run, good).Version))
}

// lowerBound returns the newest kept version that is no newer than target, so that Prune does not delete it. A fleet
// member accepts the archive of an older version only if it still has a binary at least as old. The result is "" if the
// running or the previous binary serves that purpose.
func (s *Set) lowerBound(target string) (newest string) {
	for _, have := range s.OnDisk() {
		if !version.AtMost(have, target) {
			continue
		}
		if newest == "" || version.AtMost(newest, have) {
			newest = have
		}
	}
	if newest == s.started.Identity.Version || newest == s.PreviousVersion() {
		return ""
	}
	return newest
}

// DeleteAll deletes the previous binary and all kept ones.
func (s *Set) DeleteAll(ctx context.Context) error {
	defer s.Reserve()() // a check may be starting the previous binary
	if err := s.replacer.Forget(ctx); err != nil {
		return err
	}
	return s.deleteKept()
}

// deleteKept deletes all binaries that are kept under versioned file names.
func (s *Set) deleteKept() error {
	return swap.DropVersions(s.files, func(binfile.Version) bool { return false })
}

// whileIdle calls f with exclusive access to the binaries. It skips f and returns nil if a turn is in progress.
func (s *Set) whileIdle(f func() error) error {
	defer s.Reserve()()
	s.started.Files.Hold(context.Background())
	defer s.started.Files.Release()
	if !s.started.Journal.Now().Idle() {
		return nil
	}
	return f()
}
