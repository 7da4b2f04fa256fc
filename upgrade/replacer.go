package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// A Replacer installs releases as the program of the local server.
//
// At every instant, the crash of the machine included, the path of the program
// holds either the program from before or the new one, complete, with the mode,
// owner and capabilities of the one before. Calls are never made concurrently,
// but may be repeated, and may follow those of an earlier process. The previous
// program lies at Program.PreviousPath, where Boot looks for it; what puts a program back
// outside of New calls Restore if it was told of the Replacer (ProbeWith, BootWith), and
// otherwise puts that file in place by itself. The prerequisites that are about files
// beside the program are those of Executable: none is asked of another Replacer. Package
// upgradetest tests for everything else that is said here.
//
// In a rollback each call has a minute, and counts as failed after that.
type Replacer interface {
	// Prepare does everything but the rename: afterwards the new program lies
	// beside the old one, durable, complete and compared, and the old one is
	// kept as the previous program. It may be repeated, with the same release or
	// another. When it fails, nothing of what it made is left.
	Prepare(ctx context.Context, v archive.Verified) (Prepared, error)

	// Commit puts what was prepared in place by one rename a file, the server
	// last, and returns when that is durable. If nothing is prepared the error
	// wraps fs.ErrNotExist. After any other error the outcome is unknown, and
	// either Commit or Discard may be called again.
	Commit(ctx context.Context) error

	// Discard forgets what Prepare made. The previous program that was kept
	// before stays. It is no error if nothing is prepared.
	Discard(ctx context.Context) error

	// Restore puts the previous program back, as durably. It can be repeated.
	// If none is kept the error wraps fs.ErrNotExist.
	Restore(ctx context.Context) error

	// PrepareBack is Prepare with the previous program, as it was, in place of a
	// release. What Commit then displaces becomes the previous program; until it
	// has been displaced the one that was kept stays. If none is kept the error
	// wraps fs.ErrNotExist.
	PrepareBack(ctx context.Context) (Prepared, error)

	// Forget removes the previous program: there is no way back then. It is no
	// error if none is kept. While something is prepared it is refused with an
	// error that wraps fs.ErrExist, and nothing is removed.
	Forget(ctx context.Context) error
}

// restoreWith is how the guard restores the previous binary with a Replacer of the application's own.
func restoreWith(newReplacer func(Program) Replacer) guard.Back {
	if newReplacer == nil {
		return nil
	}
	return func(ctx context.Context, p binfile.Program, rollback bool) error {
		return binaries.RestoreBy(ctx, binaries.Bounded(innerReplacer{newReplacer(programOf(p))}), rollback)
	}
}

// Prepared is what a Prepare found and made.
type Prepared struct {
	Program archive.Digest // of the new program
	Path    string         // where it lies until Commit: an executable file
	Notes   []string       // what was done otherwise than usual, a sentence each
}

// asBuiltin returns r as package swap knows it; nil if r is the application's own.
func asBuiltin(r Replacer) *swap.Executable {
	if e, ok := r.(*Executable); ok {
		return e.swap()
	}
	return nil
}

// innerReplacer is a Replacer as package binaries takes it.
type innerReplacer struct{ Replacer }

func (r innerReplacer) Prepare(ctx context.Context, v archive.Verified) (swap.Prepared, error) {
	p, err := r.Replacer.Prepare(ctx, v)
	return swap.Prepared(p), err
}

func (r innerReplacer) PrepareBack(ctx context.Context) (swap.Prepared, error) {
	p, err := r.Replacer.PrepareBack(ctx)
	return swap.Prepared(p), err
}
