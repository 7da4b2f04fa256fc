package restart

import (
	"bufio"
	"context"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"
)

// The new process of a hand-over can step aside, and leave the clients to the old one. This file has its side, and
// stand_by_unix.go the other. Each round has these steps, and the warm-up is the first:
//
//  1. The successor sends msgAside.
//  2. The old process accepts, and repeats msgServing. Only then does the successor pause, so no client has to wait.
//  3. The successor accepts and sends msgReady, and the old process pauses.
//
// If the old process sends msgAccept or falls silent, the successor takes the clients for good. It never closes
// Draining, which applications take as final.

const (
	// parentSilence is how long the old process may fail to send msgServing, as on an overloaded machine.
	parentSilence = 5 * time.Second

	// hangingAfter is the age at which a request may keep an HTTP/2 client from learning that it should reconnect.
	hangingAfter = 500 * time.Millisecond

	whyWarmingUp = "is not ready yet"
)

// deferAccepting implements socketcontrol.Control.DeferAccepting.
func (s *Sockets) deferAccepting() (mustAccept <-chan struct{}) {
	// The old process, parent, offers to serve by setting KeepsServing. After Ready, that offer is of no use.
	s.mu.Lock()
	parent := s.parent
	offered := parent != nil && s.last.KeepsServing && !s.ready
	s.mu.Unlock()
	if !offered {
		return nil
	}

	// The listeners for the operator's commands do not wait for Ready.
	for _, g := range s.gates() {
		if g.commands.Load() {
			g.open()
		}
	}

	s.askToServe(parent, whyWarmingUp)
	return parent.unfit
}

// endWarmUp notifies parent that this process has begun to accept clients, with or without a warm-up.
func (s *Sockets) endWarmUp(parent *parentProcess) {
	parent.mu.Lock()
	defer parent.mu.Unlock()

	if parent.whyAside == "" {
		parent.send(msgReady)
	}
	s.takeClientsLocked(parent)
}

// standby returns the old process of a hand-over if that could take the clients back now, and otherwise nil.
func (s *Sockets) standby() *parentProcess {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.parent == nil || !s.ready || !s.last.ServesAgain || isClosed(s.parent.unfit) {
		return nil
	}
	return s.parent
}

// stepAside implements socketcontrol.Control.StepAside.
func (s *Sockets) stepAside(why string) {
	parent := s.standby()
	switch {
	case parent == nil:
		// This process has the clients, or is warming up.
	case why == "":
		s.takeClients(parent)
	default:
		s.askToServe(parent, why)
	}
}

// whyAside implements socketcontrol.Control.WhyAside.
func (s *Sockets) whyAside() string {
	s.mu.Lock()
	parent := s.parent
	s.mu.Unlock()
	if parent == nil {
		return ""
	}

	parent.mu.Lock()
	defer parent.mu.Unlock()
	return parent.whyAside
}

// askToServe begins a round in which parent serves the clients, or updates the reason for the current one.
func (s *Sockets) askToServe(parent *parentProcess, why string) {
	parent.mu.Lock()
	defer parent.mu.Unlock()

	if isClosed(parent.unfit) {
		return
	}
	if parent.whyAside == "" {
		parent.send(msgAside)
		parent.expectHeartbeat()
	}
	parent.whyAside = why
}

// takeClients ends the round in which parent serves the clients, if there is one.
func (s *Sockets) takeClients(parent *parentProcess) {
	parent.mu.Lock()
	defer parent.mu.Unlock()
	s.takeClientsLocked(parent)
}

// takeClientsLocked is takeClients for a caller that holds parent.mu.
func (s *Sockets) takeClientsLocked(parent *parentProcess) {
	if parent.whyAside == "" {
		return
	}
	parent.whyAside = ""
	parent.link.SetReadDeadline(time.Time{})
	s.aside.Store(false)

	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ready {
		return // the warm-up ends with Ready
	}
	if s.drain == nil { // otherwise this process is about to exit
		for _, g := range forClients(s.gatesLocked()) {
			g.resume()
		}
	}
	parent.send(msgReady)
}

// followStandby acts on the messages of the old process, until something other than msgServing or msgAccept follows, or
// that process has exited.
func (s *Sockets) followStandby(parent *parentProcess, link *bufio.Reader) {
	defer s.giveUpOn(parent)

	for {
		next, err := link.Peek(1)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			s.giveUpOn(parent)
			continue
		case err != nil:
			return
		case next[0] == msgServing:
			s.leaveClients(parent)
		case next[0] == msgAccept:
			s.giveUpOn(parent)
		default:
			return
		}
		link.Discard(1)
	}
}

// leaveClients handles a heartbeat of parent, which shows that it accepts clients.
func (s *Sockets) leaveClients(parent *parentProcess) {
	parent.mu.Lock()
	defer parent.mu.Unlock()
	if parent.whyAside == "" {
		return // the heartbeat is from an earlier round
	}
	parent.expectHeartbeat()

	s.mu.Lock()
	warmingUp := !s.ready
	s.mu.Unlock()
	if warmingUp {
		return // this process has no clients yet
	}

	if s.pause(context.Background(), forClients(s.gates())) != nil {
		return // both processes accept until the next heartbeat
	}
	s.aside.Store(true)

	// Each idle connection, of which a proxy has many, would bring this process one more request.
	for _, t := range s.connections() {
		verdict, _, _ := t.judge(s.now())
		if t.closableWhenIdle(verdict) && t.gate.servesClients() {
			t.closeAsRetired()
		}
	}
}

// giveUpOn takes the clients for good, because parent cannot serve them.
func (s *Sockets) giveUpOn(parent *parentProcess) {
	parent.mu.Lock()
	defer parent.mu.Unlock()

	if !isClosed(parent.unfit) {
		close(parent.unfit)
	}
	parent.link.SetReadDeadline(time.Time{})
	s.takeClientsLocked(parent)
}

// expectHeartbeat makes followStandby give up on the old process, unless that sends a message soon.
func (e *parentProcess) expectHeartbeat() { e.link.SetReadDeadline(time.Now().Add(parentSilence)) }

// leavesClientsOf reports whether this process has stepped aside, and the client of t, which may be nil, should
// therefore reconnect.
func (s *Sockets) leavesClientsOf(t *tracker) bool {
	return s.aside.Load() && t != nil && t.gate != nil && t.gate.servesClients()
}

// redirectsToOldProcess redirects r to its own URL if this process has stepped aside, and an earlier request hangs on
// the same HTTP/2 connection. Only a response can carry the GOAWAY that makes the client reconnect, and the application
// may never send one.
func (s *Sockets) redirectsToOldProcess(t *tracker, w http.ResponseWriter, r *http.Request) bool {
	if r.ProtoMajor < 2 || !s.leavesClientsOf(t) {
		return false
	}
	oldest := t.oldestRequestStart()
	if oldest.IsZero() || time.Since(oldest) < hangingAfter {
		return false
	}

	// A path that begins with two slashes would name another host. Browsers take a backslash for a slash.
	w.Header().Set("Location", "/"+strings.TrimLeft(r.URL.RequestURI(), `/\`))
	w.Header().Set("Connection", "close")
	w.WriteHeader(http.StatusTemporaryRedirect)
	return true
}

// servesClients reports whether the listener is neither for the operator's commands nor for other members. Those stay
// with a successor that steps aside after its warm-up, since only it can write the record.
func (g *gate) servesClients() bool { return !g.commands.Load() && !g.peers }

// forClients returns those of gates that serve clients.
func forClients(gates []*gate) []*gate {
	return slices.DeleteFunc(slices.Clone(gates), func(g *gate) bool { return !g.servesClients() })
}

// MarkForCommands declares that the listener serves the operator's commands rather than clients. Package service uses
// it.
func (g *gate) MarkForCommands() { g.commands.Store(true) }
