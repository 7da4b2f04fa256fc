//go:build unix

package restart

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/lameduck"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// forever is longer than any test: a limit that must not be what ends a wait.
const forever = time.Hour

func newSockets(t *testing.T, c Config) *Sockets {
	t.Helper()
	s, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func ownAddr(t *testing.T) string {
	return net.JoinHostPort(proctest.Listen(t).Addr().(*net.TCPAddr).IP.String(), "0")
}

// lineServer is a server that is not attached. It answers each line with that line.
func lineServer(t *testing.T, s *Sockets) net.Listener {
	t.Helper()
	l, err := s.Listen(t.Context(), "tcp", ownAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				defer c.Close()
				for lines := bufio.NewScanner(c); lines.Scan(); {
					fmt.Fprintln(c, lines.Text())
				}
			}()
		}
	}()
	return l
}

func ping(c net.Conn) error {
	if _, err := io.WriteString(c, "ping\n"); err != nil {
		return err
	}
	_, err := io.ReadFull(c, make([]byte, len("ping\n")))
	return err
}

// connected returns a client that has had one answer.
func connected(t *testing.T, l net.Listener) net.Conn {
	t.Helper()
	c := dial(t, l.Addr().String())
	if err := ping(c); err != nil {
		t.Fatal(err)
	}
	return c
}

// talk keeps c busy. The channel is closed when the connection has ended.
func talk(t *testing.T, c net.Conn) <-chan struct{} {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ping(c) == nil {
			time.Sleep(time.Millisecond)
		}
	}()
	t.Cleanup(func() { c.Close(); <-ended })
	return ended
}

// busyClient connects c to a server that is not attached, and sends a byte every 10 ms until either side closes.
// It is for a synctest bubble, whose clock stands still while a byte is in transit, so the client is never silent.
func busyClient(t *testing.T, s *Sockets) (l net.Listener, c net.Conn, ended <-chan struct{}) {
	t.Helper()
	l, err := s.Listen(t.Context(), "tcp", ownAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	c = dial(t, l.Addr().String())
	served, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() { // plays both sides, because a read that waits for the next byte would stop the clock
		defer close(done)
		for err := error(nil); err == nil; time.Sleep(10 * time.Millisecond) {
			if _, err = io.WriteString(c, "x"); err == nil {
				_, err = served.Read(make([]byte, 1))
			}
		}
	}()
	t.Cleanup(func() { c.Close(); <-done; served.Close() })
	return l, c, done
}

// hijacks is a handler that takes the connection, as for a WebSocket, and then answers lines.
func hijacks(w http.ResponseWriter, _ *http.Request) {
	c, rw, _ := http.NewResponseController(w).Hijack()
	defer c.Close()
	io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\n\r\n")
	io.Copy(c, rw)
}

// streams is a handler that begins an answer, and goes on until its context ends.
func streams(w http.ResponseWriter, r *http.Request) {
	http.NewResponseController(w).Flush()
	<-r.Context().Done()
	fmt.Fprint(w, context.Cause(r.Context()))
}

func begin(t *testing.T, addr, accept string) *http.Response {
	t.Helper()
	c := dial(t, addr)
	fmt.Fprintf(c, "GET /events HTTP/1.1\r\nHost: a\r\nAccept: %s\r\n\r\n", accept)
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

func wantClosed(t *testing.T, c net.Conn) {
	t.Helper()
	if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the connection from %v is still open", c.LocalAddr())
	}
}

// Busy, silent and hijacked connections are served for their grace period, and then closed. A client that reconnects
// meanwhile is not refused.
func TestCloseAfter(t *testing.T) {
	t.Parallel()
	const grace = 300 * time.Millisecond
	s, addr := local(t, Config{LameDuck: -1, CloseAfter: grace, DrainBound: forever, Quiet: time.Millisecond}, hijacks)
	l := lineServer(t, s)
	busy, silent, socket := talk(t, connected(t, l)), connected(t, l), dial(t, addr)
	roundTrip(t, socket)

	begun := time.Now()
	undo := drained(t, s)
	if took := time.Since(begun); took < grace {
		t.Errorf("the drain was over after %v", took)
	}
	<-busy
	wantClosed(t, silent)
	wantClosed(t, socket)
	if r := s.restartCost().Counts; r.Hijacked != 3 || r.Cut != 0 || r.Retired != 0 {
		t.Errorf("counted %+v", r)
	}
	again := dial(t, l.Addr().String())
	undo()
	if err := ping(again); err != nil {
		t.Error(err)
	}
}

// A drain ends early once all clients have disconnected. Its lame-duck phase does not wait for opaque connections.
func TestCloseAfterEndsEarly(t *testing.T) {
	t.Parallel()
	s := newSockets(t, Config{LameDuck: forever, CloseAfter: forever, DrainBound: forever, Quiet: forever})
	c := connected(t, lineServer(t, s))
	talk(t, c)
	go func() { <-s.Draining(); c.Close() }()
	drained(t, s)()
}

// An event stream is cancelled through its context, and ends cleanly.
func TestEventStreamIsCancelled(t *testing.T) {
	t.Parallel()
	s, addr := local(t, Config{LameDuck: -1, CloseAfter: forever, DrainBound: forever, Quiet: forever}, streams)
	resp := begin(t, addr, "text/event-stream")
	drained(t, s)()
	if text, err := io.ReadAll(resp.Body); err != nil || string(text) != ErrDraining.Error() {
		t.Errorf("the stream ends with %q, %v", text, err)
	}
}

// An event stream that ignores its context is closed after the grace period.
func TestEventStreamThatIgnoresContextIsClosed(t *testing.T) {
	t.Parallel()
	c := Config{LameDuck: -1, CloseAfter: time.Millisecond, DrainBound: forever}
	s, addr := local(t, c, func(w http.ResponseWriter, _ *http.Request) {
		http.NewResponseController(w).Flush()
		<-t.Context().Done()
	})
	resp := begin(t, addr, "text/event-stream")
	drained(t, s)()
	if _, err := io.ReadAll(resp.Body); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the stream ends with %v", err)
	}
}

// Any other request has DrainBound, however short the grace time. It is then cut so that its
// client sees that, and counted.
func TestOrdinaryRequestHasDrainBound(t *testing.T) {
	t.Parallel()
	const bound = 300 * time.Millisecond
	s, addr := local(t, Config{LameDuck: -1, CloseAfter: time.Millisecond, DrainBound: bound}, streams)
	begun := time.Now()
	resp := begin(t, addr, "application/json, text/event-stream")
	undo := drained(t, s)
	defer undo()
	if took := time.Since(begun); took < bound {
		t.Errorf("it was ended after %v", took)
	}
	if text, err := io.ReadAll(resp.Body); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the answer ends with %q, %v", text, err)
	}
	if r := s.restartCost().Counts; r.Cut != 1 || r.Hijacked != 0 {
		t.Errorf("counted %+v", r)
	}
}

// With Never, a silent or hijacked connection fails the drain and stays open, even with stop functions.
func TestNever(t *testing.T) {
	t.Parallel()
	s, addr := local(t, Config{LameDuck: -1, CloseAfter: Never, DrainBound: 50 * time.Millisecond, Quiet: time.Millisecond}, hijacks)
	s.AttachStop(func(context.Context) error { return nil })
	silent, socket := connected(t, lineServer(t, s)), dial(t, addr)
	roundTrip(t, socket)
	_, err := s.Drain(t.Context())
	if busy := new(busyError); !errors.As(err, &busy) || busy.Unattached != 2 {
		t.Fatalf("Drain returned %v", err)
	}
	for _, c := range []net.Conn{silent, socket} {
		if err := ping(c); err != nil {
			t.Error(err)
		}
		if !strings.Contains(err.Error(), fmt.Sprintf("to %v", c.RemoteAddr())) {
			t.Errorf("%v is not named: %v", c.RemoteAddr(), err)
		}
		c.Close()
	}
	for len(s.connections()) > 0 {
		time.Sleep(time.Millisecond)
	}
	drained(t, s)()
}

func TestCloseAfterOutOfRange(t *testing.T) {
	for d, want := range map[time.Duration]string{time.Minute: "DrainBound, 10s", -time.Second: "Never"} {
		if _, err := New(Config{CloseAfter: d}); !errors.Is(err, os.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", d, err)
		}
	}
}

// The warnings name a client if, and only if, it then fails the drain.
func TestWarningsForetellTheDrain(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	const limit = 2 * time.Second
	clients := map[string]func(t *testing.T, config Config) (s *Sockets, named string){
		"busy": func(t *testing.T, config Config) (*Sockets, string) {
			s := newSockets(t, config)
			_, c, _ := busyClient(t, s)
			return s, c.RemoteAddr().String()
		},
		"silent": func(t *testing.T, config Config) (*Sockets, string) {
			s, _ := local(t, config, streams)
			return s, connected(t, lineServer(t, s)).RemoteAddr().String()
		},
		"stream": func(t *testing.T, config Config) (*Sockets, string) {
			s, addr := local(t, config, streams)
			begin(t, addr, "text/event-stream")
			return s, "GET ("
		},
		"download": func(t *testing.T, config Config) (*Sockets, string) {
			s, addr := local(t, config, streams)
			begin(t, addr, "*/*")
			time.Sleep(limit)
			return s, "GET ("
		},
	}
	for _, c := range []struct {
		closeAfter time.Duration
		stop       bool
		failing    string
	}{
		{0, false, "busy download"},
		{0, true, "download"},
		{Never, true, "busy silent stream download"},
		{time.Millisecond, false, ""},
	} {
		for name, connect := range clients {
			test := func(t *testing.T) {
				config := Config{LameDuck: -1, CloseAfter: c.closeAfter, DrainBound: limit, Quiet: limit, KeepChildren: true}
				s, named := connect(t, config)
				if c.stop {
					s.AttachStop(func(context.Context) error { return nil })
				}
				fails := strings.Contains(c.failing, name)
				warned := errors.Join(s.Exec().Warnings(t.Context())...)
				_, failed := s.Drain(t.Context())
				for what, err := range map[string]error{"Warnings": warned, "Drain": failed} {
					if (err != nil) != fails || fails && !strings.Contains(err.Error(), named) {
						t.Errorf("%s: %v; want that it fails for %s: %v", what, err, named, fails)
					}
				}
			}
			t.Run(fmt.Sprint(c.closeAfter, ",", c.stop, ",", name), func(t *testing.T) {
				t.Parallel()
				if name == "busy" {
					synctest.Test(t, test)
				} else {
					test(t)
				}
			})
		}
	}
}

// Each method that drains warns of long requests, except for the library's own long polls. The test is not parallel,
// because a hand-over also warns of the files that other tests have locked.
func TestWhichMethodsWarn(t *testing.T) {
	tiertest.Slow(t)
	s, addr := local(t, Config{KeepChildren: true}, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Accept") == "poll" {
			lameduck.Awaited(r.Context())
		}
		streams(w, r)
	})
	s.config().DrainBound = 0 // every request has lasted that long
	begin(t, addr, "poll")
	time.Sleep(minSlowAge) // any other request would count as slow now
	if list := s.Exec().Warnings(t.Context()); list != nil {
		t.Errorf("of a long poll: %v", list)
	}
	begin(t, addr, "*/*")
	s.awaitYoungRequests(t.Context())
	nothing := func(context.Context) error { return nil }
	for i, m := range []Method{
		s.HandOver(HandOverConfig{}), s.HandOver(HandOverConfig{Release: nothing, Reacquire: nothing}), Exit(ExitConfig{Sockets: s}),
	} {
		if list := m.Warnings(t.Context()); len(list) != min(i, 1) {
			t.Errorf("%d, %s: %v", i, m.Name, list)
		}
	}
}
