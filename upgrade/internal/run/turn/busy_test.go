package turn_test

import (
	"context"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// jobs has the reason of each member that is busy.
type jobs struct{ sync.Map }

func busyOn(ids ...string) *jobs {
	j := &jobs{}
	for _, id := range ids {
		j.Store(id, "a backup")
	}
	return j
}

func (j *jobs) inFleet(id string, c *Config) {
	c.MemberTimeout = time.Minute
	c.BusyTimeout = 5 * time.Minute
	c.Busy = func(context.Context) string {
		reason, _ := j.LoadOrStore(id, "")
		return reason.(string)
	}
}

func (j *jobs) inCluster(c *Config) { j.inFleet(string(c.Cluster.Self()), c) }

// wantBusy fails the test unless the run waits for the member id, after more than MemberTimeout.
func wantBusy(t *testing.T, p func(string) *Proc, at, id string) *tracking.Waiting {
	t.Helper()
	time.Sleep(2 * time.Minute)
	s, err := p(at).Status(t.Context())
	w := s.Waiting
	if err != nil || w == nil || w.Reason != reasons.MemberBusy || w.Member != id || !w.Until.After(time.Now()) {
		t.Fatalf("%v, waits for %+v\n%v", err, w, s.Transcript)
	}
	return w
}

// olderLeader grants turns like a library version that does not know Turn.Yields.
type olderLeader struct{ tracking.Store }

func (s olderLeader) Swap(ctx context.Context, key string, old tracking.Revision,
	value []byte) (tracking.Revision, error) {
	return s.Store.Swap(ctx, key, old, []byte(strings.ReplaceAll(string(value), `"yields":true`, `"yields":false`)))
}

func TestBusy(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	start := func(t *testing.T, j *jobs, ids string) *Cluster {
		f := NewClusterWith(t, j.inCluster, strings.Fields(ids)...)
		f.Start("m1", StartOptions{})
		return f
	}
	// finishes waits for the end, and checks the order of the restarts and the time until the end.
	finishes := func(f *Cluster, order string, within time.Duration) {
		f.T.Helper()
		began := time.Now()
		r := f.Ends()
		if f.Rest(); r.Status != tracking.Finished || strings.Join(f.Out, " ") != order || r.Ended.Sub(began) > within {
			f.T.Fatalf("%v after %v\n%s", f.Out, r.Ended.Sub(began), f.Machines["m1"].Transcript())
		}
	}
	InBubble(t, "others go first, and the leader last", func(t *testing.T) {
		j := busyOn("m2")
		f := start(t, j, "m1 m2 m3")
		if w := wantBusy(t, f.At, "m3", "m2"); w.Message != "m2 is busy: a backup" {
			t.Error(w.Message)
		}
		j.Delete("m2")
		finishes(f, "m3 m2 m1", time.Minute)
	})
	InBubble(t, "limit", func(t *testing.T) {
		j := busyOn()
		j.Store("m1", "\x1b[2J\u202e\xff\n"+strings.Repeat("ü", 9000))
		f := start(t, j, "m1")
		if w := wantBusy(t, f.At, "m1", "m1"); w.Message != "m1 is busy: [2J "+strings.Repeat("ü", 196) {
			t.Errorf("%q", w.Message)
		}
		finishes(f, "m1", 3*time.Minute+20*time.Second)
		f.TranscriptHas(decide.LineWarning, "still busy after BusyTimeout (5m0s)")
	})
	InBubble(t, "asked again before the drain", func(t *testing.T) {
		j := busyOn()
		f := NewClusterWith(t, j.inCluster, "m1", "m2", "m3")
		f.Once(InState("m1", tracking.Prepared), func() { j.Store("m1", "a match") })
		f.Start("m1", StartOptions{})
		wantBusy(t, f.At, "m1", "m1")
		if left := f.Machines["m1"].Leftovers(); len(left) > 0 {
			t.Error(left)
		}
		j.Delete("m1")
		finishes(f, "m2 m3 m1", time.Minute)
	})
	InBubble(t, "no limit", func(t *testing.T) {
		j := busyOn("m1")
		f := NewClusterWith(t, func(c *Config) { j.inCluster(c); c.BusyTimeout = math.MaxInt64 }, "m1")
		f.Start("m1", StartOptions{})
		wantBusy(t, f.At, "m1", "m1")
		j.Store("m1", " \n") // is no reason
		finishes(f, "m1", time.Minute)
	})
	InBubble(t, "skip-check", func(t *testing.T) {
		f := NewClusterWith(t, busyOn("m1").inCluster, "m1")
		f.Start("m1", StartOptions{Skip: []string{api.CheckBusy}})
		finishes(f, "m1", time.Minute)
	})
	InBubble(t, "only a resume without a pause overrules", func(t *testing.T) {
		f := start(t, busyOn("m2"), "m1 m2 m3")
		wantBusy(t, f.At, "m1", "m2")
		f.Must(f.At("m1").Pause(f.Ctx, PauseOptions{}))
		f.Must(f.At("m1").Resume(f.Ctx, PauseOptions{}))
		wantBusy(t, f.At, "m1", "m2")
		f.Must(f.At("m3").Resume(f.Ctx, PauseOptions{}))
		finishes(f, "m3 m2 m1", time.Minute)
	})
	InBubble(t, "leader change", func(t *testing.T) {
		f := start(t, busyOn("m2"), "m1 m2 m3")
		until := wantBusy(t, f.At, "m1", "m2").Until
		f.Sim.Lead("m3")
		if w := wantBusy(t, f.At, "m3", "m2"); !w.Until.Equal(until) {
			t.Errorf("until %v, was %v", w.Until, until)
		}
		finishes(f, "m3 m1 m2", 2*time.Minute)
	})
	InBubble(t, "cancel", func(t *testing.T) {
		f := start(t, busyOn("m1"), "m1")
		wantBusy(t, f.At, "m1", "m1")
		began := time.Now()
		if f.Unstage(); f.Machines["m1"].Run().Status != tracking.None || time.Since(began) > time.Second {
			t.Error(f.Machines["m1"].Transcript())
		}
	})
	InBubble(t, "rollback", func(t *testing.T) {
		j := busyOn("m2")
		f := start(t, j, "m1 m2 m3")
		wantBusy(t, f.At, "m1", "m2")
		j.Store("m3", "a backup")
		_, err := f.At("m1").Rollback(f.Ctx, RollbackOptions{Now: true})
		f.Must(err)
		if time.Sleep(30 * time.Second); f.Versions() != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
			t.Error(f.Machines["m1"].Transcript())
		}
	})
	InBubble(t, "older leader", func(t *testing.T) {
		j := busyOn("m2")
		f := NewClusterWith(t, func(c *Config) { j.inCluster(c); c.Tracking = olderLeader{c.Tracking} },
			"m1", "m2", "m3")
		f.Start("m1", StartOptions{})
		f.Rest()
		lines := f.Machines["m1"].Run().Lines
		if wantBusy(t, f.At, "m1", "m2"); f.Machines["m1"].Run().Lines != lines {
			t.Error(f.Machines["m1"].Transcript())
		}
		j.Delete("m2")
		finishes(f, "m2 m3 m1", time.Minute)
	})
	for name, hook := range map[string]func(*testing.T){
		"panicked":       func(*testing.T) { panic("no map") },
		"did not answer": func(t *testing.T) { <-t.Context().Done() },
	} {
		InBubble(t, name, func(t *testing.T) {
			f := NewClusterWith(t, func(c *Config) {
				c.Busy = func(context.Context) string { hook(t); return "x" }
			}, "m1")
			f.Start("m1", StartOptions{})
			finishes(f, "m1", 20*time.Second)
			f.TranscriptHas(decide.LineWarning, name)
		})
	}
}

func TestBusyInAFleet(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, fetchByWave := range []bool{false, true} {
		InBubble(t, fmt.Sprint("waves, fetch by wave ", fetchByWave), func(t *testing.T) {
			j := busyOn("b", "d")
			waves := tracking.Rollout{Waves: "1,2", FetchByWave: fetchByWave}
			f := NewServers(t, j.inFleet, "a", "b", "c", "d", "e", "f")
			if _, err := f.At("a").Stage(f.Ctx, strings.NewReader(string(f.Release("1.1.0"))),
				StageOptions{FetchByWave: fetchByWave}); err != nil {
				t.Fatal(err)
			}
			if _, err := f.At("a").Start(f.Ctx, StartOptions{Rollout: waves}); err != nil {
				t.Fatal(err)
			}
			wantBusy(t, f.At, "a", "b")
			f.Have("a 1.0.0, b 1.0.0, c 1.1.0, d 1.0.0, e 1.1.0, f 1.1.0")
			s, _ := f.At("c").Status(f.Ctx)
			found := fmt.Sprint(situation.Of(&s, s.ObservedAt).Findings)
			if !strings.Contains(found, "d is busy a backup") {
				t.Error(found)
			}
			j.Clear()
			f.Ends(tracking.Finished)
			if order := f.Restarts(); len(order) != 11 || !strings.HasSuffix(order, "a") {
				t.Error(order)
			}
		})
	}
	InBubble(t, "catching up", func(t *testing.T) {
		var calls atomic.Int32
		f := NewServers(t, func(id string, c *Config) {
			c.BusyTimeout = 5 * time.Minute
			if id == "c" { // it becomes busy while it prepares
				c.Busy = func(context.Context) string { return strings.Repeat("job", min(1, int(calls.Add(1))-1)) }
			}
		}, "a", "b")
		f.Upgrade("a", "1.1.0")
		f.Add("c", "1.0.0")
		f.Rest(4 * time.Minute)
		m := f.Status("a", "c")
		if m.Version != "1.0.0" || m.Until == nil || m.Behind != "" || len(f.Run().Fleet.CatchingUp) > 0 {
			t.Errorf("%+v, %+v", m, f.Run().Fleet)
		}
		f.Rest(2 * time.Minute)
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0")
	})
	InBubble(t, "outdated", func(t *testing.T) {
		f := NewServers(t, busyOn("c").inFleet, "a", "b")
		f.Upgrade("a", "1.1.0")
		if err := f.At("a").Commit(f.Ctx, CommitOptions{}); err != nil {
			t.Fatal(err)
		}
		f.Add("c", "1.0.0")
		f.Rest(time.Minute)
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0")
	})
}
