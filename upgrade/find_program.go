package upgrade

import (
	"context"
	"io/fs"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A Program identifies the executable file (the binary) from which the running process was started. [Boot] provides it
// as [Started.Program]. Obtain it early, because the operating system reports a different name once the file is
// replaced.
type Program struct {
	Path string      // absolute path of the binary, with symbolic links resolved
	Info fs.FileInfo // identity of the running file, for use with os.SameFile

	sum func(context.Context) (archive.Digest, error)
}

// ProgramAt returns a [Program] for the binary at path. It is for tests, and for servers that upgrade a file other than
// their own executable.
func ProgramAt(path string) (Program, error) {
	p, err := binfile.At(path)
	return programOf(p), err
}

// programOf converts the internal description of a binary to the public type.
func programOf(p binfile.Program) Program { return Program{Path: p.Path, Info: p.Info, sum: p.Sum} }

// inner converts p to the type that the internal packages use.
func (p Program) inner() binfile.Program {
	return binfile.Program{Path: p.Path, Info: p.Info, Sum: p.sum}
}

// Digest returns the digest of the running binary. The file is read only once.
func (p Program) Digest(ctx context.Context) (archive.Digest, error) { return p.inner().Digest(ctx) }

// Dir returns the directory that contains the binary.
func (p Program) Dir() string { return p.inner().Dir() }

// Base returns the file name of the binary, without its directory.
func (p Program) Base() string { return p.inner().Base() }

// NextPath returns the path to which a new binary is written before it replaces this one.
func (p Program) NextPath() string { return p.inner().NextPath() }

// PreviousPath returns the path at which a replaced binary is kept for a rollback.
func (p Program) PreviousPath() string { return p.inner().PreviousPath() }
