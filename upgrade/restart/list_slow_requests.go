package restart

import (
	"cmp"
	"fmt"
	"net/http"
	"sort"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
)

// A slowRequest describes, at one moment, a request that has lasted for minSlowAge. It is either a transfer, which makes
// progress, or silent. A transfer is a download, an upload, or a stream other than an event stream.
type slowRequest struct {
	pendingRequest
	id requestID
	q  *request // nil for the tail of a download

	silent    bool
	answering bool          // it is no transfer yet, because its response has only just begun
	movedAt   time.Time     // when it last made progress; zero if it never has
	left      time.Duration // the estimate of timeLeft
	mayEnd    bool          // the application may end it when a drain begins
}

// A requestID identifies a request, and also its tail after the handler has returned.
type requestID struct {
	conn  *tracker
	since time.Time
}

// outlasts reports whether the transfer is likely to need more than bound. Without an estimate, its age has to do.
func (r slowRequest) outlasts(bound time.Duration) bool { return cmp.Or(r.left, r.Age) > bound }

// onlyReads reports whether the request has a method that changes nothing, so that its client can repeat it.
func (r slowRequest) onlyReads() bool {
	return r.Method == http.MethodGet || r.Method == http.MethodHead
}

// cutsSlowRequests reports whether the application has chosen to cut slow requests rather than to wait for them.
func (c *Config) cutsSlowRequests() bool { return c.CutRequests || c.CloseAfter > 0 }

// listSlowRequests returns the current slow requests, oldest first, or none if a drain would cut them.
func (s *Sockets) listSlowRequests() (list []slowRequest) {
	if s.config().cutsSlowRequests() {
		return nil
	}

	now := s.now()
	for _, t := range s.connections() {
		list = t.appendSlowRequests(list, now)
	}

	sort.SliceStable(list, func(i, j int) bool { return list[i].Age > list[j].Age })
	return list
}

// appendSlowRequests appends the slow requests on t to list.
func (t *tracker) appendSlowRequests(list []slowRequest, now int64) []slowRequest {
	t.mu.Lock()
	defer t.mu.Unlock()

	for q := t.reqs; q != nil; q = q.next {
		if t.delaysDrain(q) && time.Since(q.since) >= minSlowAge {
			list = append(list, t.describeSlow(q, now))
		}
	}
	if t.tailAdvances(now) {
		download := t.tail.request(time.Duration(now - t.tail.respondedAt))
		list = append(list, slowRequest{pendingRequest: download, id: requestID{t, t.tail.since}})
	}
	return list
}

// delaysDrain reports whether a drain would wait for q. A drain ends event streams and the library's own long polls,
// and ignores a handler that has hijacked its connection. t.mu must be held.
func (t *tracker) delaysDrain(q *request) bool {
	hijacked := t.h2c.Load() || http.ConnState(t.state.Load()) == http.StateHijacked
	return !hijacked && !q.poll && q.kind != eventStream
}

// describeSlow returns the current state of the slow request q. t.mu must be held.
func (t *tracker) describeSlow(q *request, now int64) slowRequest {
	silent := !t.advances(q, now)
	var movedAt time.Time
	if at := max(t.lastMove(q), q.respondedAt); at != 0 {
		movedAt = t.s.epoch.Add(time.Duration(at))
	}

	return slowRequest{
		pendingRequest: q.describe(),
		id:             requestID{t, q.since},
		q:              q,

		silent:    silent,
		answering: q.isAnswering(now),
		movedAt:   movedAt,
		left:      t.timeLeft(q, now),
		mayEnd:    t.s.slow.mayEnd(q, silent),
	}
}

// hasYoungRequest reports whether a request that began before the given time has neither ended nor become slow.
func (s *Sockets) hasYoungRequest(before time.Time) bool {
	for _, t := range s.connections() {
		isYoung := func(q *request) bool {
			return t.delaysDrain(q) && q.since.Before(before) && time.Since(q.since) < minSlowAge
		}
		if t.appendRequests(nil, isYoung) != nil {
			return true
		}
	}
	return false
}

// describeSlowRequests names the requests in list, or returns "" if there are none. The text has no times, because each
// change of it is written to the record.
func describeSlowRequests(list []slowRequest) string {
	if len(list) == 0 {
		return ""
	}

	oldest := fmt.Sprintf("%.120s", list[0].route())
	if len(list) == 1 {
		return "a long request is in progress: " + oldest
	}
	return "long requests are in progress: " + oldest + " and " + humanize.Count(len(list)-1, "other", "others")
}

// splitSlow returns the requests in list and their connections.
func splitSlow(list []slowRequest) (requests []pendingRequest, conns []*tracker) {
	for _, r := range list {
		requests = append(requests, r.pendingRequest)
		conns = append(conns, r.id.conn)
	}
	return requests, conns
}
