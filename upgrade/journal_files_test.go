package upgrade_test

import (
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/internal/durable"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// After a restart, the journal identifies both binaries by their file metadata, so no start has to read them.
func TestJournalKnowsTheFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		s, err := m.Start()
		if err != nil {
			t.Fatal(err)
		}
		GuardOf(s).Trial.End()
		j := GuardOf(s).Journal.Now()
		for path, want := range map[string]binfile.Stamp{m.Path: j.NewFile, s.Program.PreviousPath(): j.OldFile} {
			if info, err := (durable.OS{}).Lstat(path); err != nil || !want.File(info) {
				t.Errorf("%s is %+v, the journal has %+v: %v", path, info, want, err)
			}
		}
	})
}
