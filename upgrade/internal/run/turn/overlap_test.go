package turn_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// overlapping starts the upgrade of h to 1.1.0 and returns its old process.
func overlapping(t *testing.T, h *HandOverScenario) *Proc {
	t.Helper()
	h.Machine = NewMachine(t)
	h.Edit = func(c *Config) {
		c.Restart.Overlaps = true
		if c.Started.Identity.Version == "1.1.0" {
			c.Restart.Confirm = func() { h.Confirms++ }
			start := GuardOf(c.Started).Process.Start
			GuardOf(c.Started).Process.Start = func(path string) error { h.Left = true; return start(path) }
			if h.Next != nil {
				h.Next(c)
			}
			return
		}
		GuardOf(c.Started).Process.Start = func(path string) error { h.Over = path; return ErrKilled }
		c.Drain = func(context.Context) (func(), error) { h.Hooks++; return func() {}, nil }
		c.Stop = func(context.Context) error { h.Hooks++; return nil }
		c.Restart.Restart = func(ctx context.Context, path string) error {
			if h.After == nil {
				return errors.New("exit status 2")
			}
			q := h.Boot()
			h.After(q)
			q.Dies()
			return errors.Join(errors.New("the successor ended"), h.Fails)
		}
	}
	p := h.Boot()
	Stage(t, p, "1.1.0")
	if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
		t.Fatal(err)
	}
	return p
}

// If the new process fails, the old one keeps serving without a restart, and its binary is restored. The record and the
// journal give the reason.
func TestFailedHandOverResumes(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	unready := func(c *Config) { c.Ready = func(context.Context) error { return errors.New("no licence") } }
	for name, c := range map[string]struct {
		h   HandOverScenario
		why string
	}{
		"does not start": {HandOverScenario{}, "exit status 2"},
		"dies on trial":  {HandOverScenario{After: func(*Proc) { time.Sleep(3 * time.Second) }}, "the successor ended"},
		"is never ready": {HandOverScenario{Next: unready, After: func(q *Proc) { <-q.Ended }}, "no licence, 30m0s after its start"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := c.h
				p := overlapping(t, &h)
				defer p.End()
				r, err := p.EndOfRun()
				if err != nil || r.Status != tracking.Failed || r.Reason != "PutBack" || !strings.Contains(r.FinalState, c.why) {
					t.Fatalf("%v: %s %s %s", err, r.Status, r.Reason, r.FinalState)
				}
				synctest.Wait()
				j := p.Journal()
				if h.Installed() != "1.0.0" || len(j.Failed) != 1 || j.Phase != journal.PhaseNone || h.Execs != 0 {
					t.Errorf("installed %s, journal %+v, %d restarts", h.Installed(), j, h.Execs)
				}
				if s, err := h.Start(); err != nil || s.PutBackFrom != "" {
					t.Errorf("%v: a host that served on is told to restore what %q left", err, s.PutBackFrom)
				}
				if h.Left {
					t.Error("the successor put the old program back while somebody waited to do it")
				}
				if h.Hooks > 0 {
					t.Errorf("%d calls of Drain and Stop of a server that serves on", h.Hooks)
				}
				if left := h.Leftovers(); len(left) > 0 {
					t.Errorf("left over: %v", left)
				}
				if _, err := p.Retry(t.Context(), RetryOptions{}); err == nil || !strings.Contains(err.Error(), "rolled back") {
					t.Errorf("the same program is tried again: %v", err)
				}
			})
		})
	}
}

// Once it is accepted, the new process notifies the old one.
func TestAcceptedHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r tracking.Run
		h := HandOverScenario{After: func(q *Proc) { r, _ = q.EndOfRun(); synctest.Wait() }}
		p := overlapping(t, &h)
		<-p.Ended // the successor died after it, and has to be started again
		if r.Status != tracking.Finished || h.Confirms != 1 {
			t.Errorf("%s, confirmed %d times", r.FinalState, h.Confirms)
		}
		if h.Installed() != "1.1.0" || h.Over != h.Path || p.Err == nil {
			t.Errorf("installed %s, started over %q: %v", h.Installed(), h.Over, p.Err)
		}
	})
}

// If the old process cannot keep serving, it execs the installed binary: the new one if that has made the upgrade
// irreversible, and otherwise the old one, which reports the failure.
func TestFailedHandOverRestarts(t *testing.T) {
	for _, closed := range []bool{true, false} {
		t.Run(fmt.Sprint("no way back ", closed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := HandOverScenario{Fails: restart.ErrNotReacquired, After: func(q *Proc) {
					if closed {
						if err := q.Guard.NoWayBack(t.Context()); err != nil {
							t.Error(err)
						}
					}
				}}
				p := overlapping(t, &h)
				<-p.Ended
				want := map[bool]string{true: "1.1.0", false: "1.0.0"}[closed]
				if h.Installed() != want || h.Over != h.Path || p.Err == nil || h.Hooks != 1 {
					t.Fatalf("installed %s, started over %q, %d hooks: %v", h.Installed(), h.Over, h.Hooks, p.Err)
				}
				s, err := h.Start()
				if err != nil || closed == (s.PutBackFrom != "") || closed == (s.UpgradedFrom == "") {
					t.Errorf("%v: %+v", err, s)
				}
				GuardOf(s).Trial.End()
			})
		})
	}
}
