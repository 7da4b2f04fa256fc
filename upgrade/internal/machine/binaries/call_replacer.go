package binaries

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// Replacer mirrors upgrade.Replacer, which documents the contract.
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

// PrepareRollback prepares the previous binary for installation.
func (s *Set) PrepareRollback(ctx context.Context) (swap.Prepared, error) {
	defer s.Reserve()()
	defer s.trackLink()()
	return s.replacer.PrepareBack(ctx)
}

// Discard removes the prepared files.
func (s *Set) Discard(ctx context.Context) error {
	defer s.Reserve()()
	return s.replacer.Discard(ctx)
}

// Advance performs the steps of Install that are safe while the server is serving, and returns the remainder for
// Install. That leaves only one rename for the time in which clients wait.
//
// It does nothing and returns nil for a custom Replacer, whose Commit cannot be split, or if the journal is not in the
// binary's directory. The remainder relies on the next start to make its rename durable, by syncing the journal's
// directory.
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

// Install renames the prepared binary into place. Given the result of Advance, it performs only the final rename. If
// rest is nil, it performs a complete, durable Commit.
func (s *Set) Install(ctx context.Context, rest *swap.HalfCommit) error {
	if rest == nil {
		return s.replacer.Commit(ctx)
	}
	return s.replacer.call(ctx, rest.Replace)
}

// Restore undoes Install. If Install was part of a rollback, Restore tries to keep the rollback target for another
// attempt, and reports whether it did.
func (s *Set) Restore(ctx context.Context, rollback bool) (kept bool, err error) {
	kept, keepErr, err := restore(ctx, s.replacer, rollback)
	if keepErr != nil {
		s.log.Warn("cannot keep the rollback target", "error", keepErr)
	}
	return kept, err
}

// ForGuard returns the function with which package guard restores the previous binary through a custom Replacer. It
// returns nil for the built-in Replacer.
func (s *Set) ForGuard() guard.RestoreFunc {
	if s.builtin != nil {
		return nil
	}
	return func(ctx context.Context, _ binfile.Program, rollback bool) error {
		return RestoreBy(ctx, s.replacer.r, rollback)
	}
}

// RestoreBy restores the previous binary through r, like [Set.Restore], for a caller that already holds the file lock.
// rollback is true if the failed binary was itself installed by a rollback.
func RestoreBy(ctx context.Context, r Replacer, rollback bool) error {
	_, _, err := restore(ctx, r, rollback)
	return err
}

// restore reinstalls the previous binary through r. To undo a rollback, it first tries to exchange the two binaries, so
// that the rollback target is kept. If that fails with keepErr, it falls back to r.Restore.
func restore(ctx context.Context, r Replacer, rollback bool) (kept bool, keepErr, err error) {
	ctx = cutoff.Rollback(ctx)
	if rollback {
		_, keepErr = r.PrepareBack(ctx)
		if keepErr == nil {
			keepErr = r.Commit(ctx)
		}
		if keepErr == nil {
			return true, nil, nil
		}
	}
	return false, keepErr, r.Restore(ctx)
}

// serial is a Replacer that serializes the calls to r within a process. Otherwise the guard could restore the previous
// binary while the control loop discards files.
type serial struct {
	r     Replacer
	lock  guard.FileLock
	calls *cutoff.Hook // limits each call during a rollback; nil means no limit
}

// Bounded wraps the custom Replacer r with a one-minute limit on each call during a rollback. Calls still never
// overlap: a later call waits for an abandoned one, within its own limit.
func Bounded(r Replacer) Replacer {
	return serial{r: r, lock: guard.NewFileLock(), calls: new(cutoff.Hook)}
}

func (s serial) Prepare(ctx context.Context, v archive.Verified) (swap.Prepared, error) {
	return s.prepare(ctx, func(ctx context.Context) (swap.Prepared, error) { return s.r.Prepare(ctx, v) })
}

// PrepareBack prepares the previous binary for installation, while no other call of the Replacer runs.
func (s serial) PrepareBack(ctx context.Context) (swap.Prepared, error) {
	return s.prepare(ctx, s.r.PrepareBack)
}

// prepare runs f, which places a new or previous binary next to the installed one, under the lock and time limit of s.
func (s serial) prepare(ctx context.Context, f func(context.Context) (swap.Prepared, error)) (swap.Prepared, error) {
	var p swap.Prepared
	err := s.call(ctx, func(ctx context.Context) (err error) {
		p, err = f(ctx)
		return err
	})
	if err != nil {
		return swap.Prepared{}, err // an abandoned call may still write p
	}
	return p, nil
}

func (s serial) Commit(ctx context.Context) error  { return s.call(ctx, s.r.Commit) }
func (s serial) Discard(ctx context.Context) error { return s.call(ctx, s.r.Discard) }
func (s serial) Restore(ctx context.Context) error { return s.call(ctx, s.r.Restore) }
func (s serial) Forget(ctx context.Context) error  { return s.call(ctx, s.r.Forget) }

// call runs f while holding the lock that keeps calls of the Replacer from overlapping. During a rollback, it abandons
// a call that hangs, if s is bounded.
func (s serial) call(ctx context.Context, f func(context.Context) error) error {
	if s.calls == nil || !cutoff.InRollback(ctx) {
		return s.withLock(ctx, f)
	}

	err := s.calls.Call(ctx, cutoff.ReplacerInRollback, func(ctx context.Context) error { return s.withLock(ctx, f) })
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
