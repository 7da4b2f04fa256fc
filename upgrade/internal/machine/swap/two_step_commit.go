package swap

import (
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A HalfCommit is a Commit split into two halves, so that the server can keep serving during the first.
type HalfCommit struct {
	e       *Executable
	pending pendingCommit
}

// Advance performs the first half of Commit: everything before the rename of the server's binary, which can be done
// while the server still serves. Any process may follow it with Commit or Discard, as after an interrupted Commit.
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

// restamp refreshes the stamp (inode, size and times) of the prepared file f, so that Replace can trust the file
// without rereading it. verified is the stamp taken before the file was last verified, and must still match.
func (s *swap) restamp(ctx context.Context, f *listFile, verified binfile.Stamp) error {
	path := s.sibling(f.Name).NextPath()
	for try := 0; ; try++ {
		info, err := s.fs.Lstat(path)
		if err != nil {
			return err
		}
		if !verified.File(info) { // the inode, size or modification time differs
			return fmt.Errorf("%s: %w", path, ErrChanged)
		}

		if final := stampPrepared(f, info); final || try > 0 { // wait at most once
			return nil
		}
		if err := wait.For(ctx, binfile.Settle); err != nil {
			return err
		}
	}
}

// stampPrepared stores the stamp of info in f.Next, and reports whether waiting could not improve it. A stamp lacks the
// ctime (Changed) if that is too recent to reveal a further change. It is then safe, but makes Replace reread the file.
func stampPrepared(f *listFile, info durable.Info) (final bool) {
	now := time.Now()
	f.Next = binfile.StampOf(info).Settled(now)
	settled := !f.Next.Changed.IsZero()
	inFuture := now.Before(info.Changed)
	return settled || inFuture
}

// Replace renames the prepared binary into place, unless it or the installed binary has changed since Advance. It does
// not sync, so a power failure may undo the rename until the binary's directory is synced or Commit is called.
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
