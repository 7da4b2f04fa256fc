package binfile

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/sched"
)

// A Program is the executable of the running process, as it was when the
// process started. Find it first thing: after a replacement the operating
// system answers with another name.
type Program struct {
	Path string      // absolute, symbolic links resolved
	Info fs.FileInfo // of the file that runs; compare with os.SameFile

	Sum func(context.Context) (archive.Digest, error)

	file *os.File // that Sum reads
}

// Find returns the Program of the running process. The error says why it
// cannot be found: it was removed, or its file system does not tell.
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

// At returns the Program at path, for tests and for servers that are not
// their own executable.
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
	// The open file is the one that runs even after another took its name.
	s := &lazyDigest{file: f, size: info.Size(), busy: make(chan struct{}, 1)}
	return Program{Path: path, Info: info, Sum: s.get, file: f}, nil
}

// Close lets go of the file, of which no digest can be taken then. The program
// that runs is open for as long as its process lives; whoever looks at a path in
// passing closes what At returned.
func (p Program) Close() {
	if p.file != nil {
		p.file.Close()
	}
}

// WithDigest is p where the digest of its bytes is known: nobody reads them for it.
func (p Program) WithDigest(d archive.Digest) Program {
	p.Sum = func(context.Context) (archive.Digest, error) { return d, nil }
	return p
}

// Digest returns the digest of the bytes that run. It reads them once.
func (p Program) Digest(ctx context.Context) (archive.Digest, error) {
	if p.Sum == nil {
		return "", fmt.Errorf("upgrade: digest of the running binary: %w", fs.ErrInvalid)
	}
	return p.Sum(ctx)
}

// Info is what was told of the file that runs, before its digest was taken; zero
// of a Program that was not found.
func Info(p Program) durable.Info {
	if p.Info == nil {
		return durable.Info{}
	}
	return durable.InfoOf(p.Info)
}

// Dir is the directory of the program, and Base its name there.
func (p Program) Dir() string  { return filepath.Dir(p.Path) }
func (p Program) Base() string { return filepath.Base(p.Path) }

// Names of the files that are kept siblingPath the program. They follow from its
// path alone: Boot runs before any configuration, and a sudoers rule has to be
// able to name the file it permits.
func siblingPath(p Program, suffix string) string {
	return filepath.Join(p.Dir(), "."+p.Base()+"."+suffix)
}

// NextPath is where the new program is prepared, PreviousPath where the one it
// displaced is kept.
func (p Program) NextPath() string     { return siblingPath(p, "upgrade") }
func (p Program) PreviousPath() string { return siblingPath(p, "previous") }
func JournalPath(p Program) string     { return statePath(p, "upgrade.json") }
func SparePath(p Program) string       { return statePath(p, "upgrade.json.spare") }
func ProbePath(p Program) string       { return statePath(p, "probe") }
func OutputPath(p Program) string      { return statePath(p, "output") }
func StartLockPath(p Program) string   { return statePath(p, "upgrade.lock") }

// OldPath begins the names of the files in which the old processes of hand-overs describe themselves.
func OldPath(p Program) string { return statePath(p, "old.") }

// DataPath begins the names of what tells of the data of p, and of their copies if those cannot lie
// with them.
func DataPath(p Program) string { return statePath(p, "data") }

// Original returns the path of the program beside which a copy at path is kept, or path if
// that is not the name of such a copy.
func Original(path string) string {
	dir, name := filepath.Split(path)
	if hidden, is := strings.CutPrefix(name, "."); is {
		for _, suffix := range []string{".previous", ".previous.next", ".upgrade", ".probe"} {
			if name, is := strings.CutSuffix(hidden, suffix); is && name != "" {
				return filepath.Join(dir, name)
			}
		}
		if name, version, is := strings.Cut(hidden, "."+keptPrefix); is && name != "" && strings.Contains(version, "@") {
			return filepath.Join(dir, name)
		}
	}
	return path
}

// NotesDir is where a server keeps what it writes itself, if somebody has made that
// directory: one whose programs are put in place by a helper with more rights need not be
// able to write where they lie.
func NotesDir(p Program) string { return siblingPath(p, "upgrade.d") }

// FirstJournalPath is where the journal lies without that directory.
func FirstJournalPath(p Program) string { return siblingPath(p, "upgrade.json") }

// statePath is the path of a file of ours that no Replacer touches.
func statePath(p Program, suffix string) string {
	if dir := NotesDir(p); p.Path != "" {
		if info, err := os.Lstat(dir); err == nil && info.IsDir() {
			return filepath.Join(dir, suffix)
		}
	}
	return siblingPath(p, suffix)
}

type lazyDigest struct {
	busy chan struct{} // held while reading; a mutex would stop a test's clock
	file *os.File
	size int64
	d    archive.Digest
}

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

// KeptPath is where the program that Commit will displace waits to become the
// previous one: until then Discard must find the older one untouched.
func KeptPath(p Program) string { return siblingPath(p, "previous.next") }
func ListPath(p Program) string { return siblingPath(p, "upgrade.list") }

// RetiredPath has a list that is being written, or whose files are being
// removed: one that permits nothing.
func RetiredPath(p Program) string { return siblingPath(p, "upgrade.list.new") }

// DamagePath is the file that marks the replica of the server p as damaged: see package integrity.
func DamagePath(p Program) string { return statePath(p, "damaged") }

// ClearDamage removes that file, and reports whether there was one.
func ClearDamage(p Program) (found bool, err error) {
	if err = os.Remove(DamagePath(p)); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return true, err
}

// Place tells apart installations with one host name, by the machine ID, the directory of p and the member ID that the
// application has configured. It is a digest because systemd asks to keep the machine ID private.
func Place(p Program, member string) string {
	machine, _ := os.ReadFile("/etc/machine-id")
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", machine, JournalPath(p), member))
	return fmt.Sprintf("%x", sum[:8])
}
