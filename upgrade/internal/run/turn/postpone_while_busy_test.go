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

// jobs maps the ID of each busy member to its reason.
type jobs struct{ sync.Map }

// busyOn returns jobs that keep the members ids busy with a backup.
func busyOn(ids ...string) *jobs {
	busy := &jobs{}
	for _, id := range ids {
		busy.Store(id, "a backup")
	}
	return busy
}

// inFleet configures the member id to delay its restart while it has a job, for at most five minutes.
func (j *jobs) inFleet(id string, c *Config) {
	c.MemberTimeout = time.Minute
	c.BusyTimeout = 5 * time.Minute
	c.Busy = func(context.Context) string {
		reason, _ := j.LoadOrStore(id, "")
		return reason.(string)
	}
}

// inCluster is like inFleet for a member of a cluster.
func (j *jobs) inCluster(c *Config) { j.inFleet(string(c.Cluster.Self()), c) }

// wantBusy lets more than MemberTimeout pass. It then ends the test unless the member asked reports that the run is
// still waiting for the member busy, and returns that wait.
func wantBusy(t *testing.T, at func(id string) *Proc, asked, busy string) *tracking.Waiting {
	t.Helper()
	time.Sleep(2 * time.Minute)
	status, err := at(asked).Status(t.Context())
	must(t, err)

	waiting := status.Waiting
	if waiting == nil || waiting.Reason != reasons.MemberBusy || waiting.Member != busy {
		t.Fatalf("the run waits for %+v, want the busy member %s\n%v", waiting, busy, status.Transcript)
	}
	if !waiting.Until.After(time.Now()) {
		t.Fatalf("the wait ends at %v, want a time after %v", waiting.Until, time.Now())
	}
	return waiting
}

// wantRestarts waits for the run to finish, and checks the order of the restarts and the time until the end.
func wantRestarts(t *testing.T, cluster *Cluster, order string, within time.Duration) {
	t.Helper()
	began := time.Now()
	run := cluster.Ends()
	cluster.Rest()

	wantFinished(t, run)
	wantEqual(t, "order of the restarts", strings.Join(cluster.Out, " "), order)
	if took := run.Ended.Sub(began); took > within {
		t.Errorf("the run ended after %v, want at most %v\n%s", took, within, cluster.Machines["m1"].Transcript())
	}
}

// The application's Busy hook delays the restart of its member, within BusyTimeout.
func TestBusy(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	start := func(t *testing.T, busy *jobs, ids ...string) *Cluster {
		cluster := NewClusterWith(t, busy.inCluster, ids...)
		cluster.Start("m1", StartOptions{})
		return cluster
	}

	InBubble(t, "others go first, and the leader last", func(t *testing.T) {
		busy := busyOn("m2")
		cluster := start(t, busy, "m1", "m2", "m3")

		waiting := wantBusy(t, cluster.At, "m3", "m2")
		wantEqual(t, "message", waiting.Message, "m2 is busy: a backup")

		busy.Delete("m2")
		wantRestarts(t, cluster, "m3 m2 m1", time.Minute)
	})

	InBubble(t, "limit", func(t *testing.T) {
		busy := busyOn()
		busy.Store("m1", "\x1b[2J\u202e\xff\n"+strings.Repeat("ü", 9000))
		cluster := start(t, busy, "m1")

		// The reason is cleaned and shortened.
		waiting := wantBusy(t, cluster.At, "m1", "m1")
		wantEqual(t, "message", waiting.Message, "m1 is busy: [2J "+strings.Repeat("ü", 196))

		// The job never ends, so the member restarts after the remaining three minutes.
		wantRestarts(t, cluster, "m1", 3*time.Minute+20*time.Second)
		cluster.TranscriptHas(decide.LineCut, "still busy after BusyTimeout (5m0s)")
		wantEqual(t, "jobs were cut", cluster.Machines["m1"].Run().CutWork().Jobs, true)
	})

	InBubble(t, "asked again before the drain", func(t *testing.T) {
		busy := busyOn()
		cluster := NewClusterWith(t, busy.inCluster, "m1", "m2", "m3")
		cluster.Once(InState("m1", tracking.Prepared), func() { busy.Store("m1", "a match") })

		cluster.Start("m1", StartOptions{})
		wantBusy(t, cluster.At, "m1", "m1")
		wantNoLeftovers(t, cluster.Machines["m1"])

		busy.Delete("m1")
		wantRestarts(t, cluster, "m2 m3 m1", time.Minute)
	})

	InBubble(t, "no limit", func(t *testing.T) {
		busy := busyOn("m1")
		cluster := NewClusterWith(t, func(c *Config) {
			busy.inCluster(c)
			c.BusyTimeout = math.MaxInt64
		}, "m1")

		cluster.Start("m1", StartOptions{})
		wantBusy(t, cluster.At, "m1", "m1")

		busy.Store("m1", " \n") // white space is no reason
		wantRestarts(t, cluster, "m1", time.Minute)
	})

	InBubble(t, "skip-check", func(t *testing.T) {
		cluster := NewClusterWith(t, busyOn("m1").inCluster, "m1")

		cluster.Start("m1", StartOptions{Skip: []string{api.CheckBusy}})

		wantRestarts(t, cluster, "m1", time.Minute)
	})

	InBubble(t, "only a resume without a pause overrules", func(t *testing.T) {
		cluster := start(t, busyOn("m2"), "m1", "m2", "m3")
		wantBusy(t, cluster.At, "m1", "m2")

		// This resume only ends the pause.
		must(t, cluster.At("m1").Pause(cluster.Ctx, api.PauseOptions{}))
		must(t, cluster.At("m1").Resume(cluster.Ctx, api.PauseOptions{}))
		wantBusy(t, cluster.At, "m1", "m2")

		must(t, cluster.At("m3").Resume(cluster.Ctx, api.PauseOptions{}))
		wantRestarts(t, cluster, "m3 m2 m1", time.Minute)
	})

	InBubble(t, "leader change", func(t *testing.T) {
		cluster := start(t, busyOn("m2"), "m1", "m2", "m3")
		before := wantBusy(t, cluster.At, "m1", "m2")

		cluster.Sim.Lead("m3")

		after := wantBusy(t, cluster.At, "m3", "m2")
		if !after.Until.Equal(before.Until) {
			t.Errorf("under the new leader, the wait ends at %v, want %v as before", after.Until, before.Until)
		}
		wantRestarts(t, cluster, "m3 m1 m2", 2*time.Minute)
	})

	InBubble(t, "cancel", func(t *testing.T) {
		cluster := start(t, busyOn("m1"), "m1")
		wantBusy(t, cluster.At, "m1", "m1")

		began := time.Now()
		cluster.Unstage()

		wantEqual(t, "status of the run", cluster.Machines["m1"].Run().Status, tracking.None)
		if took := time.Since(began); took > time.Second {
			t.Errorf("cancelling took %v, want at most 1s", took)
		}
	})

	InBubble(t, "rollback", func(t *testing.T) {
		busy := busyOn("m2")
		cluster := start(t, busy, "m1", "m2", "m3")
		wantBusy(t, cluster.At, "m1", "m2")
		busy.Store("m3", "a backup") // m3 is upgraded by now

		_, err := cluster.At("m1").Rollback(cluster.Ctx, api.RollbackOptions{Now: true})
		must(t, err)
		time.Sleep(30 * time.Second)

		wantVersions(t, cluster, "m1 1.0.0, m2 1.0.0, m3 1.0.0")
	})

	// A broken hook does not delay the restart. The warning says how it has failed.
	for warning, fault := range map[string]func(*testing.T){
		"panicked":       func(*testing.T) { panic("no map") },
		"did not answer": func(t *testing.T) { <-t.Context().Done() },
	} {
		InBubble(t, warning, func(t *testing.T) {
			cluster := NewClusterWith(t, func(c *Config) {
				c.Busy = func(context.Context) string {
					fault(t)
					return "x"
				}
			}, "m1")

			cluster.Start("m1", StartOptions{})

			wantRestarts(t, cluster, "m1", 20*time.Second)
			cluster.TranscriptHas(decide.LineWarning, warning)
		})
	}
}

// In a fleet, other members take the place of busy ones. A busy member also delays its catching up, unless it is
// outdated.
func TestBusyInAFleet(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, fetchByWave := range []bool{false, true} {
		InBubble(t, fmt.Sprint("waves, fetch by wave ", fetchByWave), func(t *testing.T) {
			busy := busyOn("b", "d")
			fleet := NewServers(t, busy.inFleet, "a", "b", "c", "d", "e", "f")
			release := strings.NewReader(string(fleet.Release("1.1.0")))
			_, err := fleet.At("a").Stage(fleet.Ctx, release, api.StageOptions{FetchByWave: fetchByWave})
			must(t, err)

			waves := tracking.Rollout{Waves: "1,2", FetchByWave: fetchByWave}
			_, err = fleet.At("a").Start(fleet.Ctx, StartOptions{Rollout: waves})
			must(t, err)

			// All others are upgraded, except for the coordinator a.
			wantBusy(t, fleet.At, "a", "b")
			fleet.Have("a 1.0.0, b 1.0.0, c 1.1.0, d 1.0.0, e 1.1.0, f 1.1.0")
			status, _ := fleet.At("c").Status(fleet.Ctx)
			findings := situation.Of(&status, status.ObservedAt).Findings
			wantContains(t, "findings", fmt.Sprint(findings), "d is busy a backup")

			busy.Clear()
			fleet.Ends(tracking.Finished)
			order := fleet.Restarts()
			if len(order) != len("b c d e f a") || !strings.HasSuffix(order, "a") {
				t.Errorf("restarts: got %q, want six, with a last", order)
			}
		})
	}

	InBubble(t, "catching up", func(t *testing.T) {
		var calls atomic.Int32
		busyWhilePreparing := func(context.Context) string {
			if calls.Add(1) == 1 {
				return ""
			}
			return "job"
		}
		fleet := NewServers(t, func(id string, c *Config) {
			c.BusyTimeout = 5 * time.Minute
			if id == "c" {
				c.Busy = busyWhilePreparing
			}
		}, "a", "b")
		fleet.Upgrade("a", "1.1.0")

		// Within BusyTimeout, the late member waits, and holds no permission to catch up.
		fleet.Add("c", "1.0.0")
		fleet.Rest(4 * time.Minute)
		member := fleet.Status("a", "c")
		wantEqual(t, "version of c", member.Version, "1.0.0")
		wantEqual(t, "why c is behind", member.Behind, "")
		if member.Until == nil {
			t.Errorf("status of c: got %+v, want the end of its wait", member)
		}
		if catchingUp := fleet.Run().Fleet.CatchingUp; len(catchingUp) > 0 {
			t.Errorf("catching up: got %+v, want no member", catchingUp)
		}

		fleet.Rest(2 * time.Minute)
		fleet.Have("a 1.1.0, b 1.1.0, c 1.1.0")
	})

	InBubble(t, "outdated", func(t *testing.T) {
		fleet := NewServers(t, busyOn("c").inFleet, "a", "b")
		fleet.Upgrade("a", "1.1.0")
		must(t, fleet.At("a").Commit(fleet.Ctx, api.CommitOptions{}))

		fleet.Add("c", "1.0.0")
		fleet.Rest(time.Minute)

		fleet.Have("a 1.1.0, b 1.1.0, c 1.1.0")
	})
}
