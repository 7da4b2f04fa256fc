package main

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// BenchmarkFetchByWave times "upgrade FILE --waves 1,5%,25%" on real servers behind a HAProxy, from the beginning of
// the command, with default settings and without the canary's hold. With --fetch-by-wave, the canary of the large
// fleet should restart within 1.5 times the time that it takes in the small one. The large fleet should finish within
// 0.85 times the time that it takes without the flag. No request should fail. 100 members need 10 GB of disk:
//
//	go -C examples/fleet test -run '^$' -bench FetchByWave/members=100 -benchtime 1x -timeout 1h -v
func BenchmarkFetchByWave(b *testing.B) {
	for _, n := range []int{20, 100} {
		b.Run(fmt.Sprintf("members=%d", n), func(b *testing.B) {
			var small, large, atOnce uploadTimes
			current := func(b *testing.B, n int) uploadTimes {
				return timeUpload(b, n, builds.Binary(b, v0), builds.Archive(b, v1),
					"--fetch-by-wave", "--skip-check", "canary-analysis")
			}
			b.Run("against=10", func(b *testing.B) { small = current(b, 10) })
			b.Run("against=all-at-once", func(b *testing.B) {
				atOnce = timeUpload(b, n, builds.Binary(b, v0), builds.Archive(b, v1),
					"--skip-check", "canary-analysis")
			})
			b.Run("by-wave", func(b *testing.B) {
				large = current(b, n)
				if small.canary > 0 && atOnce.finished > 0 {
					b.ReportMetric(large.canary.Seconds()/small.canary.Seconds(), "canary-ratio")
					b.ReportMetric(large.finished.Seconds()/atOnce.finished.Seconds(), "finished-ratio")
				}
			})
		})
	}
}

// uploadTimes count from the beginning of the command.
type uploadTimes struct{ canary, finished time.Duration }

// timeUpload upgrades n members that run binary to archive.
func timeUpload(b *testing.B, n int, binary, archive string, flags ...string) uploadTimes {
	if b.N > 1 {
		b.Skip("one pass counts all: use -benchtime 1x")
	}
	tool := haproxyTool(b)
	f := newFleet(b, ownPostgres(b).URL(), rehearsal{Traced: true})
	for range n {
		f.machineWith(binary).start()
	}
	f.settled(v0, f.members...)
	syscall.Sync() // or else the canary's first fsync waits for the gigabytes that the set-up has written
	addr, operator := f.haproxy(tool, "inter 1s pool-max-conn 0"), f.members[0]
	load := startLoad(b.Context(), 4, 100*time.Millisecond, func() error { return order(context.Background(), addr) })

	begin, args := time.Now(), append([]string{archive, "--waves", "1,5%,25%"}, flags...)
	if out, err := operator.command(b.Context(), args...).CombinedOutput(); err != nil { // may outlast patience
		b.Fatalf("upgrade: %v\n%s", err, out)
	}
	seen := load.Stop()
	sent, failed := seen.Sent, seen.Failures
	s := operator.ends("finished")
	f.settled(v1, f.members...)

	won, _ := f.swaps()
	waves := wavesOf(won)
	back := slices.IndexFunc(won, func(s swap) bool {
		return len(s.Turns) > 0 && s.Turns[0].State == tracking.Rejoining
	})
	times := uploadTimes{canary: won[back].At.Sub(begin), finished: s.Run.FinishedAt.Sub(begin)}
	b.Log("\n" + timeline(waves, begin))
	if len(failed) > 0 {
		b.Errorf("the first request that failed: %v", failed[0])
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(s.Run.StartedAt.Sub(begin).Seconds(), "started-s")
	b.ReportMetric(times.canary.Seconds(), "canary-s")
	b.ReportMetric(times.finished.Seconds(), "finished-s")
	b.ReportMetric(float64(sent), "requests")
	b.ReportMetric(float64(len(failed)), "failed")
	return times
}
