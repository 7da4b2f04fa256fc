package upgrade

import (
	"context"
	"io/fs"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A Program is the executable file of the running process, as it was when the process
// started. Find it early: after a replacement the operating system gives another name for
// it.
type Program struct {
	Path string      // absolute, symbolic links resolved
	Info fs.FileInfo // of the file that runs; compare with os.SameFile

	sum func(context.Context) (archive.Digest, error)
}

// FindProgram returns the Program of the running process. The error says why it cannot be
// found: the file was removed, or its file system does not tell.
func FindProgram() (Program, error) {
	p, err := binfile.Find()
	return programOf(p), err
}

// ProgramAt returns the Program at path, for tests and for servers that are not
// their own executable.
func ProgramAt(path string) (Program, error) {
	p, err := binfile.At(path)
	return programOf(p), err
}

func programOf(p binfile.Program) Program { return Program{Path: p.Path, Info: p.Info, sum: p.Sum} }
func (p Program) inner() binfile.Program {
	return binfile.Program{Path: p.Path, Info: p.Info, Sum: p.sum}
}

// Digest returns the digest of the bytes that run. It reads them once.
func (p Program) Digest(ctx context.Context) (archive.Digest, error) { return p.inner().Digest(ctx) }

// Dir is the directory of the program, and Base its name there.
func (p Program) Dir() string  { return p.inner().Dir() }
func (p Program) Base() string { return p.inner().Base() }

// NextPath is where the new program is prepared. PreviousPath is where the program is
// kept that it replaces.
func (p Program) NextPath() string     { return p.inner().NextPath() }
func (p Program) PreviousPath() string { return p.inner().PreviousPath() }
