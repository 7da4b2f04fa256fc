package canary

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// A service is what a restart needs to know about how the running binary treats its clients.
type service struct {
	failingSeconds int       // consecutive seconds with traffic in which most requests got no answer, or an error
	hungAt         time.Time // the time of the last verdict that requests hang; zero after another verdict
}

// add takes the next second of traffic into account.
func (s *service) add(second traffic.Sample) {
	var all traffic.Counts
	for _, route := range second.Routes {
		all.Add(route)
	}

	answered := all.Good + all.Rejected
	switch {
	case 2*answered < all.Begun:
		s.failingSeconds++
	case answered > 0:
		s.failingSeconds = 0
	}
}

// FailsMostRequests reports whether the running binary currently fails most of its requests, or leaves them hanging.
func (a *Analyzer) FailsMostRequests() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.service.failingSeconds >= limits.AlreadyFailing
}

// NoteHang records another monitor's verdict that the requests of the running binary hang.
func (a *Analyzer) NoteHang() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.service.hungAt = time.Now()
}

// RequestsHang reports whether the last verdict on the running binary was that its requests hang. It outlasts the
// analysis, which ends when a rollback begins.
func (a *Analyzer) RequestsHang() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.service.hungAt.IsZero() && time.Since(a.service.hungAt) < limits.ObservationTime
}
