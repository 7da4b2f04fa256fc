package swap

import (
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A HalfCommit is a Commit that is made in two halves, so that a server need not be
// away during the first.
type HalfCommit struct {
	e       *Executable
	pending pendingCommit
}

// Advance makes the first half of Commit: everything but the rename of the program.
// Commit and Discard may follow it, in any process, as they may follow a Commit that was
// interrupted.
func Advance(e *Executable, ctx context.Context) (*HalfCommit, error) {
	s, err := e.Swap("commit")
	if err != nil {
		return nil, err
	}
	before, _, err := s.lstat(s.binary.NextPath())
	if err != nil {
		return nil, s.wrap(err)
	}
	p, err := s.advance(ctx)
	if err == nil && p.server != nil {
		err = s.restamp(ctx, p.server, binfile.StampOf(before))
	}
	if err != nil {
		return nil, s.wrap(err)
	}
	return &HalfCommit{e, p}, nil
}

// restamp notes what is to be put in place as it is now, so that the other half need not
// read it. It was read since it was as before.
func (s *swap) restamp(ctx context.Context, f *listFile, before binfile.Stamp) error {
	path := s.sibling(f.Name).NextPath()
	for try := 0; ; try++ {
		next, err := s.fs.Lstat(path)
		if err == nil && !before.File(next) {
			err = fmt.Errorf("%s: %w", path, ErrChanged)
		}
		if err != nil {
			return err
		}
		now := time.Now()
		f.Next = binfile.StampOf(next).Settled(now)
		if !f.Next.Changed.IsZero() || try > 0 || now.Before(next.Changed) { // by a clock that is off nothing is proven
			return nil
		}
		if err := wait.For(ctx, binfile.Settle); err != nil {
			return err
		}
	}
}

// Replace puts the program in place, unless it or what it displaces has changed since
// Advance. It waits for no disk: a power cut may undo it until the directory of the
// program is synced, or Commit was called.
func (h *HalfCommit) Replace(ctx context.Context) error {
	s, err := h.e.Swap("commit")
	if err != nil {
		return err
	}
	if f := h.pending.server; f != nil {
		if done, err := s.inspect(ctx, *f); err != nil || done {
			return s.wrap(err)
		}
	}
	return s.wrap(s.replace(h.pending))
}
