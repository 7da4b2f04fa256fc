package rolling_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

const noUpgrade = "KVD_NO_UPGRADE"

// packages is a cluster of three whose binaries something else installs.
type packages struct {
	*Cluster
	run func() runstate.Run
}

// withPackages runs a subtest. It cannot be parallel, because it sets the environment. edit may be nil.
func withPackages(t *testing.T, name string, edit func(*Config), test func(*testing.T, packages)) {
	t.Run(name, func(t *testing.T) {
		t.Setenv(noUpgrade, "1")
		dirs := map[cluster.MemberID]string{"m1": t.TempDir(), "m2": t.TempDir(), "m3": t.TempDir()}
		synctest.Test(t, func(t *testing.T) {
			f, run := three(t, func(c *Config) {
				c.StoreDir, c.ConfirmTimeout = dirs[c.Cluster.Self()], 30*time.Second
				if edit != nil {
					edit(c)
				}
			})
			time.Sleep(time.Minute)
			test(t, packages{f, run})
		})
	})
}

// install puts version on the given members, or on all.
func (f packages) install(version string, members ...string) {
	for id, m := range f.Machines {
		if members == nil || slices.Contains(members, id) {
			m.Put(version)
		}
	}
}

// reboot starts members again with that value of the variable.
func (f packages) reboot(value string, members ...string) {
	f.Must(os.Setenv(noUpgrade, value))
	for _, id := range members {
		f.At(id).Dies()
		time.Sleep(time.Minute)
	}
}

func (f packages) request(opt api.RestartOptions) error {
	opt.Installed = true
	_, err := f.At("m1").Restart(f.Ctx, opt)
	return err
}

func (f packages) restart(opt api.RestartOptions, reason, text string) *tracking.Restart {
	f.T.Helper()
	f.Must(f.request(opt))
	return ends(f.T, f.run, reason, text)
}

// refused checks that the restart does not begin, and that its refusal contains text.
func (f packages) refused(opt api.RestartOptions, reason, text string) *Refusal {
	f.T.Helper()
	no := RefusedFor(f.T, f.request(opt), reason)
	if !strings.Contains(no.Message, text) {
		f.T.Errorf("want %q in %q", text, no.Message)
	}
	return no
}

// wantStatus checks the state, and the commands among the next steps.
func (f packages) wantStatus(state situation.State, commands string) {
	f.T.Helper()
	s, err := f.At("m1").Status(f.Ctx)
	f.Must(err)
	sit := situation.Of(&s, time.Now())
	var words []string
	for _, step := range sit.Next {
		words = append(words, step.Command...)
	}
	if sit.State != state || strings.Join(words, " ") != commands {
		f.T.Errorf("want %s and %q, got %+v", state, commands, sit)
	}
}

func migrates(version string) func(*Config) {
	return func(c *Config) {
		if c.Started.Identity.Version == version {
			if err := c.Started.NoWayBack(context.Background()); err != nil {
				panic(err)
			}
		}
	}
}

func TestInstalled(t *testing.T) {
	tiertest.Slow(t)
	withPackages(t, "the leader goes last, and nobody goes twice", migrates("1.1.0"), func(t *testing.T, f packages) {
		f.install("1.1.0", "m3")
		f.wantStatus(situation.StateOK, "check restart --installed")
		if f.restart(api.RestartOptions{}, "", "restarted 1 of 3 members; 2 already ran"); f.Leader() != "m1" {
			t.Error("a skipped leader has transferred leadership")
		}
		f.wantStatus(situation.StateOK, "")
		f.install("1.1.0")
		f.restart(api.RestartOptions{}, "", "restarted 2 of 3")
		wantOrder(f.Cluster, "m3 m2 m1")
		if files, _ := os.ReadDir(filepath.Dir(f.Machines["m1"].Path)); len(files) != 1 {
			t.Errorf("next to the binary: %v", files)
		}
	})
	for _, migrated := range []string{"none", "1.1.0", "1.2.0"} {
		withPackages(t, "after an upgrade to 1.1.0, with NoWayBack in "+migrated, nil, func(t *testing.T, f packages) {
			f.reboot("", "m1", "m2", "m3")
			f.MustUpgrade("1.1.0")
			migrates(migrated)(&f.At("m1").Config)
			time.Sleep(time.Hour)
			f.reboot("1", "m1", "m2", "m3")
			f.install("1.2.0")
			f.restart(api.RestartOptions{}, "", "3 of 3")
			migrates(migrated)(&f.At("m1").Config)
			begin(t, f.At("m1"), "m3")
			ends(t, f.run, "", "1 of 1")
			f.wantStatus(situation.StateOK, "commit")
			if migrated == "none" {
				return
			}
			_, err := f.At("m1").Rollback(f.Ctx, api.RollbackOptions{})
			RefusedFor(t, err, reasons.DataNotReadable)
			if f.At("m1").Guard.Barrier().Check("1.0.0", "") == nil {
				t.Error("1.0.0 would start")
			}
		})
	}
	var compatible atomic.Bool
	withPackages(t, "a downgrade removes an objection that has ended", func(c *Config) {
		c.Readable = func(context.Context, string) error {
			return map[bool]error{false: errors.New("the schema is 2")}[compatible.Load()]
		}
	}, func(t *testing.T, f packages) {
		f.install("1.1.0")
		f.restart(api.RestartOptions{}, "", "restarted 3 of 3")
		if f.At("m1").Guard.Barrier().Check("1.0.0", "") == nil {
			t.Fatal("the objection was not recorded")
		}
		compatible.Store(true)
		f.install("1.0.0")
		f.restart(api.RestartOptions{AllowDowngrade: true}, "", "restarted 3 of 3")
	})
	disabled := func(c *Config) { c.Disabled, c.AllowUnsigned = errors.New("no key"), false }
	withPackages(t, "only the member's own variable allows it", disabled, func(t *testing.T, f packages) {
		f.reboot("0", "m2")
		f.install("1.1.0")
		RefusedFor(t, f.request(api.RestartOptions{Skip: []string{"restart-method", "next-start"}}), reasons.NotPackaged)
		forged := f.run()
		forged.Restart = &tracking.Restart{ID: "forged", Status: tracking.Working, Installed: true, Pending: []string{"m2"},
			Overrides: []string{"upgrades-enabled"}, Rules: tracking.Rules{MemberTimeout: time.Hour, RestartLease: time.Minute}}
		value, err := forged.Encode()
		f.Must(err)
		_, err = f.Record.Swap(f.Ctx, runstate.KeyRun, "", value)
		f.Must(err)
		ends(t, f.run, reasons.NotPackaged, noUpgrade)
		f.restart(api.RestartOptions{Members: []string{"m3"}}, "", "1 of 1")
		wantOrder(f.Cluster, "m3")
	})
	withPackages(t, "a fleet refuses", nil, func(t *testing.T, _ packages) {
		_, err := NewServers(t, nil, "a", "b").At("a").Restart(t.Context(), api.RestartOptions{Installed: true})
		RefusedFor(t, err, reasons.NotPackaged)
	})
}

func TestVersionsOfPackages(t *testing.T) {
	for _, c := range []struct{ older, running, migrated string }{
		{"1:1.0-1", "1:1.1-1", "1:2.0-1"},
		{"2.0.0~beta", "2.0.0~rc1", "2.0.0~rc2"},
	} {
		withPackages(t, c.migrated, migrates(c.migrated), func(t *testing.T, f packages) {
			f.install(c.running)
			f.restart(api.RestartOptions{}, "", "restarted 3 of 3")
			f.install(c.older)
			RefusedFor(t, f.request(api.RestartOptions{}), reasons.Downgrade)

			f.install(c.migrated)
			f.restart(api.RestartOptions{}, "", "restarted 3 of 3")
			f.install(c.older)
			RefusedFor(t, f.request(api.RestartOptions{AllowDowngrade: true}), reasons.DataNotReadable)
		})
	}
}

func TestBadPackage(t *testing.T) {
	tiertest.Slow(t)
	good := Script("1.1.0")
	for name, c := range map[string]struct{ file, reason, text string }{
		"another product":     {strings.Replace(good, "kvd", "other", 1), reasons.PrerequisiteFailed, `as "other"`},
		"an older library":    {strings.Replace(good, features.Label, "", 1), reasons.EarlierVersion, "older than 0.7.0"},
		"without the library": {"#!/bin/sh\nrm $0\n", reasons.PrerequisiteFailed, "without this library"},
		"crashes":             {strings.Replace(good, "exit 0", "exit 2", 1), reasons.PrerequisiteFailed, "exit status 2"},
		"older":               {Script("0.9.0"), reasons.Downgrade, "older than 1.0.0"},
	} {
		withPackages(t, name, nil, func(t *testing.T, f packages) {
			f.install("1.1.0")
			f.Machines["m2"].ReplaceFile("kvd", c.file)
			f.Machines["m3"].ReplaceFile("kvd", c.file)
			if no := f.refused(api.RestartOptions{}, c.reason, c.text); !strings.HasSuffix(no.Message, "installed on m2 m3") {
				t.Error(no)
			}
			f.Machines["m1"].ReplaceFile("kvd", c.file)
			if no := RefusedFor(t, f.request(api.RestartOptions{}), c.reason); !strings.HasSuffix(no.Message, "m1 m2 m3") {
				t.Error(no)
			}
			wantOrder(f.Cluster, "")
		})
	}
	for _, drain := range []time.Duration{0, 5 * time.Second} {
		slow := func(c *Config) {
			c.Drain = func(context.Context) (func(), error) { time.Sleep(drain); return nil, nil }
		}
		withPackages(t, fmt.Sprint("replaced after a drain of ", drain), slow, func(t *testing.T, f packages) {
			f.install("1.1.0")
			f.Once(inState("m2", tracking.Prepared), func() { f.install("1.20.0", "m2") })
			f.restart(api.RestartOptions{}, reasons.WrongDigest, "changed since it was probed")
			f.wantStatus(situation.StateFailed, "unstage")
			wantOrder(f.Cluster, "")
		})
	}
	withPackages(t, "a missing file is named", nil, func(t *testing.T, f packages) {
		f.Must(os.Remove(f.Machines["m2"].Path))
		err := f.request(api.RestartOptions{})
		if err == nil || !strings.Contains(err.Error(), f.Machines["m2"].Path+" is missing") {
			t.Errorf("got %v, want a refusal that says that the file is missing", err)
		}
	})
	withPackages(t, "a repetition does not pass a member that keeps crashing", nil, func(t *testing.T, f packages) {
		f.install("1.1.0")
		for i := range 20 {
			f.At("m3").Dies()
			if time.Sleep(5 * time.Second); i == 0 {
				f.Must(f.request(api.RestartOptions{}))
			}
		}
		if r := f.run().Restart; r.Reason != reasons.ServerNotReady {
			t.Errorf("%+v", r)
		}
		wantOrder(f.Cluster, "")
	})
	unready := func(c *Config) { UnreadyAs(c, "1.1.0", "a bug") }
	withPackages(t, "nor one that is unready and leads", unready, func(t *testing.T, f packages) {
		f.install("1.1.0")
		f.reboot("1", "m3")
		f.Must(f.Sim.Member("m1").TransferLeadership(f.Ctx, "m3"))
		f.restart(api.RestartOptions{}, reasons.ServerNotReady, "m3 already runs its file")
		wantOrder(f.Cluster, "")
	})
	withPackages(t, "a migration of the previous version does not bar that", func(c *Config) {
		unready(c)
		migrates("1.0.0")(c)
	}, func(t *testing.T, f packages) {
		f.install("1.1.0", "m3")
		if r := f.restart(api.RestartOptions{}, reasons.MemberTimeout, "installed on m3"); !strings.Contains(r.Do, "previous package") {
			t.Error(r.Do)
		}
	})
	withPackages(t, "nowhere to record NoWayBack", func(c *Config) { c.StoreDir = "" }, func(t *testing.T, f packages) {
		f.install("1.1.0")
		RefusedFor(t, f.request(api.RestartOptions{}), reasons.PrerequisiteFailed)
	})
	for name, bars := range map[string]func(*Config){"nothing": nil, "NoWayBack": migrates("1.1.0"), "Readable": func(c *Config) {
		c.Readable = func(_ context.Context, version string) error {
			return map[string]error{"1.0.0": errors.New("the schema is 2")}[version]
		}
	}} {
		withPackages(t, "unready, and the previous version is barred by "+name, func(c *Config) {
			if UnreadyAs(c, "1.1.0", "a bug"); bars != nil {
				bars(c)
			}
		}, func(t *testing.T, f packages) {
			f.install("1.1.0")
			r := f.restart(api.RestartOptions{}, reasons.MemberTimeout, "installed on m1 m2 m3")
			if strings.Contains(r.Do, "previous package (1.0.0)") != (bars == nil) {
				t.Error(r.Do)
			}
			f.restart(api.RestartOptions{}, reasons.ServerNotReady, "m2 already runs its file")
			wantOrder(f.Cluster, "m2")
			if f.install("1.0.0"); bars == nil {
				f.restart(api.RestartOptions{AllowDowngrade: true}, "", "restarted 1 of 3")
			} else {
				f.refused(api.RestartOptions{AllowDowngrade: true}, reasons.DataNotReadable, "on m2")
			}
			f.install("1.1.1")
			f.restart(api.RestartOptions{}, "", "restarted 3 of 3")
			if err := f.At("m2").Guard.Barrier().Check("1.0.0", ""); (err == nil) != (bars == nil) {
				t.Errorf("after the fix: %v", err)
			}
		})
	}
}
