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
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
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

// in returns the edit that gives version 1.1.0 the flaw.
func (d *deadlock) in(flaw func(*Config, *deadlock)) func(*Config) {
	return func(c *Config) {
		if c.Started.Identity.Version == "1.1.0" {
			flaw(c, d)
		}
	}
}

// deadlocked returns a cluster that has accepted 1.1.0, whose flaw now shows.
func deadlocked(t *testing.T, flaw func(*Config, *deadlock), ids ...string) *Cluster {
	d := &deadlock{t: t}
	f := NewClusterWith(t, d.in(flaw), ids...)
	f.Install("1.1.0")
	f.Rest()
	d.Store(true)
	return f
}

// rollBackFor asks for a rollback, and returns the run after d.
func rollBackFor(f *Cluster, d time.Duration) tracking.Run {
	f.T.Helper()
	_, err := f.At("m1").Rollback(f.Ctx, RollbackOptions{})
	f.Must(err)
	time.Sleep(d)
	return f.Machines["m1"].Run()
}

type hungLogger struct {
	Logger
	d *deadlock
}

func (l hungLogger) Info(string, ...any) { _ = l.d.hook(context.Background()) }

func allHooksHang(c *Config, d *deadlock) {
	c.Drain = d.drain
	c.Stop = d.hook
	c.Ready = d.hook
	c.Startable = d.hook
	c.Logger = hungLogger{c.Logger, d}
	c.Ended = func(ctx context.Context, _ Ending) error { return d.hook(ctx) }
	c.Notify = func(ctx context.Context, _ Notice) error { return d.hook(ctx) }
}

func TestRollbackDespiteHooks(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct {
		flaw func(*Config, *deadlock)
		line string
	}{
		"all hang": {allHooksHang, "Drain failed: no answer within 30s"},
		"Drain fails": {func(c *Config, _ *deadlock) {
			c.Drain = func(context.Context) (func(), error) { return nil, errors.New("busy") }
		}, "Drain failed: busy"},
		"undo hangs": {flaw: func(c *Config, d *deadlock) {
			c.Drain = func(ctx context.Context) (func(), error) { return func() { _ = d.hook(ctx) }, nil }
		}},
		"Restart does nothing": {flaw: func(c *Config, _ *deadlock) {
			c.Restart.Restart = func(context.Context, string) error { return nil }
		}},
	} {
		for _, ids := range []string{"m1", "m1 m2 m3"} {
			if ids != "m1" && name != "all hang" && !tiertest.Runs(t, tiertest.Proof) {
				continue
			}
			InBubble(t, name+"/"+ids, func(t *testing.T) {
				f := deadlocked(t, c.flaw, strings.Fields(ids)...)
				if r := rollBackFor(f, 8*time.Minute); r.Status != tracking.Finished {
					t.Fatalf("%s\n%s", f.Versions(), f.Machines["m1"].Transcript())
				}
				if c.line != "" {
					f.TranscriptHas("member.cut", c.line)
				}
			})
		}
	}
}

// The first alarm is sent while the rollback is refused, and its Notify never returns.
func TestBakeRollbackDespiteHooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &deadlock{t: t}
		readableAt := time.Now().Add(8 * time.Minute)
		f := NewClusterWith(t, func(c *Config) {
			d.in(allHooksHang)(c)
			c.BakeTime, c.Readable = time.Hour, func(context.Context, string) error {
				if time.Now().Before(readableAt) {
					return errors.New("not yet")
				}
				return nil
			}
		}, "m1")
		f.Install("1.1.0")
		d.Store(true)
		if time.Sleep(20 * time.Minute); f.Versions() != "m1 1.0.0" {
			t.Fatal(f.Machines["m1"].Transcript())
		}
	})
}

func TestCatchUpRollbackDespiteHooks(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		d := &deadlock{t: t}
		f := NewServers(t, func(_ string, c *Config) { d.in(allHooksHang)(c) }, "a", "b", "c")
		f.Upgrade("a", "1.1.0")
		f.Terminate("c")
		d.Store(true)
		if _, err := f.At("a").Rollback(f.Ctx, RollbackOptions{}); err != nil {
			t.Fatal(err)
		}
		f.Ends(tracking.Finished)
		f.Start("c")
		f.Rest(5 * time.Minute)
		f.Have("a 1.0.0, b 1.0.0, c 1.0.0")
	})
}

func TestLocalRollbackReportsCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &deadlock{t: t}
		d.Store(true)
		f := NewClusterWith(t, func(c *Config) {
			d.in(allHooksHang)(c)
			c.ConfirmTimeout = time.Minute
			c.Restart.Last = func() restart.Report { return restart.Report{Cut: 2} }
		}, "m1")
		f.Install("1.1.0")
		f.TranscriptHas("member.cut", "closed 2 connections")
	})
}

type hungReplacer struct {
	Replacer
	d *deadlock
}

func (r hungReplacer) PrepareBack(ctx context.Context) (Prepared, error) {
	return Prepared{}, r.d.hook(ctx)
}

func TestRollbackRefusedByTimeout(t *testing.T) {
	InBubble(t, "Readable", func(t *testing.T) {
		f := deadlocked(t, func(c *Config, d *deadlock) {
			c.Readable = func(ctx context.Context, _ string) error { return d.hook(ctx) }
		}, "m1")
		refusesBack(f, RollbackOptions{}, reasons.DataNotReadable, "m1", "restart that server")
	})
	fails := func(f *Cluster, why string) {
		r := rollBackFor(f, 5*time.Minute)
		if r.Status != tracking.Failed || !strings.Contains(r.FinalState, why) || f.Versions() != "m1 1.1.0" {
			f.T.Fatal(f.Machines["m1"].Transcript())
		}
	}
	InBubble(t, "Format", func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "data")
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		fails(deadlocked(t, func(c *Config, d *deadlock) {
			files := datafiles.New(datafiles.Config{Path: path, Version: "1.1.0", Logger: c.Logger,
				Format: func(string) (string, error) { return "1", d.hook(t.Context()) }}, "")
			if err := c.Started.PrepareData(files); err != nil {
				t.Error(err)
			}
		}, "m1"), "check the format of the data")
	})
	InBubble(t, "Replacer", func(t *testing.T) {
		fails(deadlocked(t, func(c *Config, d *deadlock) {
			c.Replacer = hungReplacer{&Executable{Program: c.Started.Program}, d}
		}, "m1"), "Replacer hangs")
	})
}

// An upgrade still waits for its Drain, so this loop hangs.
func TestStalledEngineRefusesRollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := deadlocked(t, func(c *Config, d *deadlock) { c.Drain = d.drain }, "m1")
		stalledAfter := func(d time.Duration) bool {
			time.Sleep(d)
			s, err := f.At("m1").Status(f.Ctx)
			f.Must(err)
			return s.Waiting != nil && s.Waiting.Reason == reasons.NotRunning
		}
		if stalledAfter(time.Hour) {
			t.Fatal("stalled while idle")
		}
		Stage(t, f.At("m1"), "1.2.0")
		_, err := f.At("m1").Start(f.Ctx, StartOptions{})
		f.Must(err)
		if stalledAfter(3*time.Minute) || !stalledAfter(time.Minute) {
			t.Fatal("want it stalled after 3m30s")
		}
		refusesBack(f, RollbackOptions{Now: true}, reasons.NotRunning, "m1", "put-back")
		// Another member gets the same answer.
		report, err := f.At("m1").Check(f.Ctx, CheckOptions{Here: true, Rollback: "1.0.0"})
		if f.Must(err); report.Rollback.Reason != reasons.NotRunning {
			t.Errorf("%+v", report.Rollback)
		}
	})
}
