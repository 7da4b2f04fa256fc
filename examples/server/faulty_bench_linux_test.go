package main

import (
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
)

// BenchmarkAutomaticRollback measures the time from the crash of a faulty release until the old version responds, for
// each restart method. The baseline is a plain start of the old version. The time includes the supervisor's delay
// (ms/backoff), but the ratio does not.
func BenchmarkAutomaticRollback(b *testing.B) {
	for _, method := range []string{"exec", "hand-over", "exit"} {
		b.Run(method, func(b *testing.B) {
			var back, bare time.Duration
			for b.Loop() {
				bare += bareStart(b)
				back += rollbackOutage(b, method)
			}
			pause := backOff
			if method == "hand-over" {
				pause = 0 // there is no supervisor
			}
			ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 / float64(b.N) }
			b.ReportMetric(ms(back), "ms/put-back")
			b.ReportMetric(ms(bare), "ms/bare-start")
			b.ReportMetric(ms(pause)*float64(b.N), "ms/backoff")
			b.ReportMetric((ms(back)-ms(pause)*float64(b.N))/ms(bare), "ratio")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// answers waits until the server has answered a new request, and returns the time.
func (h *deployment) answers() time.Time {
	h.t.Helper()
	for limit := time.Now().Add(patience); time.Now().Before(limit); time.Sleep(200 * time.Microsecond) {
		if g, err := h.try(h.t.Context(), "GET", "info", nil); err == nil && g.status == 200 {
			return time.Now()
		}
	}
	h.t.Fatal("nobody answers")
	return time.Time{}
}

// bareStart returns how long the old version takes from its start to its first response.
func bareStart(b *testing.B) time.Duration {
	h := install(b, b.TempDir(), 0, 0)
	h.serve() // once, so that its directory is made
	h.put("color", "blue")
	h.signal(syscall.SIGINT)
	h.gone()
	h.cmd, h.ended = h.command(), make(chan struct{})
	close(h.ended)
	begun := time.Now()
	if err := h.cmd.Start(); err != nil {
		b.Fatal(err)
	}
	took := h.answers().Sub(begun)
	h.cmd.Process.Signal(os.Interrupt)
	h.cmd.Wait()
	return took
}

// rollbackOutage returns the length of the outage after a release exits at startup.
func rollbackOutage(b *testing.B, method string) time.Duration {
	h := install(b, b.TempDir(), 0, 0)
	h.args = []string{"--restart", method, "--start-limit", "1"}
	if method == "hand-over" {
		h.serve()
	} else {
		h.args = append(h.args, "--supervised")
		h.supervise(0)
	}
	h.put("color", "blue")
	log := h.begin(faults.ExitsAtOnce)
	h.await(log, "spoilt:")
	died := time.Now()
	took := h.answers().Sub(died)
	h.failed(log, "")
	return took
}

// BenchmarkBadSuccessor counts failed requests, each on a new connection, during a hand-over to a faulty release and
// its rollback. None fail if the release never accepts connections. Otherwise it may lose those that it has accepted.
func BenchmarkBadSuccessor(b *testing.B) {
	for _, w := range []faults.Kind{faults.ExitsAtOnce, faults.Hangs, faults.Start, faults.ExitsLate, faults.NeverReady} {
		b.Run(string(w), func(b *testing.B) {
			var all requestStats
			for b.Loop() {
				h := install(b, b.TempDir(), 0, 0)
				h.env = h.marked()
				h.args = []string{"--restart", "hand-over", "--confirm-timeout", "2s"}
				if w == faults.ExitsLate {
					h.args = append(h.args, "--min-healthy", "5s", "--confirm-timeout", "1m")
				}
				h.serve()
				clients := h.startRequests()
				h.failed(h.begin(w), "")
				got := clients()
				all.sent, all.failed, all.gap = all.sent+got.sent, all.failed+got.failed, max(all.gap, got.gap)
				if all.first == "" {
					all.first = got.first
				}
			}
			if all.first != "" {
				b.Log(all)
			}
			b.ReportMetric(float64(all.sent), "requests")
			b.ReportMetric(float64(all.failed), "failed")
			b.ReportMetric(float64(all.gap.Milliseconds()), "ms/longest-wait")
			b.ReportMetric(0, "ns/op")
		})
	}
}
