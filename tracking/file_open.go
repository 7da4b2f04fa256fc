package tracking

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/leaderlast/leaderlast/internal/durable"
)

// NewFile opens the [Store] in the file at path. The directory must exist, and the first Swap creates the file. A
// symbolic link is resolved once, by NewFile.
//
// The File locks path + ".lock" until [File.Close], or until the process exits or calls exec. That empty file is never
// removed.
//
// The error wraps [ErrLocked] if the file is in use, [ErrFormat] if its format is too new, [ErrDamaged] if it is
// corrupt, and [errors.ErrUnsupported] if the operating system has no file locks. In all these cases the file is left
// unchanged.
func NewFile(path string) (*File, error) {
	linked := durable.IsSymlink(path)
	path, err := resolve(path)
	if err != nil {
		return nil, fmt.Errorf("tracking: open %s: %w", path, err)
	}
	if linked {
		// Check the target first: a malicious link must not cause a lock file next to an arbitrary file.
		if _, err := readDocument(path); err != nil {
			return nil, fmt.Errorf("tracking: open %s: %w", path, err)
		}
	}

	lock, doc, err := open(path)
	if err != nil {
		return nil, fmt.Errorf("tracking: open %s: %w", path, err)
	}
	return &File{
		path:    path,
		lock:    lock,
		write:   durable.WriteFile,
		writing: make(chan struct{}, 1),
		doc:     doc,
		changed: make(chan struct{}),
	}, nil
}

// open locks and reads the file at path.
func open(path string) (lock *os.File, doc document, err error) {
	lock, err = lockFile(path + ".lock")
	if err != nil {
		if errors.Is(err, ErrLocked) {
			err = fmt.Errorf("%w; stop the other process first, or give this one its own path", err)
		}
		return nil, doc, err
	}

	doc, err = readDocument(path)
	if err == nil {
		err = durable.SweepTemps(path)
	}
	if err != nil {
		return nil, doc, errors.Join(err, lock.Close())
	}
	return lock, doc, nil
}

// resolve returns path as an absolute path without symbolic links. The file need not exist, but its directory must.
func resolve(path string) (string, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return path, err
	}

	resolved, err := filepath.EvalSymlinks(abs)
	if err == nil {
		return resolved, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return abs, err
	}

	// The file does not exist. If Lstat finds something nevertheless, that is a dangling symbolic link.
	if _, err := os.Lstat(abs); err == nil {
		return abs, errors.New("a symbolic link to a file that does not exist; " +
			"remove it, or create the file's directory and name the file itself")
	}

	// Resolve only the directory.
	dir, err := filepath.EvalSymlinks(filepath.Dir(abs))
	if err != nil {
		return abs, err
	}
	return filepath.Join(dir, filepath.Base(abs)), nil
}

// Path returns the absolute path of the file, with symbolic links resolved.
func (f *File) Path() string { return f.path }

// Close waits for a write in progress, and releases the lock on the file. Until [File.Reopen], later calls and any
// blocked Wait return an error that wraps [fs.ErrClosed].
func (f *File) Close() error {
	f.writing <- struct{}{}
	defer func() { <-f.writing }()
	f.mu.Lock()
	defer f.mu.Unlock()
	if errors.Is(f.broken, fs.ErrClosed) {
		return nil
	}
	f.broken = fs.ErrClosed
	f.wake()
	if err := f.lock.Close(); err != nil {
		return fmt.Errorf("tracking: close %s: %w", f.path, err)
	}
	return nil
}

// Reopen opens the File again after [File.Close]. It is for a server that released the file for a new process, which
// then failed to take over. Reopen reads any changes made in the meantime, and revisions continue from there.
//
// It returns the same errors as [NewFile], and the File then stays closed. It does nothing if the File is open.
func (f *File) Reopen() error {
	f.writing <- struct{}{} // takes the lock that excludes writers
	defer func() { <-f.writing }()

	f.mu.Lock()
	broken := f.broken // why the File cannot be used
	f.mu.Unlock()
	if broken == nil {
		return nil // the File is open
	}
	if !errors.Is(broken, fs.ErrClosed) { // Reopen undoes only Close, and does not repair a disk error
		return fmt.Errorf("tracking: open %s again: %w", f.path, broken)
	}

	lock, doc, err := open(f.path)
	if err != nil {
		return fmt.Errorf("tracking: open %s again: %w", f.path, err)
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.lock = lock
	f.doc = doc
	f.broken = nil
	f.wake()
	return nil
}
