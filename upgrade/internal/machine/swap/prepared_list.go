package swap

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A List records the prepared files. It is stored durably before the first file is created and removed after the last
// one, so a crash never leaves an untracked file.
type List struct {
	Format   int        `json:"format"`
	Complete bool       `json:"complete"` // all files are prepared, so Commit may proceed
	Files    []listFile `json:"files"`    // in the order of Commit: the server last
	Drop     []string   `json:"drop"`     // companions whose previous file would not match the previous binary

	// Back is set in a rollback, where the prepared files are the previous ones. The replaced files become the previous
	// ones only after all renames, because until then the rollback may still be discarded.
	Back bool `json:"back,omitempty"`
}

// A listFile describes one prepared file.
type listFile struct {
	Name   string         `json:"name"` // base name in the binary's directory
	Digest archive.Digest `json:"digest"`
	Size   int64          `json:"size"`
	Keep   bool           `json:"keep"` // the replaced file becomes the previous one
	Next   binfile.Stamp  `json:"next"` // the prepared file
	Old    binfile.Stamp  `json:"old"`  // the file to be replaced

	Mode fs.FileMode `json:"mode,omitempty"` // mode of the prepared file; 0 means that of the replaced file
}

const (
	listFormat = 1
	listLimit  = 1 << 20 // bytes
)

// loadList returns the list of prepared files. It returns nil if the list is missing, corrupt, not a regular file or in
// a newer format; the prepared files then count as orphans. A list found at RetiredPath was being written or discarded,
// so it is good only for cleaning up.
func (s *swap) loadList() (*List, error) {
	l, err := s.readList(binfile.ListPath(s.binary))
	if l != nil || err != nil {
		return l, err
	}

	retired, err := s.readList(binfile.RetiredPath(s.binary))
	if retired != nil {
		retired.Complete = false
	}
	return retired, err
}

// readList reads and validates the list of prepared files at path. It returns nil, nil if the list is missing or
// unusable.
func (s *swap) readList(path string) (*List, error) {
	f, err := s.fs.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		if info, statErr := s.fs.Lstat(path); statErr == nil && !info.Mode.IsRegular() {
			return nil, nil // not created by the library
		}
		return nil, err
	}
	defer f.Close()

	data, err := io.ReadAll(io.LimitReader(f, listLimit))
	if err != nil {
		return nil, err
	}
	return parseList(data, s.binary.Base()), nil
}

// parseList decodes the list of files prepared for the binary with the base name server. It returns nil if the list is
// unusable.
func parseList(data []byte, server string) *List {
	var list List
	if json.Unmarshal(data, &list) != nil || list.Format != listFormat || len(list.Files) == 0 {
		return nil
	}

	// The last file must be the server's binary.
	last := &list.Files[len(list.Files)-1]
	if last.Name == nameAfterJSON(server) { // JSON alters a name that is not valid UTF-8, so restore the real name
		last.Name = server
	}
	if last.Name != server {
		return nil
	}

	// No name may escape the directory.
	for _, name := range list.names() {
		if name != server && !plainName(name) {
			return nil
		}
	}
	return &list
}

// nameAfterJSON returns name as it is read back from JSON, which replaces the bytes that are not UTF-8.
func nameAfterJSON(name string) string {
	return string([]rune(name))
}

// names returns every file name in l, so that the caller can check that none escapes the directory.
func (l *List) names() []string {
	names := slices.Clone(l.Drop)
	for _, f := range l.Files {
		names = append(names, f.Name)
	}
	return names
}

// plainName reports whether name is valid for a file that is replaced with the binary: it has no directory part, and no
// leading dot as the library's own files do.
func plainName(name string) bool {
	return name != "" && name == filepath.Base(name) && !strings.HasPrefix(name, ".")
}

// storeList atomically and durably writes the list of prepared files.
func (s *swap) storeList(l *List) error {
	data, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return err
	}

	path := binfile.ListPath(s.binary)
	temp := binfile.RetiredPath(s.binary) // the list's temporary name, under which it permits no Commit
	if err := s.remove(temp); err != nil {
		return err
	}
	f, err := s.fs.Create(temp)
	if err != nil {
		return err
	}

	err = writeAndClose(f, append(data, '\n'))
	if err == nil {
		err = s.fs.Rename(temp, path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("write the list of prepared files: %w", err), s.remove(temp))
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// writeAndClose writes data to f and syncs it. It closes f in any case, and returns the first error.
func writeAndClose(f durable.File, data []byte) error {
	_, err := f.Write(data)
	if err == nil {
		err = f.Sync()
	}

	closeErr := f.Close()
	if err != nil {
		return err
	}
	return closeErr
}

// remove removes the regular files at paths, ignoring missing ones. A directory or link was not created by the library,
// so it stays and causes an error.
func (s *swap) remove(paths ...string) error {
	var errs []error
	for _, path := range paths {
		info, err := s.fs.Lstat(path)
		if err == nil && !info.Mode.IsRegular() {
			err = binfile.NotRegularError(path, info.Mode)
		}
		if err == nil {
			err = s.fs.Remove(path)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// lstat returns the metadata of path and whether it exists. A missing file is not an error.
func (s *swap) lstat(path string) (durable.Info, bool, error) {
	info, err := s.fs.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return durable.Info{}, false, nil
	}
	return info, err == nil, err
}
