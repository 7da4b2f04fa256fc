//go:build unix

package restart

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func closes(l net.Listener) func(context.Context) error {
	return func(context.Context) error { return l.Close() }
}

// waitsFor is a graceful stop: it closes l, and returns when a connection has ended.
func waitsFor(l net.Listener, ended <-chan struct{}) func(context.Context) error {
	return func(context.Context) error {
		l.Close()
		<-ended
		return nil
	}
}

// A drain before stop functions closes no connection, and so can be undone. It gives a new connection time for its
// first request.
func TestDrainBeforeAStop(t *testing.T) {
	t.Parallel()
	const quiet = 200 * time.Millisecond
	for _, closeAfter := range []time.Duration{0, time.Millisecond} {
		s := newSockets(t, Config{LameDuck: forever, DrainBound: forever, CloseAfter: closeAfter, Quiet: quiet})
		s.AttachStop(func(context.Context) error { t.Error("a drain calls the stop"); return nil })
		l, begun := lineServer(t, s), time.Now()
		silent := connected(t, l)
		talk(t, connected(t, l))
		undo := drained(t, s)
		if took := time.Since(begun); took < quiet {
			t.Errorf("CloseAfter %v: the drain was over %v after a client came", closeAfter, took)
		}
		undo()
		if err := ping(silent); err != nil {
			t.Errorf("CloseAfter %v: %v", closeAfter, err)
		}
	}
}

// Each stop function runs once, after the previous server's connections have closed. A later server's connections stay
// open until its own stop.
func TestStopsOneAfterTheOther(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	const closeAfter = time.Second // each stop has to close its listener within that time
	s := newSockets(t, Config{CloseAfter: closeAfter})
	plain, graceful, later := lineServer(t, s), lineServer(t, s), lineServer(t, s)
	first, stream, last := connected(t, plain), talk(t, connected(t, graceful)), connected(t, later)
	failed, calls := errors.New("the database is gone"), 0
	stop := s.AttachStop(closes(plain), func(context.Context) error {
		if !isClosed(s.Draining()) || ping(first) == nil {
			t.Error("the second stop begins before the clients of the first were told and closed")
		}
		return nil
	}, waitsFor(graceful, stream), func(context.Context) error {
		time.Sleep(closeAfter + 100*time.Millisecond) // a slow stop that closes no listener
		if err := ping(last); err != nil {
			t.Errorf("the client of a server that has not stopped yet: %v", err)
		}
		calls++
		return failed
	})
	for range 2 {
		if err := stop(t.Context()); !errors.Is(err, failed) || calls != 1 {
			t.Errorf("%v, after %d calls", err, calls)
		}
	}
	wantClosed(t, last)
}

// With any CloseAfter, a stop function that waits for a stream is unblocked in time for the next one. Without
// CloseAfter, the log recommends setting it.
func TestStopThatWaitsForAStream(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	for _, closeAfter := range []time.Duration{0, Never, forever} {
		t.Run(closeAfter.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer
				logger := slog.New(slog.NewTextHandler(&log, nil))
				s := newSockets(t, Config{CloseAfter: closeAfter, DrainBound: forever, Logger: logger})
				l, _, stream := busyClient(t, s)
				ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
				defer cancel()
				err := s.AttachStop(waitsFor(l, stream), context.Cause)(ctx)
				if err != nil || strings.Contains(log.String(), "set CloseAfter") != (closeAfter == 0) {
					t.Errorf("%v, and the log has: %s", err, &log)
				}
			})
		})
	}
}

// Without CloseAfter a stop is not followed by a wait for idle connections, but by one for a request that
// the server works on.
func TestStopWithoutCloseAfter(t *testing.T) {
	t.Parallel()
	s := newSockets(t, Config{DrainBound: forever, Quiet: time.Millisecond})
	idle := lineServer(t, s)
	connected(t, idle)
	l, err := s.Listen(t.Context(), "tcp", ownAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	dial(t, l.Addr().String())
	working, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	answered := make(chan struct{})
	time.AfterFunc(200*time.Millisecond, func() { close(answered); working.Close() })
	if err := s.AttachStop(closes(idle), closes(l))(t.Context()); err != nil || !isClosed(answered) {
		t.Errorf("%v; the request was answered: %v", err, isClosed(answered))
	}
}

// A stop that waits for a WebSocket closes no listener, and is freed all the same.
func TestStopThatWaitsForAHijackedConnection(t *testing.T) {
	t.Parallel()
	s, addr := local(t, Config{CloseAfter: time.Millisecond}, hijacks)
	socket := dial(t, addr)
	roundTrip(t, socket)
	s.AttachStop(func(context.Context) error { wantClosed(t, socket); return nil })(t.Context())
}

// A stop that hangs does not keep the next one from being called.
func TestStopThatHangs(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	next := make(chan struct{})
	err := newSockets(t, Config{}).AttachStop(
		func(context.Context) error { cancel(); <-next; return nil },
		func(context.Context) error { close(next); return nil },
	)(ctx)
	if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "is abandoned") {
		t.Error(err)
	}
}

// After a hand-over a session outlasts the stop of its server, however long it is silent.
func TestHandOverCallsTheStop(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	p := run(t, serverConfig{Raw: true, OwnStop: true, Until: UntilReady, Linger: forever, Quiet: 10 * time.Millisecond}, nil)
	c := dial(t, p.first.Addr)
	if err := ping(c); err != nil {
		t.Fatal(err)
	}
	p.handOver()
	time.Sleep(300 * time.Millisecond) // many times Quiet
	if err := errors.Join(ping(c), ping(dial(t, p.first.Addr))); err != nil {
		t.Error(err)
	}
	c.Close()
	for end := time.Now().Add(time.Minute); !strings.Contains(p.stderr.String(), "stopped: <nil>"); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the server has written: %s", p.stderr)
		}
	}
}

// After KeepSockets, Close leaves sockets and Unix socket files for the new binary and the watchdog. It still closes
// files, and before KeepSockets it closes everything.
func TestKeepSockets(t *testing.T) {
	for _, keep := range []bool{false, true} {
		s, path := newSockets(t, Config{}), filepath.Join(shortDir(t), "socket")
		l, err1 := s.Listen(t.Context(), "tcp", ownAddr(t))
		u, err2 := s.Listen(t.Context(), "unix", path)
		p, err3 := s.ListenPacket(t.Context(), "udp", ownAddr(t))
		f, err4 := s.File("lock", func() (*os.File, error) { return os.Open(os.DevNull) })
		if err := errors.Join(err1, err2, err3, err4); err != nil {
			t.Fatal(err)
		}
		want := 0
		if keep {
			s.Exec().KeepSockets()
			want = 3
		}
		if err := errors.Join(l.Close(), u.Close(), p.(*net.UDPConn).Close(), f.Close()); err != nil {
			t.Fatal(err)
		}
		var next inheritedState
		lent := 0
		_, err1 = s.passFiles(&next, func(fd int) (int, error) { return fd, nil })
		err2 = s.lend(os.Getpid(), firstFD, func(_ string, fds []int) error { lent = len(fds); return nil })
		if err := errors.Join(err1, err2); err != nil || len(next.Sockets) != want || lent != want || exists(path) != keep {
			t.Errorf("keep %v: %d are passed on and %d lent, the file exists: %v; %v", keep, len(next.Sockets), lent, exists(path), err)
		}
	}
}
