package binaries

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// A Replacer is upgrade.Replacer, which has the contract.
type Replacer interface {
	Prepare(context.Context, archive.Verified) (swap.Prepared, error)
	PrepareBack(context.Context) (swap.Prepared, error)
	Commit(context.Context) error
	Discard(context.Context) error
	Restore(context.Context) error
	Forget(context.Context) error
}

// Prepare puts the binary of rel beside the running one.
func (s *Set) Prepare(ctx context.Context, rel archive.Verified) (swap.Prepared, error) {
	defer s.Reserve()()
	defer s.trackLink()()
	return s.replacer.Prepare(ctx, rel)
}

// PrepareRollback is Prepare with the previous binary.
func (s *Set) PrepareRollback(ctx context.Context) (swap.Prepared, error) {
	defer s.Reserve()()
	defer s.trackLink()()
	return s.replacer.PrepareBack(ctx)
}

// Discard removes what is prepared.
func (s *Set) Discard(ctx context.Context) error {
	defer s.Reserve()()
	return s.replacer.Discard(ctx)
}

// Advance does all of Install that can be done while the server still serves, and returns the rest.
// It returns nil if all is still to do. That is so for the application's own Replacer, which has a
// single Commit. It is also so if the journal is in another directory: the rest leaves the fsync of
// the rename to the next start, which syncs the directory of the journal.
func (s *Set) Advance(ctx context.Context) (rest *swap.HalfCommit, err error) {
	if p := s.started.Program; s.builtin == nil || filepath.Dir(binfile.JournalPath(p)) != p.Dir() {
		return nil, nil
	}
	err = s.replacer.call(ctx, func(ctx context.Context) error {
		rest, err = swap.Advance(s.builtin, ctx)
		return err
	})
	return rest, err
}

// Install renames the prepared binary into place. With the rest from Advance it does only what the
// next process needs; with nil it does everything, durably.
func (s *Set) Install(ctx context.Context, rest *swap.HalfCommit) error {
	if rest == nil {
		return s.replacer.Commit(ctx)
	}
	return s.replacer.call(ctx, rest.Replace)
}

// Restore undoes Install. If that was a rollback, its target is kept for another try; kept says so.
func (s *Set) Restore(ctx context.Context, rollback bool) (kept bool, err error) {
	kept, keepErr, err := restore(ctx, s.replacer, rollback)
	if keepErr != nil {
		s.log.Warn("cannot keep the rollback target", "error", keepErr)
	}
	return kept, err
}

// ForGuard returns how the guard restores the previous binary with the application's own Replacer;
// nil if there is none.
func (s *Set) ForGuard() guard.Back {
	if s.builtin != nil {
		return nil
	}
	return func(ctx context.Context, _ binfile.Program, rollback bool) error {
		return RestoreBy(ctx, s.replacer.r, rollback)
	}
}

// RestoreBy is Set.Restore for the guard, which holds the lock on the files itself.
func RestoreBy(ctx context.Context, r Replacer, rollback bool) error {
	_, _, err := restore(ctx, r, rollback)
	return err
}

func restore(ctx context.Context, r Replacer, rollback bool) (kept bool, keepErr, err error) {
	ctx = cutoff.Rollback(ctx)
	if rollback {
		if _, keepErr = r.PrepareBack(ctx); keepErr == nil {
			keepErr = r.Commit(ctx)
		}
		if keepErr == nil {
			return true, nil, nil
		}
	}
	return false, keepErr, r.Restore(ctx)
}

// serial makes the calls of one process one after the other: the guard may restore the previous
// binary while the loop discards.
type serial struct {
	r     Replacer
	lock  guard.FileLock
	limit time.Duration // of a call in a rollback; 0 is none
}

// Bounded returns the application's own Replacer r with a limit on each call in a rollback. Calls still never overlap:
// those after an abandoned one wait for it, within their own limit.
func Bounded(r Replacer) Replacer { return serial{r, guard.NewFileLock(), time.Minute} }

func (s serial) Prepare(ctx context.Context, v archive.Verified) (swap.Prepared, error) {
	return s.prepare(ctx, func(ctx context.Context) (swap.Prepared, error) { return s.r.Prepare(ctx, v) })
}

func (s serial) PrepareBack(ctx context.Context) (swap.Prepared, error) {
	return s.prepare(ctx, s.r.PrepareBack)
}

func (s serial) prepare(ctx context.Context, f func(context.Context) (swap.Prepared, error)) (swap.Prepared, error) {
	var p swap.Prepared
	if err := s.call(ctx, func(ctx context.Context) (err error) {
		p, err = f(ctx)
		return err
	}); err != nil {
		return swap.Prepared{}, err // an abandoned call may still write p
	}
	return p, nil
}

func (s serial) Commit(ctx context.Context) error  { return s.call(ctx, s.r.Commit) }
func (s serial) Discard(ctx context.Context) error { return s.call(ctx, s.r.Discard) }
func (s serial) Restore(ctx context.Context) error { return s.call(ctx, s.r.Restore) }
func (s serial) Forget(ctx context.Context) error  { return s.call(ctx, s.r.Forget) }

func (s serial) call(ctx context.Context, f func(context.Context) error) error {
	if s.limit == 0 || !cutoff.InRollback(ctx) {
		return s.withLock(ctx, f)
	}
	err := cutoff.Call(ctx, s.limit, func(ctx context.Context) error { return s.withLock(ctx, f) })
	if errors.Is(err, cutoff.ErrAbandoned) {
		return fmt.Errorf("the application's Replacer hangs: %w; restart the server", err)
	}
	return err
}

func (s serial) withLock(ctx context.Context, f func(context.Context) error) error {
	if err := s.lock.Hold(ctx); err != nil {
		return err
	}
	defer s.lock.Release()
	return f(ctx)
}
