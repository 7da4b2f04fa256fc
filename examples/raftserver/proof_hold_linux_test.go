package main

import (
	"bufio"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// A point is a place where a server asks to continue. It names that server, its next step, and the member whose turn is
// concerned.
type point struct{ actor, what, whom string }

func (p point) String() string { return fmt.Sprintf("%s, before %q of %s", p.actor, p.what, p.whom) }

// A breakpointServer answers the servers' requests to continue. It lets all proceed, except those caught by a trap.
type breakpointServer struct {
	socket string
	began  time.Time

	mu    sync.Mutex
	traps []*trap
	order []string // members of this run, as they get their turns
	log   []string
	wrong []string // steps that must never have been attempted
	size  int
}

// A trap pauses the first server that reaches a point.
type trap struct {
	at   func(p point, turn int) bool
	held chan *pausedServer
}

// A pausedServer is a server that a trap has paused.
type pausedServer struct {
	point
	conn net.Conn
}

// release lets the server continue. It may have been killed meanwhile.
func (p *pausedServer) release() {
	p.conn.Write([]byte{'.'})
	p.conn.Close()
}

func newBreakpointServer(t *testing.T, dir string, size int) *breakpointServer {
	t.Helper()
	w := &breakpointServer{socket: filepath.Join(dir, "hold"), size: size, began: time.Now()}
	l, err := net.Listen("unix", w.socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close(); w.begin() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go w.answer(c)
		}
	}()
	return w
}

// begin forgets the previous run, and releases all paused servers.
func (w *breakpointServer) begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.traps {
		select {
		case p := <-t.held:
			p.release()
		default:
		}
	}
	w.traps, w.order, w.log, w.wrong, w.began = nil, nil, nil, nil, time.Now()
}

// had records that the members already had their turns in the previous run.
func (w *breakpointServer) had(ids ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.order = append(w.order, ids...)
}

func (w *breakpointServer) answer(c net.Conn) {
	line, err := bufio.NewReader(c).ReadString('\n')
	words := strings.Fields(line)
	if err != nil || len(words) != 3 {
		c.Close()
		return
	}
	p := &pausedServer{point{words[0], words[1], words[2]}, c}
	if !w.caught(p) {
		p.release()
	}
}

func (w *breakpointServer) caught(p *pausedServer) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.log = append(w.log, fmt.Sprintf("%7.3f %s", time.Since(w.began).Seconds(), p.point))
	turn := slices.Index(w.order, p.whom)
	if turn < 0 && (p.what == "granted" || p.what == "claimed") {
		turn = len(w.order)
		w.order = append(w.order, p.whom)
	}
	if p.what == "granted" && p.actor == p.whom && len(w.order) < w.size {
		w.wrong = append(w.wrong, fmt.Sprintf("%s leads and takes its turn before others had theirs: %v", p.whom, w.order))
	}
	for i, t := range w.traps {
		if t.at(p.point, turn) {
			w.traps = slices.Delete(w.traps, i, i+1)
			t.held <- p
			return true
		}
	}
	return false
}

// trap pauses the first server that reaches a point for which at returns true. Turns are counted from 0.
func (w *breakpointServer) trap(at func(p point, turn int) bool) *trap {
	t := &trap{at: at, held: make(chan *pausedServer, 1)}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.traps = append(w.traps, t)
	return t
}

// await waits until t has paused a server, and returns that server.
func (f *fleet) await(t *trap) *pausedServer {
	f.t.Helper()
	select {
	case p := <-t.held:
		f.logf("held %s", p.point)
		return p
	case <-time.After(waitLimit):
	}
	f.t.Fatalf("nobody gets to where it was to be held\n%s", f.story())
	return nil
}

// before maps each state of a turn to the step that ends it. Pausing at that step holds the turn in the state.
var before = map[string]string{
	"pending":    "granted",
	"granted":    "claimed",
	"claimed":    "prepared",
	"prepared":   "drain",
	"asked":      "restarting", // the restart is requested, but not yet permitted
	"handing":    "transfer",   // the last turn only
	"restarting": "stop",
	"swapped":    "exec", // the new binary is installed, but not yet running
	"rejoining":  "ready",
	"accepting":  "accepted", // the health gate has passed
	"accepted":   "last-word",
	"done":       "end", // the turn's result is in the record
}

// inState pauses the server that is about to move a turn out of the given state.
func (w *breakpointServer) inState(state string, turn int) *trap {
	what := before[state]
	return w.trap(func(p point, n int) bool {
		if state == "handing" {
			return p.what == what
		}
		return p.what == what && n == turn
	})
}
