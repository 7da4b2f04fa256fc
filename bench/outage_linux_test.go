package bench

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

var upgrades = flag.Int("upgrades", 20, "upgrades for each kind of traffic of BenchmarkOutage, and rolls of BenchmarkCluster")

// The speed of a shared machine drifts within seconds, so a figure and its baseline are measured alternately.
const (
	turn     = 5 // restarts in a row
	startUps = 3 // after each turn of upgrades

	// handOversFor is the minimum time spent on measuring hand-overs. They are quick, and their gaps differ little from
	// the clients' own pauses.
	handOversFor = 5 * time.Second
)

// BenchmarkOutage repeatedly upgrades the example server under load, alternating between two versions, and measures the
// gaps and failures that clients see. The baseline for a restart by exec is a plain exec that drops the listener. The
// baseline for a hand-over is tableflip.
func BenchmarkOutage(b *testing.B) {
	k := newKit(b)
	for _, h2 := range []bool{false, true} {
		for _, fresh := range []bool{true, false} {
			for _, post := range []bool{false, true} {
				s := shape{h2, fresh, post}
				b.Run(s.String(), func(b *testing.B) {
					for b.Loop() {
						write, err := durableWrite(b.TempDir())
						if err != nil {
							b.Fatal(err)
						}
						b.ReportMetric(ms(write), "durable-write-ms")
						gap, worst, bareStart := outage(b, k, s, "exec", *upgrades)
						exec := plainOutages(b, k, s, 0, "outage-exec")[0]
						over, _, _ := outage(b, k, s, "hand-over", (*upgrades+1)/2) // only its median is shown
						both := plainOutages(b, k, s, handOversFor, "outage-beside", "outage-tableflip")
						beside, flip := both[0], both[1]
						table = append(table,
							line{s.String() + ": longest gap, median", gap, "start-up + 4 durable writes", figure{took: bareStart + 4*write}},
							line{s.String() + ": longest gap, worst", worst, "start-up + 10 durable writes", figure{took: bareStart + 10*write}},
							line{s.String() + ": longest gap, median", gap, "bare exec", exec},
							line{s.String() + ": the same, by hand-over of the data", over, "bare exec", exec},
							line{s.String() + ": a server that may run twice, by hand-over", beside, "tableflip", flip})
					}
					b.ReportMetric(0, "ns/op")
					if load, err := os.ReadFile("/proc/loadavg"); err == nil {
						b.Logf("load average: %s", strings.TrimSpace(string(load)))
					}
				})
			}
		}
	}
}

// startUps restarts the idle server several times, and returns the time from each start to the first response. It
// leaves the server running.
func (v *kvd) startUps(ctx context.Context) (took []time.Duration, err error) {
	for range startUps {
		v.stop()
		one, err := v.start(ctx)
		if err != nil {
			return nil, err
		}
		took = append(took, one)
	}
	return took, nil
}

// outage measures the longest gap between responses in each upgrade, and returns the median and the worst. bareStart is
// the median duration of a plain start between the upgrades.
func outage(b *testing.B, k *kit, s shape, restart string, times int) (gap, worst figure, bareStart time.Duration) {
	ctx := b.Context()
	v, err := k.install(b.TempDir(), s.h2, restart)
	if err != nil {
		b.Fatal(err)
	}
	defer v.stop()
	if _, err := v.start(ctx); err != nil {
		b.Fatal(err)
	}
	l := begin(b, v.caller, s, k)
	defer l.stop()
	var gaps, took, waited, away, starts []time.Duration
	var cut, retired int
	for n := 1; n <= times; n++ {
		path := filepath.Join(v.dir, "next.zip")
		if err := k.pack(path, versions[n%2], uint64(n)); err != nil {
			b.Fatal(err)
		}
		failed := l.failures()
		begun := time.Now()
		gap, err := l.during(ctx, func() error {
			done, err := v.upgrade(ctx, path)
			if err != nil {
				return err
			}
			took = append(took, time.Since(begun))
			if r := done.Restart; r != nil {
				waited, away = append(waited, r.Waited), append(away, r.Away)
				cut, retired = cut+r.Cut, retired+r.Retired
			}
			return nil
		})
		if err != nil {
			b.Fatalf("upgrade %d: %v\n%s", n, err, v.log())
		}
		gaps = append(gaps, gap)
		if l.failures() != failed {
			b.Logf("upgrade %d: %d requests failed", n, l.failures()-failed)
		}
		if err := v.api.Unstage(ctx); err != nil {
			b.Fatal(err)
		}
		if n%turn == 0 || n == times {
			l.stop()
			more, err := v.startUps(ctx)
			if err != nil {
				b.Fatal(err)
			}
			starts = append(starts, more...)
			l.start(v.caller, s, k.roots)
		}
	}
	l.stop()
	bareStart = median(starts)
	gap, worst = l.figure(b, restart, median(gaps)), l.figure(b, restart, slices.Max(gaps))
	prefix := restart + "-"
	b.ReportMetric(ms(l.slowest), prefix+"slowest-ms")
	b.ReportMetric(ms(median(took)), prefix+"upgrade-ms")
	b.ReportMetric(ms(median(waited)), prefix+"drain-ms")
	b.ReportMetric(ms(median(away)), prefix+"away-ms")
	b.ReportMetric(float64(cut), prefix+"cut")
	b.ReportMetric(float64(retired), prefix+"retired")
	b.ReportMetric(ms(bareStart), prefix+"startup-ms")
	return gap, worst, bareStart
}

// plainOutages restarts the baseline server with each of the jobs alternately, -upgrades times and for at least the
// duration least. It returns the median gap of each job.
func plainOutages(b *testing.B, k *kit, s shape, least time.Duration, jobs ...string) []figure {
	figures, gaps := make([]figure, len(jobs)), make([][]time.Duration, len(jobs))
	for begun := time.Now(); len(gaps[0]) < *upgrades || time.Since(begun) < least; {
		for i, job := range jobs {
			more, l := plainTurn(b, k, s, job)
			if l.first != nil && figures[i].failed == 0 {
				b.Logf("%s: first failure: %v", job, l.first)
			}
			gaps[i] = append(gaps[i], more...)
			figures[i] = figure{median(gaps[i]), figures[i].failed + l.failed, figures[i].sent + l.sent}
		}
	}
	return figures
}

// plainTurn returns the longest gap of each restart of one turn, and its clients, stopped.
func plainTurn(b *testing.B, k *kit, s shape, job string) ([]time.Duration, *load) {
	ctx := b.Context()
	y := &baselineServer{kit: k, job: job, dir: b.TempDir()}
	defer y.stop()
	if _, err := y.start(ctx, s.h2); err != nil {
		b.Fatal(err)
	}
	l := begin(b, y.caller, s, k)
	defer l.stop()
	var gaps []time.Duration
	for n := 1; n <= turn; n++ {
		gap, err := l.during(ctx, func() error { return y.restart(ctx) })
		if err != nil {
			b.Fatalf("baseline, restart %d: %v", n, err)
		}
		gaps = append(gaps, gap)
	}
	return gaps, l
}

// begin writes the key that the clients read, and starts them.
func begin(b *testing.B, c caller, s shape, k *kit) *load {
	b.Helper()
	once := shape{h2: s.h2, fresh: true, post: true}
	if err := c.call(once.client(k.roots), once); err != nil {
		b.Fatal(err)
	}
	return startLoad(c, s, k.roots)
}

func (l *load) failures() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failed
}

// figure combines took with the load's request counts, for the server named who.
func (l *load) figure(b *testing.B, who string, took time.Duration) figure {
	if l.first != nil {
		b.Logf("%s: %d of %d requests failed, first: %v", who, l.failed, l.sent, l.first)
	}
	return figure{took, l.failed, l.sent}
}

func median(d []time.Duration) time.Duration {
	d = slices.Sorted(slices.Values(d))
	return d[len(d)/2]
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
