package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// An Executable is the built-in Replacer. It replaces the program of the local server and
// the files beside it that belong to it. Only Program is required.
//
// All its files are in the directory of the program:
//
//	.NAME.upgrade        the new program, until Commit
//	.NAME.upgrade.list   what is prepared, so that a later process can go on
//	.NAME.previous       the program that was replaced last
//	.NAME.previous.next  what becomes .NAME.previous at Commit
//
// Companions have such files too, except the list, under their own names. Every copy is
// made at .NAME.upgrade. So a rule of sudo that lets capabilities be given to this one
// path is enough.
//
// The file of the program is never written to, and never renamed away. Windows cannot
// replace a running program by one rename: there all calls return an error that wraps
// errors.ErrUnsupported.
type Executable struct {
	Program    Program             // that is replaced
	Names      []string            // that it may have in an archive besides the name of its file
	Platform   archive.Platform    // whose files are taken from an archive; that of this build if zero
	Companions []string            // base names of files beside the program, replaced with it where present
	Copier     capabilities.Copier // capabilities.File{} if nil
}

var _ Replacer = (*Executable)(nil)

// ErrChanged is wrapped by the error if a file is not as Prepare left it: somebody else
// has replaced the program, or changed what was prepared. Find out who, then call Discard
// and Prepare again.
var ErrChanged = swap.ErrChanged

func (e *Executable) swap() *swap.Executable {
	return &swap.Executable{Program: e.Program.inner(), Names: e.Names, Platform: e.Platform,
		Companions: e.Companions, Copier: e.Copier}
}

// Prepare implements Replacer. If the kernel refuses to keep the owner, the new program
// belongs to the user of this process. If it refuses a hard link, the previous program is
// kept as a copy. Notes say so, and also name companions that were left out. A setuid or
// setgid program whose owner cannot be kept is refused.
func (e *Executable) Prepare(ctx context.Context, v archive.Verified) (Prepared, error) {
	p, err := e.swap().Prepare(ctx, v)
	return Prepared(p), err
}

// PrepareBack implements Replacer. It gives the previous file a second name, or copies it
// where the kernel refuses that. Companions are put back only if their previous files are
// kept; the others stay.
func (e *Executable) PrepareBack(ctx context.Context) (Prepared, error) {
	p, err := e.swap().PrepareBack(ctx)
	return Prepared(p), err
}

// Commit implements Replacer. It first compares all files with what Prepare left. If one
// has changed, nothing is put in place.
func (e *Executable) Commit(ctx context.Context) error { return e.swap().Commit(ctx) }

// Discard implements Replacer. If a Commit has stopped between two files, it puts back
// those that were already in place.
func (e *Executable) Discard(ctx context.Context) error { return e.swap().Discard(ctx) }

// Restore implements Replacer. It discards what is prepared. Companions that were
// replaced together with the program are put back before it. If the disk has no room for
// a second name, the file that is put back is not kept as well.
func (e *Executable) Restore(ctx context.Context) error { return e.swap().Restore(ctx) }

// Forget implements Replacer. It removes the previous file of the server first: without
// that file no companion is put back either.
func (e *Executable) Forget(ctx context.Context) error { return e.swap().Forget(ctx) }

// Sweep removes files that an interrupted call has left and nobody needs any more. It
// keeps what is prepared, and a Commit that can be completed. Call it when no other call
// is running, in this process or another.
func (e *Executable) Sweep(ctx context.Context) error { return e.swap().Sweep(ctx) }

// Previous returns the digest of the program that Restore would put back. If none is
// kept, the error wraps fs.ErrNotExist. It reads the whole file.
func (e *Executable) Previous(ctx context.Context) (archive.Digest, error) {
	return e.swap().Previous(ctx)
}
