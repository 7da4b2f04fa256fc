package downtime

import (
	"net/http"
	"os"
	"testing"
	"time"
)

// BenchmarkSilentRequest reports the longest wait of another client during an upgrade, beside a request that is silent
// for a minute, and without one.
func BenchmarkSilentRequest(b *testing.B) {
	for name, silent := range map[string]bool{"none": false, "60s": true} {
		b.Run(name, func(b *testing.B) {
			var longest time.Duration
			var failures int
			for b.Loop() {
				s := install(b)
				s.Launch()
				if silent {
					s.requestReport(http.MethodGet)
					done := time.AfterFunc(time.Minute, func() { _ = os.WriteFile(s.Path(previous+" has the report"), nil, 0o644) })
					b.Cleanup(func() { done.Stop() })
				}

				stop := s.StartTraffic(func() error {
					_, err := s.Get("/page")
					return err
				})
				if _, code := s.Begin(s.Upgrade("--yes", s.Release))(); code != 0 {
					failures++
				}
				longest = max(longest, stop().LongestGap)
			}
			b.ReportMetric(float64(longest.Milliseconds()), "ms-longest-wait")
			b.ReportMetric(float64(failures), "failed-upgrades")
		})
	}
}

// BenchmarkShutdownBesideAStream reports the longest time from SIGTERM to the exit, with an open event stream.
func BenchmarkShutdownBesideAStream(b *testing.B) {
	var longest time.Duration
	for b.Loop() {
		s := install(b)
		s.Launch()
		s.download("/events")

		began := time.Now()
		s.Must(s.Terminate())
		longest = max(longest, time.Since(began))
	}
	b.ReportMetric(float64(longest.Milliseconds()), "ms-to-exit")
}
