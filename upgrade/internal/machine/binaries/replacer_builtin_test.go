package binaries_test

import (
	"testing"

	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// An application that configures the built-in Replacer explicitly still gets its checks and automatic rollback.
func TestBuiltInByName(t *testing.T) {
	m := NewMachine(t)
	m.Edit = func(c *Config) { c.Replacer = &Executable{Program: c.Started.Program} }
	p := m.Boot()
	report, err := p.Check(t.Context(), api.CheckOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range report.Checks {
		if c.ID == "dir-space" && c.Result == api.NotRun {
			t.Errorf("not asked: %s", c.Seen)
		}
	}
	if p.Binaries.ForGuard() != nil {
		t.Error("taken for one of the host's own")
	}
}
