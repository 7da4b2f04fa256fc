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

// KeepRequesting requests path again and again. wantNoFailure ends that.
func (s *Server) KeepRequesting(path string) (wantNoFailure func()) {
	return s.WantNoFailure(func() error {
		_, err := s.Get(path)
		return err
	})
}

// WantNoFailure is like StartTraffic, but stop fails the test if a request has failed.
func (s *Server) WantNoFailure(request func() error) (stop func()) {
	stopTraffic := s.StartTraffic(request)
	return func() {
		s.Helper()
		if seen := stopTraffic(); seen.Failed > 0 {
			s.Errorf("%d of %d requests have failed: %v", seen.Failed, seen.Sent, seen.FirstError)
		}
	}
}
