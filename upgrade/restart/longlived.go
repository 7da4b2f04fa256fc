package restart

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
)

// Never is a value for Config.CloseAfter: a restart waits until the clients have left.
const Never time.Duration = -1

// longLived is what a drain knows of connections that do not end by themselves.
type longLived struct {
	notifiedAt atomic.Int64 // when Draining was closed
	leftToStop atomic.Bool  // the stops of AttachStop follow this drain, and end opaque connections

	// What the restart has closed since the drain began.
	closed atomic.Int64 // opaque connections and streams
	cut    atomic.Int64 // connections with other requests
}

func (l *longLived) begin(leftToStop bool) {
	l.leftToStop.Store(leftToStop)
	l.closed.Store(0)
	l.cut.Store(0)
}

// opaque reports whether nothing tells where the requests on t begin and end: it is hijacked, or
// its server is not attached.
func (t *tracker) opaque() bool {
	state := t.state.Load()
	return t.raw != nil && !t.h2c.Load() && (state == noState || http.ConnState(state) == http.StateHijacked)
}

// assess is judge with the policy for long-lived connections applied. A drain, its error and the warnings before it all
// go by its verdict. leftToStop says that the stops of AttachStop follow the drain.
func (s *Sockets) assess(t *tracker, now int64, leftToStop bool) (v verdict, seq uint64, at int64) {
	v, seq, at = t.judge(now)
	switch end, closes := s.graceEnd(t, v, leftToStop); {
	case t.raw == nil && (v == quiet || v == recent): // not ours to hold, and nothing under way on it
		return exempt, seq, 0
	case t.opaque() && s.c.CloseAfter < 0:
		return serving, seq, 0 // it fails the drain, as a request does
	case end > now:
		return inGrace, seq, end
	case closes:
		return expired, seq, 0
	case end > 0: // a stop will end it
		return exempt, seq, 0
	}
	return v, seq, at
}

// graceEnd returns until when a drain waits for t, whose verdict is v, and whether it closes t
// then. end is 0 if neither CloseAfter nor AttachStop applies to t.
func (s *Sockets) graceEnd(t *tracker, v verdict, leftToStop bool) (end int64, closes bool) {
	grace := s.c.CloseAfter
	end = s.long.notifiedAt.Load() + int64(grace)
	// Time for the first request, which a graceful stop would take for an idle connection.
	first := t.accepted + int64(s.c.Quiet)
	switch {
	case t.opaque() && grace >= 0 && leftToStop:
		return first, false
	case grace <= 0 || t.raw == nil:
		return 0, false
	case t.opaque():
		return max(end, first), true
	case v != serving:
		return 0, false
	}
	if since := t.newestOrdinary(); !since.IsZero() {
		began := min(int64(since.Sub(s.epoch)), s.long.notifiedAt.Load()+int64(s.c.Quiet)) // a drain waits no longer
		end = max(end, began+int64(s.c.DrainBound))
	}
	return end, true
}

// newestOrdinary returns when the last request began that is no stream, zero if there is none.
func (t *tracker) newestOrdinary() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	for q := t.reqs; q != nil; q = q.next {
		if q.kind == ordinary {
			return q.since
		}
	}
	return time.Time{}
}

// closeOverdue closes a connection whose grace time is over.
func (s *Sockets) closeOverdue(t *tracker) {
	if t.opaque() || t.newestOrdinary().IsZero() {
		s.long.closed.Add(1)
	} else {
		s.long.cut.Add(1)
	}
	t.askedToClose.Store(false) // it has not left by itself
	t.resetOnClose()
	t.raw.Close()
	t.markClosed()
}

// drainWarnings names the connections that would fail a drain now. stopFollows says that the stops
// of AttachStop would follow it.
func (s *Sockets) drainWarnings(ctx context.Context, stopFollows bool) (list []error) {
	if s.c.CutRequests {
		return nil
	}
	const appAdvice = "The application can have a restart close them: restart.Config.CloseAfter."
	if busy := s.lastingConnections(ctx, stopFollows); len(busy) > 0 {
		list = append(list, fixable{
			error: fmt.Errorf("%s in use (%s): if that continues, new clients wait %v, and then the upgrade fails",
				humanize.Count(len(busy), "connection stays", "connections stay"), describePeers(busy), s.c.DrainBound),
			text: "Disconnect these clients for the upgrade. " + appAdvice,
		})
	}
	if open := s.lastingRequests(stopFollows); len(open) > 0 {
		list = append(list, fixable{
			error: fmt.Errorf("%s open (%s): unless the server ends such requests when it drains, "+
				"new clients would wait %v, and then the upgrade fails",
				humanize.Count(len(open), "request stays", "requests stay"), describeRequests(open), s.c.DrainBound),
			text: "Let these requests finish, or disconnect their clients for the upgrade. " + appAdvice,
		})
	}
	return list
}

// lastingConnections returns the opaque connections that keep a drain waiting now, and still do
// after Quiet.
func (s *Sockets) lastingConnections(ctx context.Context, stopFollows bool) []*tracker {
	harmless := func(t *tracker) bool {
		v, _, _ := s.assess(t, s.now(), stopFollows)
		return isClosed(t.closed) || !t.opaque() || !v.blocks()
	}
	list := slices.DeleteFunc(s.connections(), harmless)
	if len(list) == 0 || sleepContext(ctx, s.c.Quiet) != nil {
		return nil
	}
	return slices.DeleteFunc(list, harmless)
}

// lastingRequests returns those that a drain would wait for, if they are event streams or have lasted DrainBound.
func (s *Sockets) lastingRequests(stopFollows bool) (list []Request) {
	for _, t := range s.connections() {
		if v, _, _ := s.assess(t, s.now(), stopFollows); v.blocks() && !t.opaque() {
			list = t.appendRequests(list, func(q *request) bool {
				return !q.poll && (q.kind != ordinary || time.Since(q.since) > s.c.DrainBound)
			})
		}
	}
	sortByAge(list)
	return list
}

// describePeers says who is connected where, for the oldest connections of list.
func describePeers(list []*tracker) string {
	slices.SortFunc(list, func(a, b *tracker) int { return cmp.Compare(a.accepted, b.accepted) })
	return joinFirst(list, func(t *tracker) string {
		if from, ok := t.raw.RemoteAddr().(*net.TCPAddr); ok {
			return fmt.Sprintf("from %v to %v", from, t.raw.LocalAddr())
		}
		return fmt.Sprintf("to %v", t.raw.LocalAddr())
	})
}

// joinFirst names the first elements of list, and counts the others.
func joinFirst[T any](list []T, name func(T) string) string {
	const most = 5
	var names []string
	for _, v := range list[:min(len(list), most)] {
		names = append(names, name(v))
	}
	if len(list) > most {
		names = append(names, fmt.Sprintf("%d more", len(list)-most))
	}
	return strings.Join(names, ", ")
}
