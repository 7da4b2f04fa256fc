package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// pollInterval is the interval at which the demo polls the members.
const pollInterval = 50 * time.Millisecond

// An observer observes the cluster from outside. It follows the run through the upgrade API, and polls the members to
// find the leader.
type observer struct {
	nodes  []*node
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu      sync.Mutex
	leaders []leadership // in the order of their terms
	latest  *upgrade.Status
	lines   []tracking.Line
	failed  tracking.Ending // result of the upgrade, if a rollback has replaced that run
}

// A leadership records that a member reported being the leader in a raft term.
type leadership struct {
	Term   uint64    `json:"term"`
	Member string    `json:"member"`
	At     time.Time `json:"at"` // when it was seen first
}

func startWatch(ctx context.Context, nodes []*node) *observer {
	ctx, cancel := context.WithCancel(ctx)
	w := &observer{nodes: nodes, cancel: cancel}
	for _, n := range nodes {
		w.done.Go(func() {
			for ctx.Err() == nil {
				// A restarting member answers late, which is harmless.
				if i, err := n.info(ctx, n.kept); err == nil && i.Role == "Leader" {
					w.recordLeader(leadership{i.Term, n.id, time.Now()})
				}
				select {
				case <-time.After(pollInterval):
				case <-ctx.Done():
				}
			}
		})
	}
	return w
}

// recordLeader records l, unless the leader of its term is already known.
func (w *observer) recordLeader(l leadership) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i, known := slices.BinarySearchFunc(w.leaders, l.Term, func(l leadership, term uint64) int { return int(l.Term) - int(term) })
	if !known {
		w.leaders = slices.Insert(w.leaders, i, l)
	}
}

// leader returns the most recently observed leader, or "" if there is none yet.
func (w *observer) leader() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.leaders) == 0 {
		return ""
	}
	return w.leaders[len(w.leaders)-1].Member
}

// leaderChanges returns the changes of leader observed after since, not counting re-elections. It may miss a leader
// that lasts for less than the polling interval.
func (w *observer) leaderChanges(since time.Time) []leadership {
	w.mu.Lock()
	defer w.mu.Unlock()
	found := []leadership{}
	for i, l := range w.leaders {
		if i > 0 && l.At.After(since) && w.leaders[i-1].Member != l.Member {
			found = append(found, l)
		}
	}
	return found
}

// end stops polling. It does nothing if w is nil.
func (w *observer) end() {
	if w == nil {
		return
	}
	w.cancel()
	w.done.Wait()
}

// follow shows the run until it is over, and calls seen at each change.
func (d *demo) follow(ctx context.Context, client *httpapi.Client, seen func(*upgrade.Status)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	screen := newScreen(d.Out)
	d.setScreen(screen)
	defer d.setScreen(nil)

	events := make(chan httpapi.Event)
	go func() {
		defer close(events)
		if err := forwardEvents(ctx, client, events); err != nil {
			cancel(err)
		}
	}()

	// Redraw at every event, and regularly in between.
	ticks := time.NewTicker(250 * time.Millisecond)
	defer ticks.Stop()
	for {
		select {
		case <-ticks.C:
		case event, more := <-events:
			if !more {
				screen.close()
				if d.watch.latest != nil && runEnded(d.watch.latest) {
					return nil
				}
				return context.Cause(ctx)
			}
			d.watch.note(event)
			if event.Type == httpapi.EventStatus {
				seen(event.Status)
			}
		}

		if d.watch.latest != nil {
			frame := d.frame(time.Now())
			d.mu.Lock()
			screen.show(frame, time.Now())
			d.mu.Unlock()
		}
	}
}

// forwardEvents sends the events of the run to events, until the watch ends or fails, or ctx is done.
func forwardEvents(ctx context.Context, client *httpapi.Client, events chan<- httpapi.Event) error {
	for event, err := range client.Watch(ctx, httpapi.WatchOptions{Patience: time.Minute}) {
		if err != nil {
			return err
		}
		select {
		case events <- event:
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

func (d *demo) setScreen(s *screen) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.screen = s
}

func runEnded(s *upgrade.Status) bool {
	return s.Status == string(tracking.Finished) || s.Status == string(tracking.Failed)
}

func (w *observer) note(e httpapi.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.Status != nil {
		w.latest = e.Status
	}
	if e.Type == httpapi.EventLine {
		w.lines = append(w.lines, e.Line)
	}
}

// turns returns the members in the order in which they finished, and the time at which each was granted its turn.
func (w *observer) turns() (order []string, granted map[string]time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	granted = map[string]time.Time{}
	for _, l := range w.lines {
		switch l.Type {
		case "member.granted":
			granted[l.Member] = l.At
		case "member.done":
			order = append(order, l.Member)
		}
	}
	return order, granted
}

// ledAt returns the member that was the leader at the given time.
func (w *observer) ledAt(at time.Time) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	who := ""
	for _, l := range w.leaders {
		if !l.At.After(at) {
			who = l.Member
		}
	}
	return who
}

var errNoStatus = errors.New("nobody told how far it is")

// status returns the latest status, or errNoStatus if no run has been observed.
func (w *observer) status() (*upgrade.Status, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.latest == nil || w.latest.Run == nil {
		return nil, errNoStatus
	}
	return w.latest, nil
}

// A frame is one state of the progress table: a headline, a row for each member, and a footer.
type frame struct {
	head    string
	members []row
	foot    string
}

type row struct {
	sign, id, role, version, state, since, waits string
}

func (d *demo) frame(now time.Time) frame {
	s := d.watch.latest
	p := frame{}
	if s.Run != nil {
		p.head = fmt.Sprintf("%s %s -> %s   %s", s.Product, s.Run.From, s.Run.To, s.Status)
		if s.Run.StartedAt != nil {
			end := now
			if s.Run.FinishedAt != nil {
				end = *s.Run.FinishedAt
			}
			p.head += " for " + ms(max(0, end.Sub(*s.Run.StartedAt))).String()
		}
		p.head += fmt.Sprintf("   %d of %d done", s.Progress.Done, s.Progress.Total)
	}
	for _, m := range s.Members {
		p.members = append(p.members, rowOf(s, m, now))
	}
	sent, failed, since := d.load.progress()
	p.foot = fmt.Sprintf("writes: %d sent, %d failed, the last one %s ago", sent, failed, ms(since))
	return p
}

// rowOf returns the row of member m in the progress table.
func rowOf(s *upgrade.Status, m upgrade.StatusMember, now time.Time) row {
	r := row{sign: " ", id: m.ID, role: m.Role, version: m.Version, state: m.State}

	switch tracking.State(m.State) {
	case tracking.Done, tracking.Skipped:
		r.sign = "✓"
		if m.Took > 0 {
			r.since = ms(m.Took * float64(time.Second)).String()
		}
		return r
	case tracking.TurnFailed:
		r.sign = "✗"
	case tracking.Pending:
		if s.Status == string(tracking.Working) {
			r.waits = "its turn"
			if m.Role == "leader" {
				r.waits = "all others; it leads"
			}
		}
	default:
		r.sign = ">"
	}

	hasBegun := tracking.State(m.State) != tracking.Pending
	if hasBegun && m.Since != nil {
		r.since = ms(max(0, now.Sub(*m.Since))).String()
	}

	switch {
	case s.Waiting != nil && s.Waiting.Member == m.ID:
		r.waits = s.Waiting.Message
	case m.Message != nil:
		r.waits = *m.Message
	}
	if !m.Healthy && r.waits == "" {
		r.waits = "does not answer"
	}
	return r
}

// newClient returns an upgrade API client that can use any member.
func (d *demo) newClient() (*httpapi.Client, error) {
	n := d.nodes[0]
	c := httpapi.ClientConfig{HTTP: d.client(true), Auth: n.caller.Authorize}
	c.HTTP.Timeout = 0 // the API client sets its own time limits
	for _, n := range d.nodes {
		c.Servers = append(c.Servers, n.url)
	}
	return httpapi.NewClient(c)
}
