package binfile

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/sched"
)

// A Program is the binary of the running process, as it was when the process started. Call [Find] early: once the file
// has been replaced, the operating system reports a different path.
type Program struct {
	Path string      // absolute, symbolic links resolved
	Info fs.FileInfo // describes the running file; compare with os.SameFile

	// Sum computes the digest for [Program.Digest].
	Sum func(context.Context) (archive.Digest, error)

	file *os.File // the open binary, which Sum reads
}

// Find returns the binary of the running process. It fails if the file was removed or the operating system cannot
// report its path.
func Find() (Program, error) {
	path, err := os.Executable()
	if err != nil {
		return Program{}, fmt.Errorf("upgrade: find the running binary: %w", err)
	}
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return Program{}, fmt.Errorf("upgrade: find the running binary: %w", err)
	}
	return At(path)
}

// At opens the binary at path. Unlike [Find], it does not assume that this process runs that binary.
func At(path string) (Program, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return Program{}, fmt.Errorf("upgrade: find the running binary: %w", err)
	}
	f, err := os.Open(path)
	if err != nil {
		return Program{}, fmt.Errorf("upgrade: find the running binary: %w", err)
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return Program{}, fmt.Errorf("upgrade: find the running binary: %w", err)
	}
	// The descriptor keeps referring to this binary even after another file replaces it.
	s := &lazyDigest{file: f, size: info.Size(), busy: make(chan struct{}, 1)}
	return Program{Path: path, Info: info, Sum: s.get, file: f}, nil
}

// Close closes the file, after which its digest can no longer be computed. The running binary stays open for the life
// of the process; callers that only inspect a path close the result of [At].
func (p Program) Close() {
	if p.file != nil {
		p.file.Close()
	}
}

// WithDigest returns a copy of p whose Digest method returns d without reading the file.
func (p Program) WithDigest(d archive.Digest) Program {
	p.Sum = func(context.Context) (archive.Digest, error) { return d, nil }
	return p
}

// Digest returns the digest of the binary. It reads the file once and caches the result.
func (p Program) Digest(ctx context.Context) (archive.Digest, error) {
	if p.Sum == nil {
		return "", fmt.Errorf("upgrade: digest of the running binary: %w", fs.ErrInvalid)
	}
	return p.Sum(ctx)
}

// Info returns the metadata that p had when it was opened, before its digest was computed. It returns the zero Info if
// the binary was not found.
func Info(p Program) durable.Info {
	if p.Info == nil {
		return durable.Info{}
	}
	return durable.InfoOf(p.Info)
}

// Dir returns the directory of the binary, and Base its file name.
func (p Program) Dir() string  { return filepath.Dir(p.Path) }
func (p Program) Base() string { return filepath.Base(p.Path) }

// A lazyDigest computes the digest of an open file on first use.
type lazyDigest struct {
	busy chan struct{} // held while reading; a mutex would stop a test's clock
	file *os.File
	size int64
	d    archive.Digest
}

// get returns the file's digest, reading the file only if no earlier call has succeeded.
func (s *lazyDigest) get(ctx context.Context) (archive.Digest, error) {
	select {
	case s.busy <- struct{}{}:
		defer func() { <-s.busy }()
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
	if s.d != "" {
		return s.d, nil
	}
	h := NewHash()
	if _, err := io.Copy(h, sched.Yielding(io.NewSectionReader(s.file, 0, s.size))); err != nil {
		return "", fmt.Errorf("upgrade: digest of the running binary: %w", err)
	}
	s.d = h.Digest()
	return s.d, nil
}

// Place returns a fingerprint that distinguishes installations with the same host name, so that a fleet member can
// detect a journal copied from another one. It covers the machine ID, the location of p and the configured member ID,
// and is hashed because systemd asks to keep the machine ID private.
func Place(p Program, member string) string {
	machine, _ := os.ReadFile("/etc/machine-id")
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", machine, JournalPath(p), member))
	return fmt.Sprintf("%x", sum[:8])
}
