package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// A Replacer installs a release as the local server's binary, and keeps the previous binary for a rollback. Most
// servers use the default, [Executable]. Package upgradetest tests custom implementations.
//
// At every instant, even if the machine crashes, the binary's path must hold the complete old or new binary, with the
// mode, owner and capabilities of the old one. The previous binary must be kept at [Program.PreviousPath], where [Boot]
// looks for it.
//
// Calls are never concurrent, but they may be repeated, and may continue the work of an earlier process. In a rollback,
// a call that takes more than a minute counts as failed.
//
// A rollback can also happen before [New] is called. It uses a custom Replacer only if you pass that to [ProbeWith] and
// [BootWith]; otherwise the library moves the previous binary into place itself. The pre-upgrade checks of the files
// next to the binary apply only to Executable.
type Replacer interface {
	// Prepare does all the work of installing v except the final rename. Afterwards the new binary is stored next to
	// the old one, complete, verified and durable, and the old one is kept as the previous binary. Prepare may be
	// repeated, with the same release or another. If it fails, it leaves none of its files behind.
	Prepare(ctx context.Context, v archive.Verified) (Prepared, error)

	// Commit installs the prepared files with one rename each, the server's binary last, and returns when that is
	// durable. If nothing is prepared, the error wraps fs.ErrNotExist. After any other error the outcome is unknown,
	// and either Commit or Discard may follow.
	Commit(ctx context.Context) error

	// Discard removes the files that Prepare created. A previous binary from an earlier upgrade is kept. Discard
	// succeeds if nothing is prepared.
	Discard(ctx context.Context) error

	// Restore durably reinstalls the previous binary. It may be repeated. If no previous binary is kept, the error
	// wraps fs.ErrNotExist.
	Restore(ctx context.Context) error

	// PrepareBack prepares a rollback: it is like Prepare, but uses the unchanged previous binary instead of a release.
	// The binary that Commit then replaces becomes the previous one; until then, the existing previous binary is kept.
	// If there is none, the error wraps fs.ErrNotExist.
	PrepareBack(ctx context.Context) (Prepared, error)

	// Forget deletes the previous binary, so that no rollback is possible. It succeeds if none is kept. While files are
	// prepared, it deletes nothing and returns an error that wraps fs.ErrExist.
	Forget(ctx context.Context) error
}

// restoreWith returns the function with which package guard restores the previous binary through a custom Replacer. It
// returns nil if newReplacer is nil.
func restoreWith(newReplacer func(Program) Replacer) guard.RestoreFunc {
	if newReplacer == nil {
		return nil
	}
	return func(ctx context.Context, p binfile.Program, rollback bool) error {
		return binaries.RestoreBy(ctx, binaries.Bounded(innerReplacer{newReplacer(programOf(p))}), rollback)
	}
}

// Prepared describes a binary that a [Replacer] has written to disk but not yet installed.
type Prepared struct {
	Program archive.Digest // digest of the new binary
	Path    string         // path of the new binary until Commit; the file must be executable
	Notes   []string       // one sentence for each deviation from the usual procedure
}

// asBuiltin returns the internal form of r if it is an *Executable, and nil if it is a custom Replacer.
func asBuiltin(r Replacer) *swap.Executable {
	if e, ok := r.(*Executable); ok {
		return e.swap()
	}
	return nil
}

// innerReplacer adapts a Replacer to the interface of package binaries.
type innerReplacer struct{ Replacer }

func (r innerReplacer) Prepare(ctx context.Context, v archive.Verified) (swap.Prepared, error) {
	p, err := r.Replacer.Prepare(ctx, v)
	return swap.Prepared(p), err
}

func (r innerReplacer) PrepareBack(ctx context.Context) (swap.Prepared, error) {
	p, err := r.Replacer.PrepareBack(ctx)
	return swap.Prepared(p), err
}
