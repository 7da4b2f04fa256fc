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
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/lameduck"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// local serves h in this process.
func local(t testing.TB, c Config, h http.HandlerFunc) (*Sockets, string) {
	t.Helper()
	s, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	l, err := s.Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{Handler: h}
	if err := s.Attach(srv); err != nil {
		t.Fatal(err)
	}
	go srv.Serve(l)
	t.Cleanup(func() { srv.Close() })
	return s, l.Addr().String()
}

func roundTrip(t *testing.T, c net.Conn) *http.Response {
	t.Helper()
	io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	return answerOf(t, bufio.NewReader(c))
}

func answerOf(t *testing.T, r *bufio.Reader) *http.Response {
	t.Helper()
	resp, err := http.ReadResponse(r, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		t.Fatal(err)
	}
	return resp
}

func drained(t *testing.T, s *Sockets) (undo func()) {
	t.Helper()
	undo, err := s.Drain(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return undo
}

func TestDrainNamesWhatIsInFlight(t *testing.T) {
	entered, leave := make(chan struct{}, 10), make(chan struct{})
	s, addr := local(t, Config{LameDuck: -1, DrainBound: 50 * time.Millisecond, Quiet: 10 * time.Millisecond}, func(w http.ResponseWriter, r *http.Request) {
		entered <- struct{}{}
		<-leave
		io.WriteString(w, "ok")
	})
	c := dial(t, addr)
	io.WriteString(c, "POST /upload?secret=1 HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n")
	<-entered
	half := dial(t, addr)
	io.WriteString(half, "GET /half")
	awaitConnCounts(t, s, 0, 2)
	// countConns also counts bytes that the server has not read yet.
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	poll(ctx, func() bool { return s.busyError().Half == 1 })

	_, err := s.Drain(context.Background())
	var busy *busyError
	if !errors.As(err, &busy) || len(busy.Requests) != 1 || busy.Half != 1 || busy.Requests[0].Path != "/upload" || busy.Requests[0].Method != "POST" || busy.Requests[0].Age <= 0 {
		t.Fatalf("error %v, want a busyError with the upload and half a request", err)
	}
	if !strings.Contains(err.Error(), "1 request is still in flight: POST (") || strings.Contains(err.Error(), "secret") {
		t.Errorf("error %q", err)
	}
	close(leave)
	if resp := answerOf(t, bufio.NewReader(c)); resp.Close {
		t.Error("after the roll-back the answer still asks to leave")
	}
	io.WriteString(half, " HTTP/1.1\r\nHost: a\r\n\r\n")
	answerOf(t, bufio.NewReader(half))
	roundTrip(t, dial(t, addr)) // accepts again
	s.config().DrainBound = forever
	drained(t, s)()
}

// An unattached server counts as idle only if its clients are silent. The error includes the remedy.
func TestDrainNamesUnattachedServers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSockets(t, Config{LameDuck: -1, DrainBound: 100 * time.Millisecond, Quiet: time.Second})
		_, c, ended := busyClient(t, s)
		_, err := s.Drain(t.Context())
		var busy *busyError
		if !errors.As(err, &busy) || busy.Unattached != 1 || busy.Restless != 0 ||
			!strings.Contains(err.Error(), "to "+c.RemoteAddr().String()) || strings.Contains(err.Error(), c.LocalAddr().String()) {
			t.Errorf("Drain returned %v", err)
		}
		c.Close()
		<-ended
		s.config().DrainBound = forever
		drained(t, s)()
	})
}

// awaitConnCounts waits until countConns reports the given numbers.
func awaitConnCounts(t *testing.T, s *Sockets, idle, cut int) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); {
		if i, c, _ := s.countConns(); i == idle && c == cut {
			return
		}
		time.Sleep(time.Millisecond)
	}
	i, c, h := s.countConns()
	t.Fatalf("%d idle, %d in flight, %d of the host, want %d and %d", i, c, h, idle, cut)
}

func TestCutRequests(t *testing.T) {
	entered, leave := make(chan struct{}, 10), make(chan struct{})
	s, addr := local(t, Config{LameDuck: -1, DrainBound: 20 * time.Millisecond, Quiet: 10 * time.Millisecond, CutRequests: true}, func(http.ResponseWriter, *http.Request) {
		entered <- struct{}{}
		<-leave
	})
	c := dial(t, addr)
	io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	<-entered
	undo := drained(t, s)
	if p := s.restartCost(); p.Counts.Cut != 1 || p.Counts.Retired != 0 {
		t.Errorf("%+v, want 1 cut", p.Counts)
	}
	undo()
	close(leave)
	answerOf(t, bufio.NewReader(c)) // not cut yet
}

func TestDrainFreezes(t *testing.T) {
	s, addr := local(t, Config{LameDuck: -1, Quiet: 20 * time.Millisecond}, func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, "ok") })
	idle, fresh := dial(t, addr), dial(t, addr)
	roundTrip(t, idle)
	awaitConnCounts(t, s, 2, 0)
	undo := drained(t, s)
	wantClosed(t, idle)
	wantClosed(t, fresh)
	queued := dial(t, addr)
	io.WriteString(queued, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	awaitConnCounts(t, s, 0, 0)
	if _, err := s.Drain(context.Background()); !errors.Is(err, ErrDraining) {
		t.Errorf("a second drain: %v, want ErrDraining", err)
	}
	select {
	case <-s.Draining():
	default:
		t.Error("Draining is not closed")
	}
	undo()
	undo()
	select {
	case <-s.Draining():
		t.Error("Draining is still closed after undo")
	default:
	}
	answerOf(t, bufio.NewReader(queued))
}

// A drain that fails resumes the idle connections that it has frozen.
func TestDrainKeepsDeadlines(t *testing.T) {
	s, err := New(Config{LameDuck: -1, Quiet: 10 * time.Millisecond, DrainBound: 100 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	l, err := s.Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{IdleTimeout: 500 * time.Millisecond, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {})}
	if err := s.Attach(srv); err != nil {
		t.Fatal(err)
	}
	go srv.Serve(l)
	defer srv.Close()
	io.WriteString(dial(t, l.Addr().String()), "GET / HT")
	awaitConnCounts(t, s, 0, 1)
	c := dial(t, l.Addr().String())
	roundTrip(t, c)
	if _, err := s.Drain(t.Context()); !errors.As(err, new(*busyError)) {
		t.Fatalf("%v, want a busyError for the partial request", err)
	}
	if n, err := c.Read(make([]byte, 1)); n != 0 || !errors.Is(err, io.EOF) {
		t.Errorf("read %d, %v; want the end by IdleTimeout", n, err)
	}
}

func TestDrainEndsStreams(t *testing.T) {
	var s *Sockets
	ready := make(chan struct{})
	s, addr := local(t, Config{LameDuck: 10 * time.Millisecond, Quiet: 10 * time.Millisecond}, func(w http.ResponseWriter, r *http.Request) {
		<-ready
		io.WriteString(w, "begun")
		http.NewResponseController(w).Flush()
		<-s.Draining()
		io.WriteString(w, "ended")
	})
	close(ready)
	resp, err := http.Get("http://" + addr)
	if err != nil {
		t.Fatal(err)
	}
	undo := drained(t, s)
	defer undo()
	b, err := io.ReadAll(resp.Body)
	if err != nil || string(b) != "begunended" {
		t.Errorf("stream %q, %v", b, err)
	}
}

func TestDrainLeavesHijacked(t *testing.T) {
	s, addr := local(t, Config{LameDuck: -1, Quiet: 10 * time.Millisecond}, func(w http.ResponseWriter, r *http.Request) {
		c, rw, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		go func() {
			defer c.Close()
			rw.WriteString("HTTP/1.1 101 Switching Protocols\r\n\r\n")
			rw.Flush()
			io.Copy(c, rw)
		}()
	})
	c := dial(t, addr)
	r := bufio.NewReader(c)
	io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n")
	if resp, err := http.ReadResponse(r, nil); err != nil || resp.StatusCode != 101 {
		t.Fatal(resp, err)
	}
	undo := drained(t, s)
	defer undo()
	if p := s.restartCost(); p.Counts.Hijacked != 1 || p.Counts.Cut != 0 {
		t.Errorf("%+v, want 1 hijacked", p.Counts)
	}
	io.WriteString(c, "x") // the connection still works
	if b, err := r.ReadByte(); b != 'x' || err != nil {
		t.Errorf("%q, %v", b, err)
	}
}

func TestDrainContext(t *testing.T) {
	entered, leave := make(chan struct{}, 10), make(chan struct{})
	s, addr := local(t, Config{}, func(http.ResponseWriter, *http.Request) { entered <- struct{}{}; <-leave })
	c := dial(t, addr)
	io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	<-entered
	ctx, cancel := context.WithCancelCause(context.Background())
	cause := errors.New("cancelled by the operator")
	time.AfterFunc(20*time.Millisecond, func() { cancel(cause) })
	if _, err := s.Drain(ctx); !errors.Is(err, cause) {
		t.Errorf("error %v, want the cause", err)
	}
	close(leave)
	answerOf(t, bufio.NewReader(c))
}

// Two requests in one packet: the second is served without a read and without
// StateActive, and must not be taken for silence.
func TestDrainPipelined(t *testing.T) {
	second := make(chan struct{})
	s, addr := local(t, Config{LameDuck: -1, Quiet: time.Nanosecond}, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/2" {
			close(second)
		}
		b, err := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%s %v", b, err)
	})
	c := dial(t, addr)
	io.WriteString(c, "POST /1 HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\none"+
		"POST /2 HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nt")
	<-second
	time.AfterFunc(50*time.Millisecond, func() { io.WriteString(c, "wo") })
	undo := drained(t, s)
	defer undo()
	r := bufio.NewReader(c)
	for _, want := range []string{"one <nil>", "two <nil>"} {
		resp, err := http.ReadResponse(r, nil)
		if err != nil {
			t.Fatal(err)
		}
		if b, _ := io.ReadAll(resp.Body); string(b) != want {
			t.Errorf("answer %q, want %q", b, want)
		}
	}
}

// Without GOAWAY, an HTTP/2 connection under load never falls silent. The drain fails, and no request is lost.
func TestDrainUndoUnderLoad(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, tt := range []struct {
		name   string
		server serverConfig
		load   loadConfig
	}{
		{"HTTP/1.1", serverConfig{}, loadConfig{proto: 1, raw: true, noResend: true}},
		{"HTTP/1.1 TLS", serverConfig{TLS: true}, loadConfig{proto: 1, tls: true, raw: true, noResend: true}},
		{"HTTP/2 TLS", serverConfig{TLS: true}, loadConfig{proto: 2, tls: true}},
		{"HTTP/2 TLS without GOAWAY", serverConfig{TLS: true, NoGOAWAY: true, DrainBound: 20 * time.Millisecond},
			loadConfig{proto: 2, tls: true, noResend: true}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			tt.server.Quiet = loadQuiet
			p := run(t, tt.server, nil)
			tt.load.addr = p.first.Addr
			l := startLoad(tt.load)
			for range 20 {
				h := p.command("drain")
				switch {
				case h.Err == "":
					p.command("undo")
				case !tt.server.NoGOAWAY:
					t.Fatal(h.Err)
				}
				served(t, l, 20)
			}
			l.end()
			l.report(t, 20)
			if l.failures.Load() > 0 {
				t.Errorf("%d requests failed", l.failures.Load())
			}
		})
	}
}

// While a load balancer is warned, the server goes on serving, though every connection has been asked to leave.
func TestProlongedLameDuck(t *testing.T) {
	ok := func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "ok") }
	s, addr := local(t, Config{LameDuck: -1, Quiet: 10 * time.Millisecond}, ok)
	end, done := make(chan struct{}), make(chan error, 1)
	go func() {
		undo, err := s.Drain(lameduck.Prolong(t.Context(), end))
		if err == nil {
			undo()
		}
		done <- err
	}()
	for asked := 0; asked < 20; {
		select {
		case err := <-done:
			t.Fatalf("the drain has ended before its lame duck: %v", err)
		default:
		}
		c := dial(t, addr)
		if roundTrip(t, c).Close {
			asked++
		}
		c.Close()
	}
	close(end)
	if err := <-done; err != nil {
		t.Error(err)
	}
}
