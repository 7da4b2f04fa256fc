package binaries_test

import (
	"testing"

	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A host that names the built-in Replacer itself has it all the same: with its
// prerequisites, and with the guard that puts programs back.
func TestBuiltInByName(t *testing.T) {
	m := NewMachine(t)
	m.Edit = func(c *Config) { c.Replacer = &Executable{Program: c.Started.Program} }
	p := m.Boot()
	report, err := p.Check(t.Context(), CheckOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range report.Checks {
		if c.ID == "dir-space" && c.Result == NotRun {
			t.Errorf("not asked: %s", c.Seen)
		}
	}
	if p.Binaries.ForGuard() != nil {
		t.Error("taken for one of the host's own")
	}
}
