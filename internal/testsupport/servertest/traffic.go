package servertest

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"
)

// Traffic is what one client has observed.
type Traffic struct {
	Sent, Failed int
	FirstError   error
	LongestGap   time.Duration // without a successful request
}

// StartTraffic calls request in a loop, until stop is called or the test ends. The last request begins after the
// call of stop.
func (s *Server) StartTraffic(request func() error) (stop func() Traffic) {
	var seen Traffic
	var stopping atomic.Bool
	var client sync.WaitGroup
	client.Go(func() {
		for success, last := time.Now(), false; !last; time.Sleep(5 * time.Millisecond) {
			last = stopping.Load()
			err := request()
			seen.Sent++
			seen.LongestGap = max(seen.LongestGap, time.Since(success))
			if err == nil {
				success = time.Now()
			} else {
				seen.Failed, seen.FirstError = seen.Failed+1, cmp.Or(seen.FirstError, err)
			}
		}
	})
	stop = func() Traffic { stopping.Store(true); client.Wait(); return seen }
	s.Cleanup(func() { stop() })
	return stop
}
