//go:build unix

package restart

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/linger"
	"github.com/leaderlast/leaderlast/internal/startup"
)

// A retirement is the time in which the old process of a hand-over finishes its work.
type retirement struct {
	until  time.Time     // the end of Linger
	done   chan struct{} // closed when the work has ended, and report and cut are set
	report Report
	cut    string // describes the work that was not finished
	inStop atomic.Bool
}

// retire starts finishing the old process's connections and jobs in the background after a hand-over, and returns a
// handle for awaiting that. Connections get the time Linger, unless the server was already drained to release its
// resources. Later calls return the same handle.
func (h *handOver) retire(ctx context.Context) *retirement {
	if h.retirement != nil {
		return h.retirement
	}
	r := &retirement{until: time.Now(), done: make(chan struct{})}
	h.retirement = r
	if !h.released {
		r.until = r.until.Add(h.c.Linger)
	}
	clients, endClients := h.retirementContext(ctx, r.until, 0)
	stops, endStops := h.retirementContext(ctx, r.until.Add(h.stopTimeout()), hurriedStop)

	// Event streams may linger like other connections, but do not delay a process that is asked to stop.
	keepStreams := context.AfterFunc(h.stopEarly, func() { h.s.keepEndingStreams(clients) })

	go func() {
		defer close(r.done)
		defer keepStreams()
		defer endClients()
		defer endStops()
		h.finishWork(clients, stops)
	}()
	return r
}

// awaitRetirement waits until the old process has finished its work, and reports any unfinished work to the engine.
func (h *handOver) awaitRetirement() {
	<-h.retirement.done
	if h.hooks.End != nil {
		h.hooks.End(h.retirement.cut)
	}
}

// hurriedStop is the extra time that stop functions get, after connections are closed, if a process is stopped early.
const hurriedStop = 5 * time.Second

// stopTimeout returns the time limit for the old process's stop functions, which is at least minStopTimeout.
func (h *handOver) stopTimeout() time.Duration { return max(minStopTimeout, h.hooks.StopTimeout) }

// retirementContext returns a context that limits the old process's remaining work after a hand-over. It has the values
// of ctx and the deadline at. If this process is asked to stop early, the context ends sooner: after the connections'
// grace period plus extra.
func (h *handOver) retirementContext(ctx context.Context, at time.Time, extra time.Duration) (context.Context, func()) {
	late := fmt.Errorf("its time was up (HandOverConfig.Linger is %v)", h.c.Linger)
	ctx, release := context.WithDeadlineCause(context.WithoutCancel(ctx), at, late)
	ctx, cancel := context.WithCancelCause(ctx)
	graces := map[context.Context]time.Duration{h.stopEarly: h.s.config().DrainBound, h.urgent: h.s.config().Quiet}
	for reason, grace := range graces {
		context.AfterFunc(reason, func() { time.AfterFunc(grace+extra, func() { cancel(context.Cause(h.stopEarly)) }) })
	}
	return ctx, func() { cancel(nil); release() }
}

// finishWork waits for the old process's connections to close until clientsCtx ends, and runs its stop functions under
// stopsCtx. It stores the counts and a description of unfinished work in h.retirement.
func (h *handOver) finishWork(clientsCtx, stopsCtx context.Context) {
	s := h.s
	retirement := h.retirement

	// A hand-over that has called the Release hook has drained the clients before. Any other still has clients.
	if !h.released {
		h.dismissClients(clientsCtx, stopsCtx)
	}

	retirement.inStop.Store(true)
	var stopErr error
	if s.stops.attached() {
		stopErr = s.runStops(stopsCtx)
	}

	// This call also records the waiting time, which does not include the Stop hook.
	closedConns := h.countFinalConnections()

	if h.c.Stop != nil {
		hookCtx, cancel := h.retirementContext(stopsCtx, time.Now().Add(h.stopTimeout()), 0)
		stopErr = errors.Join(stopErr, s.runStop(hookCtx, h.c.Stop))
		cancel()
	}

	// Both branches describe the unfinished work in retirement.cut.
	if h.released {
		h.reportWorkAfterDrain(stopsCtx, stopErr)
	} else {
		retirement.cut = s.describeLostWork(stopsCtx, closedConns, stopErr)
		if why := context.Cause(clientsCtx); why != nil && retirement.cut != "" {
			retirement.cut += ", because " + why.Error()
		}
	}

	if retirement.cut != "" {
		s.config().Logger.Warn("restart: the old process has cut work after its hand-over", "it", retirement.cut)
	}
}

// countFinalConnections stores in the old process's report how long it has waited, and what became of its connections.
// It returns the number of those that are cut or hijacked, whose work is lost.
func (h *handOver) countFinalConnections() (lost int) {
	report := &h.retirement.report
	report.Waited = time.Since(h.begun)

	idle, cut, hijacked := h.s.countConns()
	report.Retired = int(h.s.retired.Load()) + idle
	report.Cut = cut
	report.Hijacked = hijacked
	return cut + hijacked
}

// reportWorkAfterDrain completes h.retirement for a hand-over that drained before it started the successor. The wait
// that counts is the drain's. Closed connections are omitted, because the successor has already reported them.
func (h *handOver) reportWorkAfterDrain(stopsCtx context.Context, stopErr error) {
	s := h.s
	s.mu.Lock()
	h.retirement.report.Waited = s.drain.waited
	s.mu.Unlock()

	const closedConns = 0
	h.retirement.cut = s.describeLostWork(stopsCtx, closedConns, stopErr)
}

// dismissClients stops the servers of the old process, and waits for its clients to disconnect. The contexts are those
// of finishWork.
func (h *handOver) dismissClients(clients, stops context.Context) {
	s := h.s
	if h.hooks.StopServers != nil {
		// The Shutdown of an http.Server would drop the next request of a busy connection.
		poll(clients, func() bool {
			allAsked := s.countKeepAlive(s.connections()) == 0
			return allAsked || time.Since(h.begun) >= s.config().Quiet
		})
		h.hooks.StopServers(stops)
	}

	s.awaitLingering(clients, h.hooks.CloseIdle)
	s.stops.linger = clients
}

// describeLostWork returns what the old process leaves unfinished, or "" if there is nothing. stops is the context of
// its stop functions, and stopErr their result.
func (s *Sockets) describeLostWork(stops context.Context, closedConns int, stopErr error) string {
	var lost []string
	if closedConns > 0 {
		lost = append(lost, "closed "+humanize.Count(closedConns, "connection", "connections"))
	}
	if jobs := s.meter.OpenJobs(); jobs > 0 {
		lost = append(lost, "left "+humanize.Count(jobs, "job", "jobs")+" unfinished")
	}
	if pipes := describeClosedPipes(s.withPipes(startup.Children())); pipes != "" {
		lost = append(lost, pipes)
	}

	if stopErr != nil {
		if stops.Err() != nil {
			lost = append(lost, "did not finish its stop functions")
		} else {
			lost = append(lost, "did not stop cleanly ("+strings.ReplaceAll(stopErr.Error(), "\n", "; ")+")")
		}
	}
	return strings.Join(lost, " and ")
}

// standbyWork counts the jobs and connections that would be lost if the old process were killed while it stands by.
// Idle connections do not count.
func (h *handOver) standbyWork() linger.Work {
	work := linger.Work{Jobs: h.s.meter.OpenJobs()}
	for _, t := range h.s.connections() {
		verdict, _, _ := t.judge(h.s.now())
		hasRequests := verdict == serving && !t.onlyPolls()
		if hasRequests || verdict == unlisted || t.opaque() {
			work.Connections++
		}
	}
	return work
}

// remainingWork returns the connections and jobs that the old process still has open after a hand-over, and its
// deadline, for the status. Once no connection is left, the deadline is that of the stop functions.
func (h *handOver) remainingWork() linger.Work {
	w := linger.Work{
		Connections: len(h.s.connections()), Jobs: h.s.meter.OpenJobs(), Until: h.retirement.until,
		InStop: h.retirement.inStop.Load(), Hurried: h.stopEarly.Err() != nil,
	}
	if w.Connections == 0 {
		w.Until = w.Until.Add(h.stopTimeout())
	}
	return w
}

// awaitLingering waits, in the old process of a hand-over, until ctx ends or all clients have disconnected, except
// those that only the application's stop functions can disconnect. With closeIdle it closes idle HTTP connections.
func (s *Sockets) awaitLingering(ctx context.Context, closeIdle bool) {
	hasStops := s.stops.attached()
	allGone := poll(ctx, func() bool {
		remaining := 0
		for _, t := range s.connections() {
			verdict, _, _ := t.judge(s.now())
			switch {
			case closeIdle && t.closableWhenIdle(verdict):
				t.closeAsRetired()
			case hasStops && s.needsStopFunction(t, verdict):
				// Waiting would not help.
			default:
				remaining++
			}
		}
		return remaining == 0
	})
	if !allGone {
		s.cutOffLingering(ctx)
	}
}

// cutOffLingering stops serving the clients that remain when the old process of a hand-over has waited long enough.
func (s *Sockets) cutOffLingering(ctx context.Context) {
	// Stop reading from the idle connections, so that no request begins that would get no answer.
	freezeCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.config().Quiet+freezeTimeout)
	defer cancel()
	poll(freezeCtx, func() bool {
		const overdue = false
		_, unsettled, _, _ := s.settle(overdue)
		return unsettled == 0
	})

	// Close the busy ones, or else a server's Shutdown would wait for them.
	s.closeAll(func(t *tracker) bool {
		verdict, _, _ := t.judge(s.now())
		if t.raw == nil {
			return false
		}
		return verdict == serving || t.opaque() // opaque: hijacked or non-HTTP, so possibly busy
	})
}

// needsStopFunction reports whether t, whose state is v, is left for the application's stop functions to disconnect.
func (s *Sockets) needsStopFunction(t *tracker, v verdict) bool {
	if t.state.Load() != noState {
		return false // it belongs to an attached server
	}

	// A stop function would mistake a new connection for an idle one.
	isNew := v == recent && s.now()-t.accepted < int64(s.config().Quiet)
	return !isNew
}
