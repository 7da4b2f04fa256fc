package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// An Executable is the default [Replacer]. It replaces the server's binary, and optionally companion files in the same
// directory, by atomic renames. Only the Program field is required.
//
// It keeps these files in the directory of the binary NAME:
//
//	.NAME.upgrade        the new binary, until Commit
//	.NAME.upgrade.list   the list of prepared files, so that a later process can continue
//	.NAME.previous       the most recently replaced binary
//	.NAME.previous.next  the file that becomes .NAME.previous at Commit
//
// Each companion has the same files under its own name, except for the list. Every copy is first written to
// .NAME.upgrade, so a sudo rule for setting file capabilities needs to cover only that path.
//
// The installed binary is never written to or renamed away. Windows cannot replace a running binary with a single
// rename, so there all methods return an error that wraps [errors.ErrUnsupported].
type Executable struct {
	// Program is the binary to replace.
	Program Program
	// Names are other names that the binary may have in an archive, besides its file name.
	Names []string
	// Platform selects the files to take from an archive. The default is the platform of this build.
	Platform archive.Platform
	// Companions are the base names of files in the binary's directory that are replaced with it, where present.
	Companions []string
	// Copier copies Linux file capabilities to the new binary. The default is [capabilities.File].
	Copier capabilities.Copier
}

var _ Replacer = (*Executable)(nil)

// ErrChanged is wrapped by the errors of an [Executable] if the installed binary or a prepared file has been modified
// since Prepare. Find out what changed the file, and then call Discard and Prepare again.
var ErrChanged = swap.ErrChanged

// swap converts e to the internal type that implements its methods.
func (e *Executable) swap() *swap.Executable {
	return &swap.Executable{Program: e.Program.inner(), Names: e.Names, Platform: e.Platform,
		Companions: e.Companions, Copier: e.Copier}
}

// Prepare writes the binary of the release v next to the installed one, without installing it. See [Replacer].
//
// If the kernel refuses to preserve the owner, the new binary belongs to the user of this process; for a setuid or
// setgid binary, Prepare fails instead. If the kernel refuses a hard link, the previous binary is kept as a copy.
// [Prepared.Notes] reports both fallbacks, and any companions that were omitted.
func (e *Executable) Prepare(ctx context.Context, v archive.Verified) (Prepared, error) {
	p, err := e.swap().Prepare(ctx, v)
	return Prepared(p), err
}

// PrepareBack prepares a rollback, so that the next Commit installs the previous binary. See [Replacer]. It makes a
// hard link to that binary, or a copy if the kernel refuses the link. Companions are rolled back only if their previous
// files were kept.
func (e *Executable) PrepareBack(ctx context.Context) (Prepared, error) {
	p, err := e.swap().PrepareBack(ctx)
	return Prepared(p), err
}

// Commit installs the prepared files by renaming them into place. See [Replacer]. If any file has changed since
// Prepare, Commit installs nothing.
func (e *Executable) Commit(ctx context.Context) error { return e.swap().Commit(ctx) }

// Discard removes the prepared files. See [Replacer]. If a Commit was interrupted between two files, Discard also
// restores the files that were already replaced.
func (e *Executable) Discard(ctx context.Context) error { return e.swap().Discard(ctx) }

// Restore reinstalls the previous binary immediately, and discards any prepared files. See [Replacer]. Companions that
// were replaced with the binary are restored first. If the disk is too full for a hard link, the restored file is no
// longer also kept as the previous one.
func (e *Executable) Restore(ctx context.Context) error { return e.swap().Restore(ctx) }

// Forget deletes the previous binary and companions, so that no rollback is possible. See [Replacer]. It deletes the
// server's binary first, because no companion is restored without it.
func (e *Executable) Forget(ctx context.Context) error { return e.swap().Forget(ctx) }

// Sweep deletes unneeded files that an interrupted call has left behind. It keeps prepared files, including those of a
// Commit that can still be completed. Do not call it while another method is running, in any process.
func (e *Executable) Sweep(ctx context.Context) error { return e.swap().Sweep(ctx) }

// Previous returns the digest of the previous binary, which [Executable.Restore] would reinstall. It reads the whole
// file. If no previous binary is kept, the error wraps [io/fs.ErrNotExist].
func (e *Executable) Previous(ctx context.Context) (archive.Digest, error) {
	return e.swap().Previous(ctx)
}
