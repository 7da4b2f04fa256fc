package journal

import (
	"cmp"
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
	j.Trouble = cmp.Or(j.Trouble, ManualInstall) // older library versions do not set it
	return j
}

// Precount durably writes, to a temporary file, the journal that Count will store at the first start of the new binary.
// Count then needs only a rename, which shortens the wait for clients. A failure is ignored, since it merely makes
// Count slower.
func (s *Store) Precount() {
	s.mu.Lock()
	defer s.mu.Unlock()
	path := precountedPath(s.binary)
	temp := path + "0" // used until the content is synced
	data, err := s.j.counted().encode()
	if err != nil || s.j.Broken != nil || s.sealed {
		return
	}
	if binfile.RemoveOwn(temp) != nil {
		return
	}
	f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return
	}
	_, err = f.Write(data)
	err = errors.Join(err, f.Sync(), f.Close())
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
	j := s.j.counted()
	path := binfile.JournalPath(s.binary)
	defer durable.FreeLater(path)()
	precounted := !s.sealed && !s.renamed && s.j.Broken == nil && isPrecounted(s.binary, j)
	if precounted {
		precounted = os.Rename(precountedPath(s.binary), path) == nil
	}
	if !precounted {
		return s.write(func(n *Journal) { *n = j })
	}
	if err := durable.SyncDir(filepath.Dir(path)); err != nil {
		return fmt.Errorf("upgrade: journal: %w", err)
	}
	s.j = j
	return nil
}

// precountedPath returns the path of the journal written in advance by Precount. It is named like an unfinished write,
// so that every library version cleans it up.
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
	var stored Journal
	data, err := os.ReadFile(precountedPath(p))
	return err == nil && json.Unmarshal(data, &stored) == nil && reflect.DeepEqual(stored, j)
}
