package rolling_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

func begin(t *testing.T, p *Proc, members ...string) string {
	t.Helper()
	id, err := p.Restart(t.Context(), api.RestartOptions{By: "alice", Members: members})
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// ends waits for the end of the restart, and checks its reason and that its result contains text.
func ends(t *testing.T, run func() runstate.Run, reason, text string) *tracking.Restart {
	t.Helper()
	for limit := time.Now().Add(3 * time.Hour); run().Restart.InProgress() && time.Now().Before(limit); {
		time.Sleep(time.Second)
	}
	time.Sleep(2 * time.Second)
	r := run().Restart
	if r.InProgress() || r.Reason != reason || (r.Status == tracking.Finished) != (reason == "") || !strings.Contains(r.Result, text) {
		t.Fatalf("want %q and %q, got %+v\nturn %+v\nwaiting %+v", reason, text, r, r.Turn, r.Waiting)
	}
	return r
}

func wantOrder(f *Cluster, want string) {
	f.T.Helper()
	if got := strings.Join(f.Out, " "); got != want {
		f.T.Fatalf("restarted %q, want %q", got, want)
	}
}

func inState(member string, state tracking.State) func(runstate.Run) bool {
	return func(r runstate.Run) bool {
		return r.Restart.InProgress() && r.Restart.Turn != nil && r.Restart.Turn.Member == member && r.Restart.Turn.State == state
	}
}

// stored returns what a restart must leave alone.
func stored(f *Cluster) map[string]string {
	synctest.Wait() // for any write of a journal
	run, keys := f.Machines["m1"].Run(), f.RecordKeys()
	run.Restart, run.Leaving, run.Rev, run.Format = nil, runstate.Leaving{}, 0, 0
	encoded, err := run.Encode()
	f.Must(err)
	all := map[string]string{"run": string(encoded), "history": string(keys[runstate.KeyHistory]), "plan": string(keys[runstate.KeyPlan])}
	for id, m := range f.Machines {
		for _, name := range append(m.ExtraFiles(), "kvd", ".kvd.previous") {
			content, _ := os.ReadFile(filepath.Join(filepath.Dir(m.Path), name))
			all[id+"/"+name] = string(content)
		}
		j, err := journal.Load(binfile.Program{Path: m.Path})
		f.Must(err)
		j.Bake = journal.Bake{Crashes: j.Bake.Crashes} // the observation goes on
		encoded, _ := json.Marshal(j)
		all[id+"/journal"] = string(encoded)
	}
	return all
}

func wantStored(f *Cluster, before map[string]string) {
	f.T.Helper()
	if diff := cmp.Diff(before, stored(f)); diff != "" {
		f.T.Fatalf("the restart has changed more than its own field:\n%s", diff)
	}
}

func three(t *testing.T, edit func(*Config)) (*Cluster, func() runstate.Run) {
	f := NewClusterWith(t, edit, "m1", "m2", "m3")
	return f, f.Machines["m1"].Run
}

func TestRestart(t *testing.T) {
	tiertest.Slow(t)
	InBubble(t, "the leader goes last, and each member calls its hooks in order", func(t *testing.T) {
		var mu sync.Mutex
		var calls []string
		f, run := three(t, func(c *Config) {
			called := func(hook string) error {
				mu.Lock()
				defer mu.Unlock()
				calls = append(calls, fmt.Sprint(c.Cluster.Self(), ":", hook))
				return nil
			}
			c.Startable = func(context.Context) error { return called("startable") }
			c.Drain = func(context.Context) (func(), error) { return nil, called("drain") }
			c.Stop = func(context.Context) error { return called("stop") }
		})
		begin(t, f.At("m3"))
		r := ends(t, run, "", "restarted 3 of 3 members")
		wantOrder(f, "m2 m3 m1")
		slices.Sort(calls[1:3]) // the other members are asked at once
		want := "m3:startable m1:startable m2:startable " +
			"m2:startable m2:drain m2:stop m3:startable m3:drain m3:stop m1:startable m1:drain m1:stop"
		if got, took := strings.Join(calls, " "), r.Ended.Sub(r.Started); got != want || took < 30*time.Second {
			t.Errorf("%s, in %v", got, took)
		}
	})
	InBubble(t, "named members", func(t *testing.T) {
		f, run := three(t, nil)
		begin(t, f.At("m2"), "m1", "m3", "m1")
		ends(t, run, "", "2 of 2")
		wantOrder(f, "m3 m1")
	})
	InBubble(t, "two voters with an allowed outage, and a Stop that hangs", func(t *testing.T) {
		f := NewClusterWith(t, func(c *Config) {
			c.Stop = func(context.Context) error { <-t.Context().Done(); return nil }
		}, "m1", "m2")
		_, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{AllowOutage: true})
		f.Must(err)
		time.Sleep(5 * time.Second)
		if w := f.Machines["m1"].Run().Restart.Waiting; w == nil || w.Reason != reasons.Stopping {
			t.Errorf("during Stop, it waits for %+v", w)
		}
		if c := ends(t, f.Machines["m1"].Run, "", "2 of 2").Cut; c == nil || !c.Jobs || c.Total != 2 {
			t.Errorf("the result does not report both stops: %+v", c)
		}
	})
	InBubble(t, "standalone, twice", func(t *testing.T) {
		f := NewCluster(t, "m1")
		for range 2 {
			begin(t, f.At("m1"))
			ends(t, f.Machines["m1"].Run, "", "1 of 1 member")
		}
		wantOrder(f, "m1 m1")
		f.MustUpgrade("1.1.0")
	})
	InBubble(t, "a busy member is waited for beyond MemberTimeout, until BusyTimeout", func(t *testing.T) {
		f, run := three(t, func(c *Config) {
			c.MemberTimeout, c.BusyTimeout = time.Minute, 5*time.Minute
			c.Busy = func(context.Context) string { return "backup\x1b[2J " + time.Now().String() }
		})
		id := begin(t, f.At("m1"), "m2")
		time.Sleep(4 * time.Minute)
		wantOrder(f, "")
		if r := run(); r.Restart.Waiting.Reason != reasons.MemberBusy || strings.Contains(r.Restart.Waiting.Message, "\x1b") || r.Rev > 5 {
			t.Fatalf("%+v after %d writes", r.Restart.Waiting, r.Rev)
		}
		if again := begin(t, f.At("m3"), "m2"); again != id {
			t.Errorf("the repeated request began %s, beside %s", again, id)
		}
		if c := ends(t, run, "", "1 of 1").Cut; c == nil || !c.Jobs || !strings.Contains(c.Lines[0].Text, "still busy") {
			t.Errorf("the result hides the overruled job: %+v", c)
		}
		_, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{Skip: []string{api.CheckBusy}})
		f.Must(err)
		if r := ends(t, run, "", "3 of 3"); r.Ended.Sub(r.Started) > time.Minute {
			t.Error("the skipped check was waited for")
		}
	})
	InBubble(t, "a voter that fails during the drain revokes the turn", func(t *testing.T) {
		var drained atomic.Int32
		f, run := three(t, func(c *Config) {
			c.Drain = func(context.Context) (func(), error) { drained.Add(1); return func() { drained.Add(-1) }, nil }
		})
		f.Once(inState("m2", tracking.Prepared), func() { f.Sim.SetHealthy("m3", false) })
		begin(t, f.At("m1"), "m2")
		time.Sleep(time.Minute)
		if wantOrder(f, ""); drained.Load() != 0 || run().Restart.Waiting.Message != "m2 is not restarted while m3 does not answer" {
			t.Fatalf("%d drained, %+v", drained.Load(), run().Restart.Waiting)
		}
		f.Sim.SetHealthy("m3", true)
		ends(t, run, "", "1 of 1")
	})
	for unready, order := range map[string]string{"": "m2 m3 m1", "m1": "m1 m2 m3", "m3": "m3 m2 m1", "m2 m3": "m2 m3 m1"} {
		InBubble(t, "a static cluster in which these are not ready: "+unready, func(t *testing.T) {
			f, run := three(t, func(c *Config) {
				self, static := c.Cluster.Self(), &cluster.Static{Probe: PeerProbe(c.PeerClient, "")}
				for _, id := range []cluster.MemberID{"m1", "m2", "m3"} {
					if m := (cluster.Member{ID: id, Addr: "http://" + string(id), Voter: true}); id == self {
						static.Local = m
					} else {
						static.Peers = append(static.Peers, m)
					}
				}
				c.Cluster = static
				if strings.Contains(unready, string(self)) && strings.HasSuffix(c.Started.BootID, "boot1") {
					c.Ready = func(context.Context) error { return errors.New("the password has expired") }
				}
			})
			var opt api.RestartOptions
			f.Fixed = true
			if strings.Contains(unready, " ") {
				opt.Skip = []string{"server-ready"}
			}
			_, err := f.At("m2").Restart(f.Ctx, opt)
			f.Must(err)
			ends(t, run, "", "3 of 3")
			slices.Sort(f.Out[:len(strings.Fields(unready))]) // any of these may go first
			wantOrder(f, order)
		})
	}
	InBubble(t, "a stalled replica goes first", func(t *testing.T) {
		c := NewReplicated(t, App{}, "m1", "m2", "m3")
		c.With("m3", func(r *Replica) { r.Stalled = true })
		c.After(time.Second)
		begin(t, c.At("m1"))
		ends(t, c.Machines["m1"].Run, "", "3 of 3")
		wantOrder(c.Cluster, "m3 m2 m1")
	})
	InBubble(t, "cut work is reported in the restart, not in the last upgrade", func(t *testing.T) {
		var cuts atomic.Int32
		f, run := three(t, func(c *Config) {
			c.Restart.Last = func() restart.Report { return restart.Report{Cut: int(cuts.Load())} }
			c.Stop = func(context.Context) error {
				if cuts.Load() > 0 {
					return errors.New("a job was aborted")
				}
				return nil
			}
		})
		f.MustUpgrade("1.1.0")
		before := stored(f)
		cuts.Store(2)
		begin(t, f.At("m1"), "m3")
		if c := ends(t, run, "", "").Cut; c == nil || !c.Jobs || c.Total != 2 {
			t.Errorf("%+v", c)
		}
		wantStored(f, before)
	})
}

func TestBadSetting(t *testing.T) {
	bad := errors.New("app.conf:3: unknown key")
	for _, c := range []struct {
		name, reason, text, restarted string
		old, next                     func(*Config) // edit the first process of m2, and the later ones
		away                          time.Duration
	}{
		{name: "edited before its turn", reason: reasons.PrerequisiteFailed, text: "app.conf:3", old: func(c *Config) {
			var asked atomic.Bool
			c.Startable = func(context.Context) error {
				if asked.Swap(true) {
					return bad
				}
				return nil
			}
		}},
		{name: "edited during the drain", reason: reasons.PrerequisiteFailed, text: "keeps running", old: func(c *Config) {
			var err error
			c.Startable = func(context.Context) error { return err }
			c.Drain = func(context.Context) (func(), error) { time.Sleep(3 * time.Second); err = bad; return nil, nil }
		}},
		{name: "Drain", reason: reasons.DrainFailed, text: "m2 keeps running",
			old: func(c *Config) { c.Drain = func(context.Context) (func(), error) { return nil, bad } }},
		{name: "the restart method", reason: reasons.RestartFailed, text: "m2 keeps its old process",
			old: func(c *Config) { c.Restart.Restart = func(context.Context, string) error { return bad } }},
		{name: "never starts", reason: reasons.MemberTimeout, text: "m2 is down", restarted: "m2", away: 5 * time.Hour},
		{name: "never ready", reason: reasons.MemberTimeout, text: "is not ready: app.conf:3", restarted: "m2",
			next: func(c *Config) { c.Ready = func(context.Context) error { return bad } }},
		{name: "never ready for long", reason: reasons.MemberTimeout, text: "m2 did not recover", restarted: "m2", next: func(c *Config) {
			c.Ready = func(context.Context) error { return map[bool]error{true: bad}[time.Now().Unix()%8 == 0] }
		}},
	} {
		InBubble(t, c.name, func(t *testing.T) {
			f, run := three(t, func(config *Config) {
				config.ConfirmTimeout = 30 * time.Second
				edit := map[bool]func(*Config){true: c.old, false: c.next}[config.Started.BootID == "m2-boot1"]
				if edit != nil && config.Cluster.Self() == "m2" {
					edit(config)
				}
			})
			f.SetDowntime(max(c.away, time.Second))
			before := stored(f)
			begin(t, f.At("m1"))
			if r := ends(t, run, c.reason, c.text); r.Do == "" || !strings.HasSuffix(r.Result, "not restarted: m1 m3") {
				t.Errorf("%s; next: %s", r.Result, r.Do)
			}
			wantOrder(f, c.restarted)
			wantStored(f, before)
		})
	}
	InBubble(t, "a crash loop blames no release, and is notified", func(t *testing.T) {
		var notified atomic.Int32
		f := NewClusterWith(t, func(c *Config) {
			c.Notify = func(_ context.Context, n api.Notice) error {
				if n.Type == "restart.failed" {
					notified.Add(1)
				}
				return nil
			}
		}, "m1")
		f.MustUpgrade("1.1.0")
		before := stored(f)
		begin(t, f.At("m1"))
		for range 5 {
			time.Sleep(5 * time.Second)
			f.At("m1").Dies()
		}
		ends(t, f.Machines["m1"].Run, reasons.RestartFailed, "m1 exited 3 times")
		if wantStored(f, before); notified.Load() != 1 {
			t.Errorf("%d notifications", notified.Load())
		}
	})
	InBubble(t, "a second attempt begins with the member that has failed", func(t *testing.T) {
		f, run := three(t, func(c *Config) {
			c.ConfirmTimeout = 20 * time.Second
			if !strings.HasSuffix(c.Started.BootID, "boot1") {
				c.Ready = func(context.Context) error { return bad }
			}
		})
		for _, members := range [][]string{{"m3"}, nil} {
			begin(t, f.At("m1"), members...)
			ends(t, run, reasons.MemberTimeout, "m3 has a new process that is not ready")
		}
		wantOrder(f, "m3 m3")
		_, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{Members: []string{"m2"}})
		RefusedFor(t, err, reasons.MemberUnhealthy)
		if f.Unstage(); run().Restart != nil {
			t.Error("unstage has not removed the failure")
		}
	})
	InBubble(t, "later handlers do not pass a member that keeps exiting", func(t *testing.T) {
		f, run := three(t, nil)
		begin(t, f.At("m1"), "m3")
		for range 5 {
			time.Sleep(5 * time.Second)
			f.At("m3").Dies()
		}
		ends(t, run, reasons.RestartFailed, "m3 exited")
		for _, at := range []string{"m2", "m3"} {
			_, err := f.At(at).Restart(f.Ctx, api.RestartOptions{Members: []string{"m2"}})
			RefusedFor(t, err, reasons.MemberUnhealthy)
		}
		time.Sleep(time.Minute)
		begin(t, f.At("m2"), "m2")
		ends(t, run, "", "1 of 1")
	})
	InBubble(t, "the old process is released only after MinHealthy", func(t *testing.T) {
		var after atomic.Int64
		f := NewClusterWith(t, func(c *Config) {
			c.Restart.Confirm = func() { after.Store(int64(time.Since(c.Started.At))) }
		}, "m1")
		begin(t, f.At("m1"))
		if ends(t, f.Machines["m1"].Run, "", ""); time.Duration(after.Load()) < 10*time.Second {
			t.Errorf("after %v", time.Duration(after.Load()))
		}
	})
	InBubble(t, "the binary is replaced after the request", func(t *testing.T) {
		f, run := three(t, nil)
		begin(t, f.At("m1"))
		f.Machines["m3"].Put("1.2.0")
		ends(t, run, reasons.WrongDigest, "m3 was not restarted")
		wantOrder(f, "m2")
	})
}
