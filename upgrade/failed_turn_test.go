package upgrade_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A failed turn ends the run once, even if the release has been deleted by then.
func TestFailedTurnEndsWithoutTheRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		var p *Proc
		m.Seen = func(r runstate.Run) {
			if own := r.Turn("m1"); own != nil && own.State == tracking.TurnFailed {
				p.Kill(ErrKilled) // before the run is ended
			}
		}
		m.Edit = func(c *Config) {
			c.Restart.Restart = func(context.Context, string) error { return errors.New("no such file") }
		}
		p = m.Boot()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		r := m.Run()
		if r.Status != tracking.Working {
			t.Fatalf("the run is %s already", r.Status)
		}
		if err := m.Blobs.Delete(t.Context(), archive.Digest(r.Archive.Digest)); err != nil {
			t.Fatal(err)
		}
		next := m.Boot()
		synctest.Wait()
		next.End()
		if now := m.Run(); now.Status != tracking.Failed || now.Reason != "RestartFailed" || now.Lines > r.Lines+2 {
			t.Errorf("%s %s after %d lines more:\n%s", now.Status, now.Reason, now.Lines-r.Lines, m.Transcript())
		}
	})
}
