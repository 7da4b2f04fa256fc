package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/wait"
)

// BenchmarkRolls upgrades one cluster of three again and again, with raft's default
// timeouts and the clients of the demo. It reports medians, and those of plain restarts of
// the same members. The module bench reads its figures by their units.
func BenchmarkRolls(b *testing.B) {
	ctx := b.Context()
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	d := newTestDemo(b)
	d.Out, d.Env = io.Discard, []string{"RAFTKVD_DATA=" + filepath.Join(d.Dir, "m1", "data")}
	next := filepath.Join(d.Dir, "release", "bin", runtime.GOOS, runtime.GOARCH, product)
	must(os.MkdirAll(filepath.Dir(next), 0o755))
	writeRelease(b, d.Binary, 0, faults.None)
	must(d.Command(ctx, "upgrade", "keygen", "--no-password", "--out", "release"))
	must(d.start(ctx))

	client, err := d.newClient()
	must(err)
	var stageGaps, gaps, idleGaps, totals, bareGaps, bareTotals []ms
	var writes tally
	gapDuring := func(n int, verb, arg string) ms {
		d.load = startLoad(ctx, verb+versionName(n), pace, d.nodes, d.client)
		d.load.warm(ctx)
		must(d.Command(ctx, "upgrade", verb, arg))
		d.lostNothing(b)
		writes.Sent += d.sum.Writes.Sent
		writes.Failed += d.sum.Writes.Failed
		return d.sum.Gap
	}
	for b.Loop() {
		n := len(gaps) + 1
		if n%3 == 1 { // between the rolls, since a start takes longer as the log grows
			d.sum.BareSum = 0
			must(d.awaitHealthy(ctx))
			must(d.measureBaseline(ctx))
			bareGaps, bareTotals = append(bareGaps, d.sum.BareGap), append(bareTotals, d.sum.BareSum)
		}
		writeRelease(b, next, n, faults.None)
		must(d.Command(ctx, "upgrade", "pack", "--product", product, "--version", versionName(n),
			"--counter", strconv.Itoa(n+1), "--stored", "--out", d.Archive(), "release"))
		must(d.Command(ctx, "upgrade", "sign", "--key", "release.key", d.Archive()))
		must(d.awaitHealthy(ctx))

		stageGaps = append(stageGaps, gapDuring(n, "stage", d.Archive()))
		gaps = append(gaps, gapDuring(n, "start", "--watch"))

		s, err := client.Status(ctx)
		must(err)
		totals = append(totals, ms(s.Run.FinishedAt.Sub(*s.Run.StartedAt)))
		must(client.Unstage(ctx))
		must(os.Remove(filepath.Join(d.Dir, d.Archive())))
		if n%7 == 1 {
			d.load = startLoad(ctx, "idle"+versionName(n), pace, d.nodes, d.client)
			d.load.warm(ctx)
			must(wait.For(ctx, time.Duration(totals[n-1])))
			d.lostNothing(b)
			idleGaps = append(idleGaps, d.sum.Gap)
		}
	}
	b.Logf("longest gap of each roll: %v", gaps)
	median := func(all []ms) float64 { return float64(slices.Sorted(slices.Values(all))[len(all)/2]) / 1e6 }
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(gaps), "gap-ms")
	b.ReportMetric(median(stageGaps), "stage-gap-ms")
	b.ReportMetric(median(idleGaps), "idle-gap-ms")
	b.ReportMetric(median(totals), "roll-ms")
	b.ReportMetric(median(bareGaps), "bare-gap-ms")
	b.ReportMetric(median(bareTotals), "bare-restarts-ms")
	b.ReportMetric(float64(d.size)*float64(d.minHealthy.Milliseconds()), "min-healthy-ms")
	b.ReportMetric(float64(writes.Sent), "writes")
	b.ReportMetric(float64(writes.Failed), "failed")
}

// warm waits for the first write, and counts gaps from there: until then clients connect.
func (l *load) warm(ctx context.Context) {
	for begun := false; !begun && wait.For(ctx, pace) == nil; {
		l.mu.Lock()
		begun, l.gap = len(l.acked) > 0 || l.writes.Failed > 0, 0
		l.mu.Unlock()
	}
}
