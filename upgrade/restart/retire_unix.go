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
	go func() {
		defer close(r.done)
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
	for reason, grace := range map[context.Context]time.Duration{h.stopEarly: h.s.c.DrainBound, h.urgent: h.s.c.Quiet} {
		context.AfterFunc(reason, func() { time.AfterFunc(grace+extra, func() { cancel(context.Cause(h.stopEarly)) }) })
	}
	return ctx, func() { cancel(nil); release() }
}

// finishWork waits for the old process's connections to close, and runs its stop functions. The contexts clients and
// stops limit those two waits. It stores the counts and a description of unfinished work in h.retirement.
func (h *handOver) finishWork(clients, stops context.Context) {
	s := h.s
	r := h.retirement
	if !h.released {
		if h.hooks.StopServers != nil {
			// The Shutdown of an http.Server would drop the next request of a busy connection.
			poll(clients, func() bool { return s.countKeepAlive(s.connections()) == 0 || time.Since(h.begun) >= s.c.Quiet })
			h.hooks.StopServers(stops)
		}
		s.awaitLingering(clients, h.hooks.CloseIdle)
		s.stops.linger = clients
	}
	r.inStop.Store(true)
	var err error
	if s.stops.attached() {
		err = s.runStops(stops)
	}
	r.report.Waited = time.Since(h.begun)
	idle, cut, owned := s.countConns()
	r.report.Retired = int(s.retired.Load()) + idle
	r.report.Cut = cut
	r.report.Hijacked = owned
	if h.c.Stop != nil {
		last, cancel := h.retirementContext(stops, time.Now().Add(h.stopTimeout()), 0)
		err = errors.Join(err, s.runStop(last, h.c.Stop))
		cancel()
	}
	var lost []string
	if h.released { // the successor has reported the connections
		s.mu.Lock()
		r.report.Waited = s.drain.waited
		s.mu.Unlock()
	} else if n := cut + owned; n > 0 {
		lost = append(lost, "closed "+humanize.Count(n, "connection", "connections"))
	}
	if n := s.meter.OpenJobs(); n > 0 {
		lost = append(lost, "left "+humanize.Count(n, "job", "jobs")+" unfinished")
	}
	if text := describeClosedPipes(s.withPipes(startup.Children())); text != "" {
		lost = append(lost, text)
	}
	if err != nil && stops.Err() != nil {
		lost = append(lost, "did not finish its stop functions")
	} else if err != nil {
		lost = append(lost, "did not stop cleanly ("+strings.ReplaceAll(err.Error(), "\n", "; ")+")")
	}
	r.cut = strings.Join(lost, " and ")
	if r.cut != "" {
		if why := context.Cause(clients); why != nil && !h.released {
			r.cut += ", because " + why.Error()
		}
		s.c.Logger.Warn("restart: the old process has cut work after its hand-over", "it", r.cut)
	}
}

// standbyWork counts the jobs and connections that would be lost if the old process were killed while it stands by.
// Idle connections do not count.
func (h *handOver) standbyWork() linger.Work {
	w := linger.Work{Jobs: h.s.meter.OpenJobs()}
	for _, t := range h.s.connections() {
		if v, _, _ := t.judge(h.s.now()); v == serving && !t.onlyPolls() || v == unlisted || t.opaque() {
			w.Connections++
		}
	}
	return w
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
// those that only the application's stop functions can disconnect. With closeIdle it closes idle HTTP connections. When
// ctx ends, it closes busy connections and stops reading from idle ones, so that no request begins that this process
// will not answer.
func (s *Sockets) awaitLingering(ctx context.Context, closeIdle bool) {
	ownStop := s.stops.attached()
	ended := poll(ctx, func() (none bool) {
		none = true
		for _, t := range s.connections() {
			switch v, _, _ := t.judge(s.now()); {
			case closeIdle && v == quiet && t.raw != nil && !hasUnread(t.raw):
				t.askedToClose.Store(true) // counted as retired
				t.raw.Close()
			case !ownStop || t.state.Load() != noState || v == recent && s.now()-t.accepted < int64(s.c.Quiet):
				none = false // a stop function would mistake a new connection for an idle one
			}
		}
		return none
	})
	if !ended {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.c.Quiet+freezeTimeout)
		defer cancel()
		poll(last, func() bool { _, unsettled, _, _ := s.settle(false); return unsettled == 0 })
		s.closeAll(func(t *tracker) bool { // or else a server's Shutdown would wait for them
			v, _, _ := t.judge(s.now())
			return t.raw != nil && (v == serving || t.opaque()) // opaque: hijacked or non-HTTP, so possibly busy
		})
	}
}
