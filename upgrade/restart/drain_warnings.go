package restart

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/limits"
)

// drainWarnings returns warnings about the connections and requests that would make a drain fail now. stopFollows is
// true if the functions of AttachStop would run after the drain.
func (s *Sockets) drainWarnings(ctx context.Context, stopFollows bool) (list []error) {
	if s.config().CutRequests {
		return nil
	}

	const appAdvice = "The application can have a restart close them: restart.Config.CloseAfter."
	busy := s.lastingConnections(ctx, stopFollows)
	open := s.lastingEventStreams()
	transfers, silent := s.lastingRequests()
	s.logClients(slices.Concat(open, transfers, silent), busy)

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
				"new clients would wait %v, and then the upgrade fails",
				humanize.Count(len(open), "request stays", "requests stay"), describeRequests(open),
				s.config().DrainBound),
			text: "Let these requests finish, or disconnect their clients for the upgrade. " + appAdvice,
		})
	}

	if len(transfers) > 0 {
		list = append(list, fixable{
			error: fmt.Errorf("%s in progress (%s): unless the server ends such requests when it drains, "+
				"the upgrade waits for them while the server keeps serving, for at most BusyTimeout",
				humanize.Count(len(transfers), "long request is", "long requests are"), describeRequests(transfers)),
			text: "Let these requests finish. The application can avoid the wait with CloseAfter or HandOver.",
		})
	}

	if len(silent) > 0 {
		outcome := "then it aborts a GET or HEAD, and fails because of any other"
		if s.config().CloseAfter == Never {
			outcome = "then it fails"
		}
		list = append(list, fixable{
			error: fmt.Errorf("%s open without progress (%s): unless the server ends such requests when it drains, "+
				"the upgrade waits for them while the server keeps serving, for at most %v; %s",
				humanize.Count(len(silent), "request stays", "requests stay"), describeRequests(silent),
				limits.SilentRequestWait, outcome),
			text: "Let these requests finish, or disconnect their clients for the upgrade. " + appAdvice,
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

// lastingEventStreams returns the event streams that a drain may not end, for a warning before the upgrade.
func (s *Sockets) lastingEventStreams() (list []pendingRequest) {
	if s.config().CloseAfter != Never {
		return nil
	}
	for _, t := range s.connections() {
		list = t.appendRequests(list, func(q *request) bool { return q.kind == eventStream })
	}
	sortByAge(list)
	return list
}

// lastingRequests returns the slow requests that are too long for a drain, for a warning before the upgrade.
func (s *Sockets) lastingRequests() (transfers, silent []pendingRequest) {
	for _, r := range s.listSlowRequests() {
		switch {
		case !r.outlasts(s.config().DrainBound):
		case r.silent:
			silent = append(silent, r.pendingRequest)
		default:
			transfers = append(transfers, r.pendingRequest)
		}
	}
	return transfers, silent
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
