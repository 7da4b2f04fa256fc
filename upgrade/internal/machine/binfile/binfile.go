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

// siblingPath returns the path of the hidden file ".NAME.suffix" next to the binary p. Such names depend only on the
// binary's path, because Boot runs before any configuration is read, and a sudoers rule must be able to name the file.
func siblingPath(p Program, suffix string) string {
	return filepath.Join(p.Dir(), "."+p.Base()+"."+suffix)
}

// NextPath returns the path at which the new binary is prepared, and PreviousPath the path at which the replaced binary
// is kept.
func (p Program) NextPath() string     { return siblingPath(p, "upgrade") }
func (p Program) PreviousPath() string { return siblingPath(p, "previous") }

// JournalPath returns the path of the journal, which holds this machine's upgrade state.
func JournalPath(p Program) string { return statePath(p, "upgrade.json") }

// SparePath returns the path of the file that reserves space for the journal on a full disk.
func SparePath(p Program) string { return statePath(p, "upgrade.json.spare") }

// ProbePath returns the path from which a new binary is started to query its version.
func ProbePath(p Program) string { return statePath(p, "probe") }

// OutputPath returns the path of the file that locates a new binary's log output; see package crashlog.
func OutputPath(p Program) string { return statePath(p, "output") }

// StartLockPath returns the path of the lock file with which the put-back command delays starts of the server.
func StartLockPath(p Program) string { return statePath(p, "upgrade.lock") }

// OldPath returns the path prefix of the status files written by old processes that keep running after a hand-over.
func OldPath(p Program) string { return statePath(p, "old.") }

// DataPath returns the path prefix of the file that records where the application's data is. It is also the directory
// for data copies that cannot be stored with the data.
func DataPath(p Program) string { return statePath(p, "data") }

// Original maps the path of a previous, kept, prepared or probed binary, such as ".NAME.previous", to the path of the
// installed binary. It returns any other path unchanged.
func Original(path string) string {
	dir, name := filepath.Split(path)
	hidden, isHidden := strings.CutPrefix(name, ".")
	if !isHidden {
		return path
	}

	for _, suffix := range []string{".previous", ".previous.next", ".upgrade", ".probe"} {
		if original, found := strings.CutSuffix(hidden, suffix); found && original != "" {
			return filepath.Join(dir, original)
		}
	}

	// A kept binary is named ".NAME.kept.VERSION@DIGEST".
	original, version, isKept := strings.Cut(hidden, "."+keptPrefix)
	if isKept && original != "" && strings.Contains(version, "@") {
		return filepath.Join(dir, original)
	}
	return path
}

// StateDir returns the optional directory for the journal and other files that the server writes itself. An operator
// creates it if a privileged helper installs binaries and the server cannot write to their directory.
func StateDir(p Program) string { return siblingPath(p, "upgrade.d") }

// DefaultJournalPath returns the path that the journal has when [StateDir] does not exist.
func DefaultJournalPath(p Program) string { return siblingPath(p, "upgrade.json") }

// statePath returns the path of a file that the server, rather than the Replacer, writes. The file is in [StateDir] if
// that directory exists, and otherwise next to the binary.
func statePath(p Program, suffix string) string {
	if p.Path != "" {
		dir := StateDir(p)
		if info, err := os.Lstat(dir); err == nil && info.IsDir() {
			return filepath.Join(dir, suffix)
		}
	}
	return siblingPath(p, suffix)
}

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

// KeptPath returns the temporary second name of the installed binary, which Commit renames to PreviousPath. Until then
// the older previous binary stays untouched, in case of a Discard.
func KeptPath(p Program) string { return siblingPath(p, "previous.next") }

// ListPath returns the path of the list of files that are prepared for installation.
func ListPath(p Program) string { return siblingPath(p, "upgrade.list") }

// RetiredPath returns the temporary path of the list of files prepared for installation. The list is there while it is
// being written or its files are being removed, so that incomplete files are never installed after a crash.
func RetiredPath(p Program) string { return siblingPath(p, "upgrade.list.new") }

// DamagePath returns the path of the file that marks the server's replica as damaged; see package integrity.
func DamagePath(p Program) string { return statePath(p, "damaged") }

// ApplyingPath returns the path of the file that shows whether the last voter is in Apply; see journal.Escape.
func ApplyingPath(p Program) string { return statePath(p, "applying") }

// ClearDamage removes the file that marks the server's replica as damaged, after a repair. It reports whether the file
// existed.
func ClearDamage(p Program) (found bool, err error) {
	if err = os.Remove(DamagePath(p)); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return true, err
}

// Place returns a fingerprint that distinguishes installations with the same host name, so that a fleet member can
// detect a journal copied from another one. It covers the machine ID, the location of p and the configured member ID,
// and is hashed because systemd asks to keep the machine ID private.
func Place(p Program, member string) string {
	machine, _ := os.ReadFile("/etc/machine-id")
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", machine, JournalPath(p), member))
	return fmt.Sprintf("%x", sum[:8])
}
