package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// defaultMinHealthy is the default of upgrade.Config.MinHealthy.
const defaultMinHealthy = 10 * time.Second

// BenchmarkWaves rolls real servers with default settings in waves of 1,5%,25%, behind a HAProxy that asks for their
// health every second. The run is timed from its start to its end on record; the release is staged before. Its baseline
// is waves × (start-up + MinHealthy), and the ratio should be at most 1.5. The start-up is the median of five plain
// starts of one server in the idle fleet, from the start of its process until /healthz answers 200. No request should
// fail, and no more swaps of the key "run" should be lost than succeed.
//
// If HAProxy keeps idle connections to a server, as it does by default, the server waits LameDuck for them in each
// turn. 100 members need 10 GB of disk:
//
//	go -C examples/fleet test -run '^$' -bench Waves/members=100/idle=closed -benchtime 1x -timeout 1h -v
func BenchmarkWaves(b *testing.B) {
	for _, n := range []int{20, 100} {
		b.Run(fmt.Sprintf("members=%d/idle=closed", n), func(b *testing.B) { measureWaves(b, n, "pool-max-conn 0") })
		b.Run(fmt.Sprintf("members=%d/idle=kept", n), func(b *testing.B) { measureWaves(b, n, "") })
	}
}

func measureWaves(b *testing.B, n int, haproxyOptions string) {
	if b.N > 1 {
		b.Skip("one pass counts all: use -benchtime 1x")
	}
	tool := haproxyTool(b)
	f := newFleet(b, ownPostgres(b).URL(), rehearsal{Traced: true}).grow(n)
	operator, startUp := f.members[0], f.members[n-1].startUp()
	f.settled(v0, f.members...)
	addr := f.haproxy(tool, "inter 1s "+haproxyOptions)
	load := startLoad(b.Context(), 4, 100*time.Millisecond, func() error { return order(context.Background(), addr) })

	begin := time.Now()
	stage := operator.command(b.Context(), "stage", builds.Archive(b, v1)) // may outlast patience
	if out, err := stage.CombinedOutput(); err != nil {
		b.Fatalf("stage: %v\n%s", err, out)
	}
	b.ReportMetric(time.Since(begin).Seconds(), "stage-s")
	before, lostBefore := f.swaps()
	operator.do("start", "--waves", "1,5%,25%", "--skip-check", "canary-analysis") // the canary's hold is no overhead
	var s upgrade.Status
	check(b, await(b.Context(), 30*time.Minute, func() (err error) {
		time.Sleep(2 * time.Second) // a status of 100 members is work too
		if s, err = operator.status(b.Context()); err != nil {
			return err
		}
		return want(s.FinalState != nil, "the run has not ended")
	}))
	seen := load.Stop()
	sent, failed := seen.Sent, seen.Failures
	operator.ends("finished")
	f.settled(v1, f.members...)

	won, lost := f.swaps()
	won, lost = won[len(before):], lost-lostBefore
	waves := wavesOf(won)
	took := s.Run.FinishedAt.Sub(*s.Run.StartedAt)
	b.Log("\n" + timeline(waves, *s.Run.StartedAt))
	if len(failed) > 0 {
		b.Errorf("the first request that failed: %v", failed[0])
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(len(waves)), "waves")
	b.ReportMetric(startUp.Seconds(), "start-up-s")
	b.ReportMetric(took.Seconds(), "run-s")
	b.ReportMetric(took.Seconds()/float64(len(waves))/(startUp+defaultMinHealthy).Seconds(), "ratio")
	b.ReportMetric(float64(sent), "requests")
	b.ReportMetric(float64(len(failed)), "failed")
	b.ReportMetric(float64(len(won)), "swaps-won")
	b.ReportMetric(float64(lost), "swaps-lost")
}

// startUp restarts the member five times, and returns the median time until it passes its health check.
func (m *member) startUp() time.Duration {
	var took []time.Duration
	for range 5 {
		m.terminate()
		began := time.Now()
		m.start()
		check(m.f.t, show.Await(m.f.t.Context(), patience, 5*time.Millisecond, func() error {
			return m.health(m.f.t.Context())
		}))
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	return took[len(took)/2]
}

// A wave maps each state and member to the time at which the member reached that state.
type wave map[tracking.State]map[string]time.Time

// wavesOf sorts the turns of a trace by the wave in which they were granted.
func wavesOf(swaps []swap) (waves []wave) {
	of, number := map[string]wave{}, -1
	for _, s := range swaps {
		for _, turn := range s.Turns {
			if of[turn.Member] == nil {
				if s.Wave != number {
					waves, number = append(waves, wave{}), s.Wave
				}
				of[turn.Member] = waves[len(waves)-1]
			}
			w := of[turn.Member]
			if w[turn.State] == nil {
				w[turn.State] = map[string]time.Time{}
			}
			if w[turn.State][turn.Member].IsZero() {
				w[turn.State][turn.Member] = s.At
			}
		}
	}
	return waves
}

// timeline formats how many seconds after begin the first and the last member of each wave reached each state.
func timeline(waves []wave, begin time.Time) string {
	var b strings.Builder
	for i, w := range waves {
		fmt.Fprintf(&b, "wave %d of %2d:", i+1, len(w[tracking.Granted]))
		for _, state := range []tracking.State{
			tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting, tracking.Rejoining, tracking.Accepted,
		} {
			if at := slices.SortedFunc(maps.Values(w[state]), time.Time.Compare); len(at) > 0 {
				fmt.Fprintf(&b, "  %s %.1f-%.1f", state, at[0].Sub(begin).Seconds(), at[len(at)-1].Sub(begin).Seconds())
			}
		}
		b.WriteString("\n")
	}
	return b.String()
}
