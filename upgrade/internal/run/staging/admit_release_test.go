package staging_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// Once a machine has accepted a signed release, it permanently refuses unsigned ones, even if the configuration allows
// them.
func TestUnsignedRefusedAfterSigned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key, err := archive.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		m := NewMachine(t)
		m.Edit = func(c *Config) { c.Keys = []archive.PublicKey{key.Public()} }
		p := m.Boot()
		Stage(t, p, "1.1.0") // not signed
		if err := p.Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		plain, signed := Packed(t, "1.1.0"), &bytes.Buffer{}
		if err := archive.Sign(signed, bytes.NewReader(plain), int64(len(plain)), key, ""); err != nil {
			t.Fatal(err)
		}
		if _, err := p.Stage(t.Context(), signed, api.StageOptions{Size: -1}); err != nil {
			t.Fatal(err)
		}
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		if r := m.RunToEnd(); r.Status != tracking.Finished {
			t.Fatalf("%s: %s", r.Status, r.FinalState)
		}
		q := m.Boot()
		defer q.End()
		if err := q.Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		_, err = q.Stage(t.Context(), bytes.NewReader(Packed(t, "1.2.0")), api.StageOptions{Size: -1})
		WantRefusal(t, err, Untrusted, archive.Unsigned)
		if s, err := q.Status(t.Context()); err != nil || s.Unsigned {
			t.Errorf("the status says that unsigned archives are allowed: %v, %v", s.Unsigned, err)
		}
	})
}

// Staging executes nothing. Only Start runs the new binary.
func TestStagingExecutesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		mark := filepath.Join(t.TempDir(), "executed")
		binary := strings.Replace(Script("1.1.0"), "\n", "\n: > '"+mark+"'\n", 1)
		p := m.Boot()
		defer p.End()
		if _, err := p.Stage(t.Context(), bytes.NewReader(PackedAs(t, "1.1.0", binary)),
			api.StageOptions{Size: -1}); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(mark); err == nil {
			t.Error("it was executed")
		}
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(mark); err != nil {
			t.Errorf("a Start has not executed it, and this test shows nothing: %v", err)
		}
	})
}
