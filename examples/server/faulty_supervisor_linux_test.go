package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A supervisor restarts a server after a pause whenever it exits, until the test ends or it reaches its limit.
type supervisor struct {
	h       *deployment
	backOff time.Duration
	limit   int           // maximum number of restarts; 0 means no limit
	gaveUp  chan struct{} // closed when the limit is reached

	stopping chan struct{}
	mu       sync.Mutex
	cmd      *exec.Cmd // the current or latest process
	ends     []string  // how each process has exited, in order
}

// backOff is how long the supervisors of the tests wait before a start.
const backOff = 50 * time.Millisecond

// supervise starts the installed binary, and restarts it whenever it exits.
func (h *deployment) supervise(limit int) *supervisor {
	t := h.t
	t.Helper()
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	s := &supervisor{h: h, backOff: backOff, limit: limit, gaveUp: make(chan struct{}), stopping: make(chan struct{})}
	h.ended = make(chan struct{})
	go h.read(out)
	if err := s.launch(in); err != nil {
		t.Fatal(err)
	}
	h.pid = s.cmd.Process.Pid
	go s.watch(in)
	t.Cleanup(func() {
		s.stop()
		h.http.CloseIdleConnections()
		h.logOnFailure()
	})
	h.serves()
	return s
}

func (s *supervisor) launch(log *os.File) error {
	cmd := s.h.command()
	cmd.Stdout, cmd.Stderr = log, log
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cmd = cmd
	return cmd.Start()
}

// watch is the supervisor's main loop.
func (s *supervisor) watch(log *os.File) {
	defer close(s.h.ended)
	defer log.Close()
	for n := 1; ; n++ {
		s.cmd.Wait()
		s.mu.Lock()
		s.ends = append(s.ends, s.cmd.ProcessState.String())
		s.mu.Unlock()
		if s.limit > 0 && n > s.limit {
			close(s.gaveUp)
			return
		}
		select {
		case <-time.After(s.backOff):
		case <-s.stopping:
			return
		}
		if err := s.launch(log); err != nil {
			s.h.t.Errorf("start it again: %v", err)
			return
		}
	}
}

// signal sends sig to the current process.
func (s *supervisor) signal(sig os.Signal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cmd.Process.Signal(sig)
}

// ended returns how each process so far has exited.
func (s *supervisor) ended() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.ends)
}

// stop stops the server without restarting it.
func (s *supervisor) stop() {
	close(s.stopping)
	s.signal(os.Interrupt)
	select {
	case <-s.h.ended:
	case <-time.After(patience):
		s.h.t.Error("kvd does not end when asked")
		s.signal(os.Kill)
		<-s.h.ended
	}
}

// A requestStats holds the results of requests that each used a new connection.
type requestStats struct {
	sent, failed int
	first        string        // the first error
	gap          time.Duration // longest time without a response
}

func (c requestStats) String() string {
	return fmt.Sprintf("%d sent, %d failed, %v without an answer (%s)", c.sent, c.failed, c.gap.Round(time.Millisecond), c.first)
}

// startRequests sends requests continuously, and counts the failures. It pauses between them to spare other tests,
// unless it has to measure the gap precisely.
func (h *deployment) startRequests() (stop func() requestStats) {
	pause := 10 * time.Millisecond
	if tiertest.Runs(h.t, tiertest.Proof) {
		pause = time.Millisecond
	}
	ended, result := make(chan struct{}), make(chan requestStats)
	go func() {
		var c requestStats
		defer func() { result <- c }()
		for last := time.Now(); ; {
			select {
			case <-ended:
				return
			case <-time.After(pause):
			}
			g, err := h.try(h.t.Context(), "GET", "info", nil)
			c.sent++
			if err == nil && g.status == 200 {
				c.gap = max(c.gap, time.Since(last))
				last = time.Now()
				continue
			}
			c.failed++
			if c.first == "" {
				c.first = fmt.Sprintf("%v %d", err, g.status)
			}
		}
	}()
	return sync.OnceValue(func() requestStats { close(ended); return <-result })
}

// killed sends SIGKILL to one process.
func killed(t testing.TB, pid int) {
	t.Helper()
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
}
