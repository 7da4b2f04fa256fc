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
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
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

// wantCut checks that the aborted work got, as reported in the place where, has total lines and mentions text.
func wantCut(t *testing.T, where string, got *tracking.CutWork, total int, text string) {
	t.Helper()
	if got == nil || got.Total != total || !strings.Contains(situation.CutText(got), text) {
		t.Errorf("%s: got %+v, want %d lines with %q", where, got, total, text)
	}
}

// Work that a restart has aborted is reported once: to the Ended hook, in the status, and in the history.
func TestCutWorkIsInTheResult(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	tests := []struct {
		name     string
		version  string // the version that edit applies to
		edit     func(*Config)
		rollback bool // an operator rolls back after the upgrade

		wantTotal int
		wantText  string
		hookOnly  bool // the work is reported again at every start, so only the hook has the run's own count
	}{
		{
			name:    "Stop is late",
			version: "1.0.0",
			edit: func(c *Config) {
				c.Stop = endlessStop
				c.StopTimeout = 20 * time.Second
			},
			wantTotal: 3,
			wantText:  "m2: the stop did not finish within StopTimeout (20s)",
		},
		{
			name:      "Stop fails",
			version:   "1.0.0",
			edit:      func(c *Config) { c.Stop = failingStop },
			wantTotal: 3,
			wantText:  "two jobs are left",
		},
		{
			name:    "connections",
			version: "1.1.0",
			edit: func(c *Config) {
				c.Restart.Last = func() restart.Report { return restart.Report{Cut: 1, Hijacked: 2, Retired: 9} }
			},
			wantTotal: 3,
			wantText:  "closed 3 connections",
			hookOnly:  true,
		},
		{
			name:      "requested rollback",
			version:   "1.1.0",
			edit:      func(c *Config) { c.Stop = endlessStop },
			rollback:  true,
			wantTotal: 3,
			wantText:  "RestartLease limits it",
		},
		{
			name:    "automatic rollback",
			version: "1.1.0",
			edit: func(c *Config) {
				c.Stop = failingStop
				c.Ready = failingStop
			},
			wantTotal: 1,
			wantText:  "m2: the stop failed",
		},
	}
	for _, tt := range tests {
		InBubble(t, tt.name, func(t *testing.T) {
			var ended atomic.Pointer[Ending]
			cluster := NewClusterWith(t, func(c *Config) {
				c.ConfirmTimeout = time.Minute
				c.Ended = func(_ context.Context, e Ending) error {
					ended.Store(&e)
					return nil
				}
				if c.Started.Identity.Version == tt.version {
					tt.edit(c)
				}
			}, "m1", "m2", "m3")

			cluster.Install("1.1.0")
			if tt.rollback {
				cluster.RollsBack("m1", api.RollbackOptions{})
			}
			cluster.Restart() // nothing is reported twice

			status, err := cluster.At("m3").Status(cluster.Ctx)
			must(t, err)
			history, err := cluster.At("m3").History(cluster.Ctx)
			must(t, err)
			wantCut(t, "hook", ended.Load().Cut, tt.wantTotal, tt.wantText)
			wantEqual(t, "jobs were cut", ended.Load().Cut.Jobs, tt.name != "connections")
			if tt.hookOnly {
				return
			}
			wantCut(t, "status", status.Run.Cut, tt.wantTotal, tt.wantText)
			wantCut(t, "history", history[0].Cut, tt.wantTotal, tt.wantText)
			findings := situation.Of(&status, status.ObservedAt).Findings
			wantContains(t, "findings", fmt.Sprint(findings), tt.wantText)
		})
	}
}

// Closing idle connections aborts no work.
func TestIdleConnectionsAreNoCutWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := NewClusterWith(t, func(c *Config) {
			c.Stop = func(context.Context) error { return nil }
			c.Restart.Last = func() restart.Report { return restart.Report{Retired: 9} }
		}, "m1")

		run := cluster.Install("1.1.0")

		if run.Cut != nil {
			t.Errorf("aborted work: got %+v, want none", run.Cut)
		}
	})
}

// Work that is aborted after its run has ended is added to that run's entry in the history.
func TestCutWorkAfterTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := NewCluster(t, "m1")
		first := cluster.Install("1.1.0")
		addCutLine := func(run *runstate.Run) bool {
			run.Add(time.Now(), "m1", decide.LineCut, "closed a session")
			return true
		}
		cutInFirstRun := func(lines int) {
			shared := *Private[*record.Record](cluster.At("m1").Orchestrator)
			for range lines {
				found, err := shared.EditRun(cluster.Ctx, first.ID, addCutLine)
				must(t, err)
				if !found {
					t.Fatalf("the record does not have the run %s", first.ID)
				}
			}
			synctest.Wait()
		}
		cutInHistory := func() *tracking.CutWork {
			history, err := runstate.DecodeHistory(cluster.BackUp()[runstate.KeyHistory])
			must(t, err)
			return history.Runs[0].Cut
		}

		cutInFirstRun(60) // more than the transcript keeps
		wantCut(t, "after the run", cutInHistory(), 60, "And 52 more")

		next := cluster.Install("1.2.0")
		if next.CutWork() != nil {
			t.Errorf("aborted work of the next run: got %+v, want none", next.Cut)
		}

		cutInFirstRun(1)
		wantCut(t, "after the next run", cutInHistory(), 61, "closed a session")
	})
}

// A member that catches up has no run in the record, so it reports aborted work to the Notify hook.
func TestCatchUpNotifiesOfCutWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		notices := make(chan string, 10)
		fleet := NewServers(t, func(id string, c *Config) {
			if id != "c" {
				return
			}
			c.Stop = failingStop
			c.Notify = func(_ context.Context, n Notice) error {
				notices <- n.Type + " " + n.Text
				return nil
			}
		}, "a", "b")
		fleet.Upgrade("a", "1.1.0")

		fleet.Add("c", "1.0.0")
		fleet.Rest(time.Minute)

		if len(notices) != 1 {
			t.Fatalf("got %d notices, want 1", len(notices))
		}
		const want = "member.cut c: the stop failed"
		if got := <-notices; !strings.HasPrefix(got, want) {
			t.Errorf("notice: got %q, want the prefix %q", got, want)
		}
		if cut := fleet.Run().Cut; cut != nil {
			t.Errorf("aborted work of the fleet's run: got %+v, want none", cut)
		}
	})
}

// wantStopping checks for almost five minutes that proc reports a harmless wait for a Stop hook that has ten minutes.
func wantStopping(t *testing.T, proc *Proc) {
	t.Helper()
	time.Sleep(4 * time.Second)
	for range 20 {
		status, err := proc.Status(t.Context())
		must(t, err)

		waiting := status.Waiting
		if waiting == nil || waiting.Reason != reasons.Stopping {
			t.Fatalf("the run waits for %+v, want %s", waiting, reasons.Stopping)
		}
		if limit := waiting.Until.Sub(waiting.Since); limit != 10*time.Minute {
			t.Fatalf("the wait is limited to %v, want 10m", limit)
		}

		advice := situation.Of(&status, status.ObservedAt)
		if advice.Severity != situation.Info || strings.Contains(fmt.Sprint(advice.Next), "put-back") {
			t.Fatalf("situation: got %+v, want information that does not suggest put-back", advice)
		}
		time.Sleep(14 * time.Second)
	}
}

// Stop outlasts the defaults of RestartLease, of ConfirmTimeout, and of the time after which a member counts as hung.
func TestLongStop(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	slowStop := func(c *Config) {
		c.StopTimeout = 10 * time.Minute
		c.ConfirmTimeout = time.Minute
		c.Stop = func(context.Context) error {
			time.Sleep(5 * time.Minute)
			return nil
		}
	}

	wantFinishedWithoutCut := func(t *testing.T, run runstate.Run) {
		t.Helper()
		wantFinished(t, run)
		if run.Cut != nil {
			t.Errorf("aborted work: got %+v, want none", run.Cut)
		}
	}

	InBubble(t, "m1", func(t *testing.T) {
		cluster := NewClusterWith(t, slowStop, "m1")

		cluster.Start("m1", StartOptions{})
		time.Sleep(time.Second)

		wantStopping(t, cluster.At("m1"))
		wantFinishedWithoutCut(t, cluster.Ends())
	})

	InBubble(t, "m1 m2 m3", func(t *testing.T) {
		cluster := NewClusterWith(t, slowStop, "m1", "m2", "m3")

		cluster.Start("m1", StartOptions{})
		time.Sleep(time.Second)
		cluster.Sim.SetHealthy("m2", false) // it has drained the port on which it is asked

		wantStopping(t, cluster.At("m1"))
		wantFinishedWithoutCut(t, cluster.Ends())
	})

	InBubble(t, "fleet", func(t *testing.T) {
		fleet := NewServers(t, func(_ string, c *Config) { slowStop(c) }, "a", "b")

		fleet.Begin("a", "1.1.0")
		fleet.Until(InState("b", tracking.Restarting))

		wantStopping(t, fleet.At("a"))
		fleet.Ends(tracking.Finished)
		fleet.Have("a 1.1.0, b 1.1.0")
	})

	InBubble(t, "a shorter lease is logged", func(t *testing.T) {
		var log strings.Builder
		machine := NewMachine(t)
		machine.Edit = func(c *Config) {
			slowStop(c)
			c.RestartLease = time.Minute
			c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		}

		machine.Boot().End()

		wantContains(t, "log", log.String(), "StopTimeout exceeds RestartLease")
	})
}
