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

// counted is the journal once one more start of New has begun.
func (j Journal) counted() Journal {
	j.Starts++
	j.Placed()
	j.Trouble = cmp.Or(j.Trouble, ByHand) // an earlier version did not say so
	return j
}

// Foresee writes, durably, what Count will write at the first start of New, so that this is
// one rename then: clients wait for that start. Where it cannot be written Count takes
// longer, and that is all.
func (s *Store) Foresee() {
	s.mu.Lock()
	defer s.mu.Unlock()
	path := precountedPath(s.binary)
	temp := path + "0" // until it is on the disk
	data, err := s.j.counted().encode()
	if err != nil || s.j.Broken != nil || s.sealed || binfile.RemoveOwn(temp) != nil {
		return
	}
	f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return
	}
	_, err = f.Write(data)
	if errors.Join(err, f.Sync(), f.Close()) != nil || os.Rename(temp, path) != nil {
		_ = os.Remove(temp)
	}
}

// Count counts a start of New, durably. What was renamed in the directory of the journal
// before is durable then as well: the program, if it lies there.
func (s *Store) Count() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	j, path := s.j.counted(), binfile.JournalPath(s.binary)
	defer durable.FreeLater(path)()
	if s.sealed || s.renamed || s.j.Broken != nil || !isPrecounted(s.binary, j) || os.Rename(precountedPath(s.binary), path) != nil {
		return s.write(func(n *Journal) { *n = j })
	}
	if err := durable.SyncDir(filepath.Dir(path)); err != nil {
		return fmt.Errorf("upgrade: journal: %w", err)
	}
	s.j = j
	return nil
}

// precountedPath has the name of a journal that was not written to its end: every version
// sweeps it.
func precountedPath(p binfile.Program) string {
	dir, name := filepath.Split(binfile.JournalPath(p))
	return filepath.Join(dir, "."+name+".tmp-0")
}

// isPrecounted reports whether j was isPrecounted for p.
func isPrecounted(p binfile.Program, j Journal) bool {
	info, err := os.Lstat(precountedPath(p))
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	var stored Journal
	data, err := os.ReadFile(precountedPath(p))
	return err == nil && json.Unmarshal(data, &stored) == nil && reflect.DeepEqual(stored, j)
}
