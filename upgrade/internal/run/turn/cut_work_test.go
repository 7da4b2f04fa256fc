package turn_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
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
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A deadlock blocks its callers from when it is set until the end of the test, whatever their context.
type deadlock struct {
	atomic.Bool
	t *testing.T
}

func (d *deadlock) hook(context.Context) error {
	if d.Load() {
		<-d.t.Context().Done()
	}
	return nil
}

func (d *deadlock) drain(ctx context.Context) (func(), error) { return nil, d.hook(ctx) }

// A flaw breaks the hooks of a binary, for example by making them wait for a deadlock.
type flaw func(*Config, *deadlock)

// inject gives the binary of c the flaw, if its version is 1.1.0.
func (d *deadlock) inject(c *Config, flaw flaw) {
	if c.Started.Identity.Version == "1.1.0" {
		flaw(c, d)
	}
}

// deadlocked returns a cluster that has accepted 1.1.0, whose flaw now shows.
func deadlocked(t *testing.T, flaw flaw, ids ...string) *Cluster {
	lock := &deadlock{t: t}
	cluster := NewClusterWith(t, func(c *Config) { lock.inject(c, flaw) }, ids...)
	cluster.Install("1.1.0")
	cluster.Rest()
	lock.Store(true)
	return cluster
}

// rollBackFor asks for a rollback, and returns the run after d.
func rollBackFor(cluster *Cluster, d time.Duration) runstate.Run {
	cluster.T.Helper()
	_, err := cluster.At("m1").Rollback(cluster.Ctx, api.RollbackOptions{})
	cluster.Must(err)
	time.Sleep(d)
	return cluster.Machines["m1"].Run()
}

// hungLogger is a Logger whose Info waits for a deadlock.
type hungLogger struct {
	Logger
	lock *deadlock
}

func (l hungLogger) Info(string, ...any) { _ = l.lock.hook(context.Background()) }

func allHooksHang(c *Config, lock *deadlock) {
	c.Drain = lock.drain
	c.Stop = lock.hook
	c.Ready = lock.hook
	c.Startable = lock.hook
	c.Logger = hungLogger{c.Logger, lock}
	c.Ended = func(ctx context.Context, _ Ending) error { return lock.hook(ctx) }
	c.Notify = func(ctx context.Context, _ Notice) error { return lock.hook(ctx) }
}

// A requested rollback finishes although the hooks of the running binary hang or fail.
func TestRollbackDespiteHooks(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	tests := []struct {
		name        string
		flaw        flaw
		clusterInCI bool   // otherwise only the proof tier repeats the case with three members
		wantCut     string // a line of the transcript, if any
	}{
		{
			name:        "all hang",
			flaw:        allHooksHang,
			clusterInCI: true,
			wantCut:     "Drain failed: no answer within 30s",
		},
		{
			name: "Drain fails",
			flaw: func(c *Config, _ *deadlock) {
				c.Drain = func(context.Context) (func(), error) { return nil, errors.New("busy") }
			},
			wantCut: "Drain failed: busy",
		},
		{
			name: "undo hangs",
			flaw: func(c *Config, lock *deadlock) {
				c.Drain = func(ctx context.Context) (func(), error) {
					undo := func() { _ = lock.hook(ctx) }
					return undo, nil
				}
			},
		},
		{
			name: "Restart does nothing",
			flaw: func(c *Config, _ *deadlock) {
				c.Restart.Restart = func(context.Context, string) error { return nil }
			},
		},
	}
	for _, tt := range tests {
		memberships := []string{"m1"}
		if tt.clusterInCI || tiertest.Runs(t, tiertest.Proof) {
			memberships = append(memberships, "m1 m2 m3")
		}

		for _, members := range memberships {
			InBubble(t, tt.name+"/"+members, func(t *testing.T) {
				cluster := deadlocked(t, tt.flaw, strings.Fields(members)...)

				run := rollBackFor(cluster, 8*time.Minute)

				wantFinished(t, run)
				if tt.wantCut != "" {
					cluster.TranscriptHas("member.cut", tt.wantCut)
				}
			})
		}
	}
}

// An automatic rollback in the bake time is not held up by hung hooks. The first alarm is sent while the rollback is
// refused, and its Notify never returns.
func TestBakeRollbackDespiteHooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lock := &deadlock{t: t}
		readableAt := time.Now().Add(8 * time.Minute)
		cluster := NewClusterWith(t, func(c *Config) {
			lock.inject(c, allHooksHang)
			c.BakeTime = time.Hour
			c.Readable = func(context.Context, string) error {
				if time.Now().Before(readableAt) {
					return errors.New("not yet")
				}
				return nil
			}
		}, "m1")
		cluster.Install("1.1.0")

		lock.Store(true)
		time.Sleep(20 * time.Minute)

		wantVersions(t, cluster, "m1 1.0.0")
	})
}

// A member that has missed the rollback of its fleet catches up although its hooks hang.
func TestCatchUpRollbackDespiteHooks(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		lock := &deadlock{t: t}
		fleet := NewServers(t, func(_ string, c *Config) { lock.inject(c, allHooksHang) }, "a", "b", "c")
		fleet.Upgrade("a", "1.1.0")
		fleet.Terminate("c")
		lock.Store(true)
		_, err := fleet.At("a").Rollback(fleet.Ctx, api.RollbackOptions{})
		must(t, err)
		fleet.Ends(tracking.Finished)

		fleet.Start("c")
		fleet.Rest(5 * time.Minute)

		fleet.Have("a 1.0.0, b 1.0.0, c 1.0.0")
	})
}

// The connections that a local rollback has closed appear in the transcript.
func TestLocalRollbackReportsCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lock := &deadlock{t: t}
		lock.Store(true)
		cluster := NewClusterWith(t, func(c *Config) {
			lock.inject(c, allHooksHang)
			c.ConfirmTimeout = time.Minute
			c.Restart.Last = func() restart.Report { return restart.Report{Cut: 2} }
		}, "m1")

		cluster.Install("1.1.0")

		cluster.TranscriptHas("member.cut", "closed 2 connections")
	})
}

// hungReplacer is a Replacer whose PrepareBack waits for a deadlock.
type hungReplacer struct {
	Replacer
	lock *deadlock
}

func (r hungReplacer) PrepareBack(ctx context.Context) (Prepared, error) {
	return Prepared{}, r.lock.hook(ctx)
}

// A rollback cannot do without the checks of the data or the Replacer. If they hang, it is refused or fails.
func TestRollbackRefusedByTimeout(t *testing.T) {
	wantRollbackFails := func(t *testing.T, cluster *Cluster, why string) {
		t.Helper()
		run := rollBackFor(cluster, 5*time.Minute)
		wantEqual(t, "status of the rollback", run.Status, tracking.Failed)
		wantContains(t, "final state", run.FinalState, why)
		wantVersions(t, cluster, "m1 1.1.0")
	}

	InBubble(t, "Readable", func(t *testing.T) {
		cluster := deadlocked(t, func(c *Config, lock *deadlock) {
			c.Readable = func(ctx context.Context, _ string) error { return lock.hook(ctx) }
		}, "m1")

		wantRollbackRefused(t, cluster, api.RollbackOptions{},
			Refusal{Reason: reasons.DataNotReadable, Member: "m1", Remedy: "restart that server"})
	})

	InBubble(t, "Format", func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "data")
		must(t, os.WriteFile(path, nil, 0o600))
		cluster := deadlocked(t, func(c *Config, lock *deadlock) {
			files := datafiles.New(datafiles.Config{
				Path:    path,
				Version: "1.1.0",
				Logger:  c.Logger,
				Format:  func(string) (string, error) { return "1", lock.hook(t.Context()) },
			}, "")
			if err := c.Started.PrepareData(files); err != nil {
				t.Error(err)
			}
		}, "m1")

		wantRollbackFails(t, cluster, "check the format of the data")
	})

	InBubble(t, "Replacer", func(t *testing.T) {
		cluster := deadlocked(t, func(c *Config, lock *deadlock) {
			c.Replacer = hungReplacer{&Executable{Program: c.Started.Program}, lock}
		}, "m1")

		wantRollbackFails(t, cluster, "Replacer hangs")
	})
}

// A member whose control loop hangs says so, and refuses a rollback.
func TestStalledEngineRefusesRollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := deadlocked(t, func(c *Config, lock *deadlock) { c.Drain = lock.drain }, "m1")
		stalled := func() bool {
			status, err := cluster.At("m1").Status(cluster.Ctx)
			must(t, err)
			return status.Waiting != nil && status.Waiting.Reason == reasons.NotRunning
		}

		time.Sleep(time.Hour)
		if stalled() {
			t.Fatal("an idle loop counts as stalled")
		}

		// An upgrade still waits for its Drain, so the loop hangs.
		startUpgrade(t, cluster.At("m1"), "1.2.0")
		time.Sleep(3 * time.Minute)
		if stalled() {
			t.Fatal("the loop counts as stalled after 3m, want only after 3m30s")
		}
		time.Sleep(time.Minute)
		if !stalled() {
			t.Fatal("the loop does not count as stalled after 4m, want it to after 3m30s")
		}

		wantRollbackRefused(t, cluster, api.RollbackOptions{Now: true},
			Refusal{Reason: reasons.NotRunning, Member: "m1", Remedy: "put-back"})

		// Another member gets the same answer.
		report, err := cluster.At("m1").Check(cluster.Ctx, api.CheckOptions{Here: true, Rollback: "1.0.0"})
		must(t, err)
		wantEqual(t, "reason of the rollback check", report.Rollback.Reason, reasons.NotRunning)
	})
}
