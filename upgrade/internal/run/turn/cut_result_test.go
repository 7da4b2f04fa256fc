package turn_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

func endlessStop(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func failingStop(context.Context) error { return errors.New("two jobs are left") }

func wantCut(t *testing.T, where string, c *tracking.CutWork, total int, text string) {
	t.Helper()
	if c == nil || c.Total != total || !strings.Contains(situation.CutText(c), text) {
		t.Errorf("%s: %+v, want %d lines with %q", where, c, total, text)
	}
}

func TestCutWorkIsInTheResult(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	// on edits the members that run the version.
	on := func(version string, edit func(*Config)) func(*Config) {
		return func(c *Config) {
			if c.Started.Identity.Version == version {
				edit(c)
			}
		}
	}
	for name, c := range map[string]struct {
		edit     func(*Config)
		rollback bool
		total    int
		text     string
	}{
		"Stop is late": {on("1.0.0", func(c *Config) { c.Stop, c.StopTimeout = endlessStop, 20*time.Second }),
			false, 3, "m2: the stop did not finish within StopTimeout (20s)"},
		"Stop fails": {on("1.0.0", func(c *Config) { c.Stop = failingStop }), false, 3, "two jobs are left"},
		"connections": {on("1.1.0", func(c *Config) {
			c.Restart.Last = func() restart.Report { return restart.Report{Cut: 1, Hijacked: 2, Retired: 9} }
		}), false, 3, "closed 3 connections"},
		"requested rollback": {on("1.1.0", func(c *Config) { c.Stop = endlessStop }), true, 3, "RestartLease limits it"},
		"automatic rollback": {on("1.1.0", func(c *Config) { c.Stop, c.Ready = failingStop, failingStop }),
			false, 1, "m2: the stop failed"},
	} {
		InBubble(t, name, func(t *testing.T) {
			var ended atomic.Pointer[Ending]
			f := NewClusterWith(t, func(config *Config) {
				config.ConfirmTimeout = time.Minute
				config.Ended = func(_ context.Context, e Ending) error { ended.Store(&e); return nil }
				c.edit(config)
			}, "m1", "m2", "m3")
			if f.Install("1.1.0"); c.rollback {
				f.RollsBack("m1", RollbackOptions{})
			}
			f.Restart() // nothing is reported twice
			s, err := f.At("m3").Status(f.Ctx)
			f.Must(err)
			history, err := f.At("m3").History(f.Ctx)
			f.Must(err)
			wantCut(t, "hook", ended.Load().Cut, c.total, c.text)
			if name == "connections" { // this Last reports them at every start
				return
			}
			wantCut(t, "status", s.Run.Cut, c.total, c.text)
			wantCut(t, "history", history[0].Cut, c.total, c.text)
			if found := fmt.Sprint(situation.Of(&s, s.ObservedAt).Findings); !strings.Contains(found, c.text) {
				t.Errorf("findings: %s", found)
			}
		})
	}
}

func TestIdleConnectionsAreNoCutWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewClusterWith(t, func(c *Config) {
			c.Stop = func(context.Context) error { return nil }
			c.Restart.Last = func() restart.Report { return restart.Report{Retired: 9} }
		}, "m1")
		if r := f.Install("1.1.0"); r.Cut != nil {
			t.Errorf("%+v", r.Cut)
		}
	})
}

func TestCutWorkAfterTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1")
		first := f.Install("1.1.0")
		cut := func(lines int) {
			for range lines {
				found, err := (*Private[*record.Record](f.At("m1").Orchestrator)).EditRun(f.Ctx, first.ID,
					func(r *tracking.Run) bool {
						r.Add(time.Now(), "m1", decide.LineCut, "closed a session")
						return true
					})
				if f.Must(err); !found {
					t.Fatal("not found")
				}
			}
			synctest.Wait()
		}
		stored := func() *tracking.CutWork {
			h, err := tracking.DecodeHistory(f.BackUp()[tracking.KeyHistory])
			f.Must(err)
			return h.Runs[0].Cut
		}
		cut(60) // more than the transcript keeps
		wantCut(t, "after the run", stored(), 60, "And 52 more")
		if next := f.Install("1.2.0"); next.CutWork() != nil {
			t.Errorf("the next run has %+v", next.Cut)
		}
		cut(1)
		wantCut(t, "after the next run", stored(), 61, "closed a session")
	})
}

func TestCatchUpNotifiesOfCutWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		notices := make(chan string, 10)
		f := NewServers(t, func(id string, c *Config) {
			if id == "c" {
				c.Stop = failingStop
				c.Notify = func(_ context.Context, n Notice) error { notices <- n.Type + " " + n.Text; return nil }
			}
		}, "a", "b")
		f.Upgrade("a", "1.1.0")
		f.Add("c", "1.0.0")
		f.Rest(time.Minute)
		if len(notices) != 1 || !strings.HasPrefix(<-notices, "member.cut c: the stop failed") || f.Run().Cut != nil {
			t.Errorf("%d more notices, %+v", len(notices), f.Run().Cut)
		}
	})
}

// Stop outlasts the defaults of RestartLease, of ConfirmTimeout, and of the time after which a member counts as hung.
func TestLongStop(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	slow := func(c *Config) {
		c.StopTimeout = 10 * time.Minute
		c.ConfirmTimeout = time.Minute
		c.Stop = func(context.Context) error { time.Sleep(5 * time.Minute); return nil }
	}
	watch := func(t *testing.T, p *Proc) {
		time.Sleep(4 * time.Second)
		for range 20 {
			s, err := p.Status(t.Context())
			sit := situation.Of(&s, s.ObservedAt)
			if w := s.Waiting; err != nil || w == nil || w.Reason != reasons.Stopping ||
				w.Until.Sub(w.Since) != 10*time.Minute || sit.Severity != situation.Info ||
				strings.Contains(fmt.Sprint(sit.Next), "put-back") {
				t.Fatalf("%v, %+v\n%+v", err, w, sit)
			}
			time.Sleep(14 * time.Second)
		}
	}
	for _, ids := range []string{"m1", "m1 m2 m3"} {
		InBubble(t, ids, func(t *testing.T) {
			f := NewClusterWith(t, slow, strings.Fields(ids)...)
			f.Start("m1", StartOptions{})
			if time.Sleep(time.Second); ids != "m1" {
				f.Sim.SetHealthy("m2", false) // it has drained the port on which it is asked
			}
			watch(t, f.At("m1"))
			if r := f.Ends(); r.Status != tracking.Finished || r.Cut != nil {
				t.Fatal(f.Machines["m1"].Transcript())
			}
		})
	}
	InBubble(t, "fleet", func(t *testing.T) {
		f := NewServers(t, func(_ string, c *Config) { slow(c) }, "a", "b")
		f.Begin("a", "1.1.0")
		f.Until(InState("b", tracking.Restarting))
		watch(t, f.At("a"))
		f.Ends(tracking.Finished)
		f.Have("a 1.1.0, b 1.1.0")
	})
	InBubble(t, "a shorter lease is logged", func(t *testing.T) {
		var log strings.Builder
		m := NewMachine(t)
		m.Edit = func(c *Config) {
			slow(c)
			c.RestartLease, c.Logger = time.Minute, slog.New(slog.NewTextHandler(&log, nil))
		}
		if m.Boot().End(); !strings.Contains(log.String(), "StopTimeout exceeds RestartLease") {
			t.Error(log.String())
		}
	})
}
