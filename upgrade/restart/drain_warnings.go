package restart

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
)

// drainWarnings returns warnings about the connections and requests that would make a drain fail now. stopFollows is
// true if the functions of AttachStop would run after the drain.
func (s *Sockets) drainWarnings(ctx context.Context, stopFollows bool) (list []error) {
	if s.config().CutRequests {
		return nil
	}

	const appAdvice = "The application can have a restart close them: restart.Config.CloseAfter."
	busy := s.lastingConnections(ctx, stopFollows)
	open := s.lastingRequests(stopFollows)
	awaited := s.lastingTransfers()
	s.logClients(slices.Concat(open, awaited), busy)

	if len(busy) > 0 {
		list = append(list, fixable{
			error: fmt.Errorf("%s in use (%s): if that continues, new clients wait %v, and then the upgrade fails",
				humanize.Count(len(busy), "connection stays", "connections stay"), describePorts(busy),
				s.config().DrainBound),
			text: "Disconnect these clients for the upgrade; the server's log names them. " + appAdvice,
		})
	}

	if len(open) > 0 {
		list = append(list, fixable{
			error: fmt.Errorf("%s open (%s): unless the server ends such requests when it drains, "+
				"new clients would wait %v in each attempt, and then the upgrade fails",
				humanize.Count(len(open), "request stays", "requests stay"), describeRequests(open),
				s.config().DrainBound),
			text: "Let these requests finish, or disconnect their clients for the upgrade. " + appAdvice,
		})
	}

	if len(awaited) > 0 {
		list = append(list, fixable{
			error: fmt.Errorf("%s in progress (%s): unless the server ends such requests when it drains, "+
				"the upgrade waits for them while the server keeps serving, for at most BusyTimeout",
				humanize.Count(len(awaited), "long request is", "long requests are"), describeRequests(awaited)),
			text: "Let these requests finish. The application can avoid the wait with CloseAfter or HandOver.",
		})
	}
	return list
}

// lastingConnections returns the hijacked or non-HTTP connections that would block a drain both now and after a wait of
// Config.Quiet, for a warning before the upgrade. stopFollows is true if the application's stop functions would run
// after the drain.
func (s *Sockets) lastingConnections(ctx context.Context, stopFollows bool) []*tracker {
	harmless := func(t *tracker) bool {
		v, _, _ := s.assess(t, s.now(), stopFollows)
		return isClosed(t.closed) || !t.opaque() || !v.blocks()
	}
	list := slices.DeleteFunc(s.connections(), harmless)
	if len(list) == 0 || sleepContext(ctx, s.config().Quiet) != nil {
		return nil
	}
	return slices.DeleteFunc(list, harmless)
}

// lastingRequests returns the requests that are likely to block a drain: event streams that it may not close, and
// requests older than DrainBound that make no progress. They are listed in a warning before the upgrade. stopFollows is
// true if the application's stop functions would run after the drain.
func (s *Sockets) lastingRequests(stopFollows bool) (list []pendingRequest) {
	now := s.now()
	for _, t := range s.connections() {
		// Skip opaque (hijacked or non-HTTP) connections, whose requests the library cannot see.
		if v, _, _ := s.assess(t, now, stopFollows); !v.blocks() || t.opaque() {
			continue
		}
		list = t.appendRequests(list, func(q *request) bool {
			if q.kind == eventStream {
				return q.cancel == nil
			}
			return !q.poll && time.Since(q.since) > s.config().DrainBound && !t.isTransfer(q, now)
		})
	}
	sortByAge(list)
	return list
}

// lastingTransfers returns the transfers that are too long for a drain, for a warning before the upgrade.
func (s *Sockets) lastingTransfers() (list []pendingRequest) {
	for _, t := range s.listTransfers() {
		if t.outlasts(s.config().DrainBound) {
			list = append(list, t.pendingRequest)
		}
	}
	return list
}

// joinFirst joins the names of the first five elements of list with commas, followed by the number of remaining ones.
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
