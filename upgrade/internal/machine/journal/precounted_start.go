package journal

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// counted returns a copy of j that records one more start of the new binary. Too many short-lived starts cause a
// rollback.
func (j Journal) counted() Journal {
	j.Starts++
	j.NoteInstalled()
	return j
}

// Precount writes in advance the journal that Count will store at the first start of the new binary. Count then needs
// only a rename, which shortens the wait for clients. Precount ignores failures, since they merely make Count slower.
func (s *Store) Precount() {
	s.mu.Lock()
	defer s.mu.Unlock()

	path := precountedPath(s.binary)
	if s.j.Broken != nil || s.sealed {
		return // this process may not write the journal
	}
	data, err := s.j.counted().encode()
	if err != nil {
		return
	}

	// Count trusts the file at path to be durable, so the file gets that name only once its content is synced.
	temp := path + "0"
	if binfile.RemoveOwn(temp) != nil {
		return
	}
	file, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return
	}
	durable.Disown(temp)

	_, err = file.Write(data)
	err = errors.Join(err, file.Sync(), file.Close())
	if err == nil {
		err = os.Rename(temp, path)
	}
	if err != nil {
		_ = os.Remove(temp)
	}
}

// Count durably records a start of the new binary. It syncs the journal's directory, which also makes the rename of a
// binary in that directory durable.
func (s *Store) Count() error {
	s.lockForChange()
	defer s.mu.Unlock()

	next := s.j.counted()
	path := binfile.JournalPath(s.binary)
	freeReplaced := durable.FreeLater(path)
	defer freeReplaced()

	if !s.renamePrecounted(next, path) {
		return s.write(func(j *Journal) { *j = next })
	}

	if err := durable.SyncDir(filepath.Dir(path)); err != nil {
		return fmt.Errorf("upgrade: journal: %w", err)
	}
	s.j = next
	return nil
}

// renamePrecounted renames the file that Precount has written to path, if it equals next, and reports whether it did.
// s.mu must be held.
func (s *Store) renamePrecounted(next Journal, path string) bool {
	if s.sealed || s.j.Broken != nil {
		return false // this process may not write the journal
	}
	if s.renamed {
		return false // the rename of the binary must become durable first
	}
	if !isPrecounted(s.binary, next) {
		return false
	}
	return os.Rename(precountedPath(s.binary), path) == nil
}

// precountedPath returns the path of the journal written in advance by Precount. It is named like an unfinished write,
// so that Sweep removes it.
func precountedPath(p binfile.Program) string {
	dir, name := filepath.Split(binfile.JournalPath(p))
	return filepath.Join(dir, "."+name+".tmp-0")
}

// isPrecounted reports whether the journal that Precount wrote in advance for p equals j. If so, renaming that file is
// enough to store j.
func isPrecounted(p binfile.Program, j Journal) bool {
	info, err := os.Lstat(precountedPath(p))
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	data, err := os.ReadFile(precountedPath(p))
	if err != nil {
		return false
	}

	var stored Journal
	if err := json.Unmarshal(data, &stored); err != nil {
		return false
	}
	return reflect.DeepEqual(stored, j)
}
