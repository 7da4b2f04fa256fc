package staging_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A binary whose signing key is no longer trusted remains a rollback target, but the status names that key while it is
// the previous binary.
func TestPreviousBinaryWithRevokedKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stolen, other := newKey(t), newKey(t)
		trusted := []archive.PublicKey{stolen.Public(), other.Public()}
		m := NewMachine(t)
		m.Edit = func(c *Config) { c.Keys, c.AllowUnsigned = trusted, false }
		p := install(t, m, m.Boot(), "1.1.0", 1, stolen)
		p = install(t, m, p, "1.2.0", 2, other)
		wantRevoked := func(want ...string) {
			t.Helper()
			s, err := p.Status(t.Context())
			if err != nil || !slices.Equal(s.Members[0].Revoked, want) {
				t.Errorf("keeps %v, signed by %q that are not trusted, want %q, %v", s.Members[0].Previous, s.Members[0].Revoked, want, err)
			}
			if r, err := p.PeerReport(t.Context()); err != nil || !slices.Equal(r.Revoked, want) {
				t.Errorf("tells others %q, want %q, %v", r.Revoked, want, err)
			}
		}
		wantRevoked()
		p.End()
		trusted = trusted[1:]
		p = m.Boot()
		wantRevoked(stolen.ID())
		if _, err := p.Rollback(t.Context(), api.RollbackOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		p = m.Boot()
		if r, err := p.EndOfRun(); err != nil || r.Status != tracking.Finished || m.Installed() != "1.1.0" {
			t.Fatalf("%s, %s is installed: %v", r.FinalState, m.Installed(), err)
		}
		wantRevoked() // the other key has signed the previous binary now
		p = install(t, m, p, "1.3.0", 3, other)
		wantRevoked(stolen.ID())
		p.End()
	})
}
