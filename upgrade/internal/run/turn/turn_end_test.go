package turn_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A fleetLog is what the members of a fleet have logged.
type fleetLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *fleetLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// ends returns the log lines about a shutdown during a turn.
func (l *fleetLog) ends() (lines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range strings.Lines(l.text.String()) {
		if strings.Contains(line, "asked to stop during its turn") {
			lines = append(lines, line)
		}
	}
	return lines
}

func (l *fleetLog) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// A member that is stopped during its turn logs that, since the operator is referred to its log. The turn's own restart
// is not logged that way.
func TestShutdownInTurnIsLogged(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	soaks := func(r tracking.Run) bool {
		return r.Waiting != nil && r.Waiting.Reason == "Soaking" && r.Waiting.Member == "m2"
	}
	for name, when := range map[string]func(tracking.Run) bool{
		"only restarts": nil, "claimed": InState("m2", tracking.Claimed), "prepared": InState("m2", tracking.Prepared), "on trial": soaks,
	} {
		InBubble(t, name, func(t *testing.T) {
			log := &fleetLog{}
			want := 0
			f := NewClusterWith(t, func(c *Config) { c.Logger = log.logger() }, "m1", "m2", "m3")
			if when != nil {
				want = 1
				f.Once(when, func() { f.At("m2").Kill(ErrKilled) })
			}
			f.Start("m1", StartOptions{})
			if r := f.Ends(); r.Status != tracking.Finished {
				t.Fatalf("%s: %s", r.Status, r.FinalState)
			}
			got := log.ends()
			if len(got) != want {
				t.Fatalf("%d lines, want %d: %q", len(got), want, got)
			}
			for _, line := range got {
				if !strings.Contains(line, "goes_on=\"once this server is started again, until ") ||
					!strings.Contains(line, "run="+f.Machines["m1"].Run().ID) {
					t.Errorf("it does not say which run, or how that goes on: %s", line)
				}
			}
		})
	}
}

// A server that is asked to stop while it restarts into the new binary exits and logs that. This is no failure, and the
// next start continues.
func TestAskedToStopDuringRestart(t *testing.T) {
	for _, at := range []string{"stop", "commit"} {
		InBubble(t, at, func(t *testing.T) {
			m := NewMachine(t)
			log := &fleetLog{}
			var p *Proc
			end := sync.OnceFunc(func() { p.Kill(ErrKilled) })
			m.Edit = func(c *Config) {
				c.Logger = log.logger()
				by := &copyHook{}
				c.Capabilities = by
				c.Stop = func(context.Context) error {
					if at == "commit" { // that copies them as well
						by.act = end
					} else {
						end()
					}
					return nil
				}
			}
			p = m.Boot()
			Stage(t, p, "1.1.0")
			if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
				t.Fatal(err)
			}
			<-p.Ended
			if p.Err != nil || m.Execs > 0 || len(log.ends()) != 1 {
				t.Errorf("ended with %v, after %d restarts, and said %q", p.Err, m.Execs, log.ends())
			}
			if r := m.RunToEnd(); r.Status != tracking.Finished || m.Installed() != "1.1.0" {
				t.Errorf("%s lies at the path; %s %s", m.Installed(), r.Status, r.FinalState)
			}
		})
	}
}
