package guard

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A binary that is stopped long after its start without reaching Boot is rolled back at the next start. One that is
// merely slow continues.
func TestStopBeforeBoot(t *testing.T) {
	for name, c := range map[string]struct {
		took  time.Duration
		lives time.Duration
		boots bool // the process eventually reaches Boot
		back  bool
	}{
		"early":               {time.Second, 29 * time.Second, false, false},
		"late":                {time.Second, 31 * time.Second, false, true},
		"early for one":       {time.Minute, 179 * time.Second, false, false},
		"late, and boots":     {time.Second, 31 * time.Second, true, false},
		"nothing is measured": {0, time.Hour, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := hosttest.FastDir(t)
				path := filepath.Join(dir, "kvd")
				for name, content := range map[string]string{"kvd": "new", ".kvd.previous": "old"} {
					if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o755); err != nil {
						t.Fatal(err)
					}
				}
				p, err := binfile.At(path)
				if err != nil {
					t.Fatal(err)
				}
				defer p.Close()
				err = journal.Journal{
					Phase: journal.PhaseRunning, Run: "R", OldVersion: "1", NewVersion: "2",
					Old: archive.DigestOf([]byte("old")), New: archive.DigestOf([]byte("new")),
					Guard: &journal.Guard{Limit: 3, Lasts: time.Minute, Confirm: time.Hour, MinHealthy: time.Second, Took: c.took},
				}.Save(p)
				if err != nil {
					t.Fatal(err)
				}
				var w bootWait
				w.begin(p)
				time.Sleep(c.lives)
				synctest.Wait()
				if c.boots {
					w.end(p)
				}
				w.over = true // the process has exited

				ended := errors.New("ended")
				s := NewStarted(Identity{Version: "2"})
				s.Process.Start = func(string) error { return ended }
				err = s.BootAs(p)
				defer s.Trial.End()
				if back := errors.Is(err, ended) && strings.Contains(err.Error(), "2 had not become ready when it was stopped, more than 30s after its start (1 took 1s)"); back != c.back {
					t.Errorf("put back: %v; %v", back, err)
				}
			})
		})
	}
}
