//go:build unix

package restart

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"testing"
	"time"
)

func openGate(t *testing.T) *gate {
	t.Helper()
	s, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	l, err := s.Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.(*gate)
}

// Closing a listener that waits for Ready succeeds, although the woken accept loop closes it too.
func TestGateClosesOnce(t *testing.T) {
	for range 1000 {
		g := openGate(t)
		g.awaitingReady = true
		served := make(chan struct{})
		go func() {
			defer close(served)
			g.Accept()
			g.Close()
		}()
		runtime.Gosched()
		if err := g.Close(); err != nil {
			t.Fatal(err)
		}
		<-served
	}
}

// A client that connects during a pause waits, and is served when accepting resumes.
func TestGatePauses(t *testing.T) {
	g := openGate(t)
	accepted := make(chan net.Conn)
	failed := make(chan error, 1)
	go func() {
		for {
			c, err := g.Accept()
			if err != nil {
				failed <- err
				return
			}
			accepted <- c
		}
	}()
	for range 100 {
		if err := g.pause(context.Background()); err != nil {
			t.Fatal(err)
		}
		c := dial(t, g.Addr().String())
		select {
		case <-accepted:
			t.Fatal("a connection left the queue during the pause")
		case <-time.After(time.Millisecond):
		}
		g.resume()
		(<-accepted).Close()
		c.Close()
	}
	if err := g.pause(context.Background()); err != nil {
		t.Fatal(err)
	}
	g.Close()
	if err := <-failed; !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept on a listener closed in the pause: %v", err)
	}
	if err := g.pause(context.Background()); err != nil {
		t.Errorf("pause of a closed listener: %v", err)
	}
}

// A server's own deadline interrupts Accept, even during a pause. The socket stays usable, and keeps its queued
// clients.
func TestGateDeadline(t *testing.T) {
	g := openGate(t)
	for _, paused := range []bool{false, true} {
		if paused {
			if err := g.pause(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 { // one that waits in Accept, and one that comes later
			ended := make(chan error)
			go func() {
				_, err := g.Accept()
				ended <- err
			}()
			g.SetDeadline(longAgo())
			if err := <-ended; !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("paused: %v: %v, want the deadline", paused, err)
			}
		}
		c := dial(t, g.Addr().String())
		defer c.Close()
		if paused {
			g.resume()
			if _, err := g.Accept(); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("the deadline did not outlive the pause: %v", err)
			}
		}
		g.SetDeadline(time.Time{})
		s, err := g.Accept()
		if err != nil {
			t.Fatal(err)
		}
		s.Close()
	}
}

// A listener can pause while no Accept is running, and resumes if pausing fails.
func TestGatePauseFails(t *testing.T) {
	g := openGate(t)
	if err := g.pause(context.Background()); err != nil {
		t.Fatal(err)
	}
	g.resume()
	g.mu.Lock()
	g.accepting++ // an Accept that never returns
	g.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := g.pause(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
	dial(t, g.Addr().String())
	if _, err := g.Accept(); err != nil {
		t.Error(err)
	}
}

// A wrapped connection keeps the optional methods that net/http and applications look for.
func TestConnKeepsOptionalMethods(t *testing.T) {
	g := openGate(t)
	dial(t, g.Addr().String())
	c, err := g.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, ok := c.(interface{ CloseWrite() error }); !ok {
		t.Error("CloseWrite is gone")
	}
	if _, ok := c.(interface {
		SetKeepAlive(bool) error
	}); !ok {
		t.Error("SetKeepAlive is gone")
	}
	if trackerOf(c) == nil {
		t.Error("not found again")
	}
}

func BenchmarkServe(b *testing.B) {
	h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.Write([]byte("ok")) })
	bench := func(b *testing.B, l net.Listener, srv *http.Server) {
		go srv.Serve(l)
		defer srv.Close()
		client := &http.Client{Transport: &http.Transport{}}
		defer client.CloseIdleConnections()
		url := "http://" + l.Addr().String()
		b.ReportAllocs()
		for b.Loop() {
			resp, err := client.Get(url)
			if err != nil {
				b.Fatal(err)
			}
			io.Copy(io.Discard, resp.Body) // or the connection is not kept
			resp.Body.Close()
		}
	}
	b.Run("plain", func(b *testing.B) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		bench(b, l, &http.Server{Handler: h})
	})
	b.Run("attached", func(b *testing.B) {
		s, err := New(Config{})
		if err != nil {
			b.Fatal(err)
		}
		l, err := s.Listen(context.Background(), "tcp", "127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		srv := &http.Server{Handler: h}
		if err := s.Attach(srv); err != nil {
			b.Fatal(err)
		}
		bench(b, l, srv)
	})
}

// A connection is not frozen if it was active after it was judged idle.
func TestFreezeComesTooLate(t *testing.T) {
	g := openGate(t)
	client := dial(t, g.Addr().String())
	c, err := g.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	tr := trackerOf(c)
	seq := tr.seq.Load()
	b := make([]byte, 1)
	for i, want := range "ab" {
		if _, err := client.Write([]byte{byte(want)}); err != nil {
			t.Fatal(err)
		}
		if n, err := c.Read(b); n != 1 || b[0] != byte(want) {
			t.Fatalf("byte %d: read %d, %v", i, n, err)
		}
		if i == 0 {
			tr.freeze(seq)
		}
	}
	if tr.currentHold() != nil {
		t.Error("still held")
	}
	// Without new activity, the reader blocks until the connection is thawed.
	tr.freeze(tr.seq.Load())
	read := make(chan error, 1)
	go func() {
		_, err := c.Read(b)
		read <- err
	}()
	for h := tr.currentHold(); !h.parked.Load(); {
		time.Sleep(time.Millisecond)
	}
	client.Write([]byte("c"))
	select {
	case err := <-read:
		t.Fatalf("read while frozen: %v", err)
	case <-time.After(20 * time.Millisecond):
	}
	tr.thaw()
	if err := <-read; err != nil || b[0] != 'c' {
		t.Errorf("after the thaw %q, %v", b, err)
	}
}

// In the burst after a pause, an accepted client's data is read before all other clients are accepted, so its handshake
// does not wait for theirs.
func TestAcceptYieldsAfterPause(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // no core is free to poll the network
	const crowd = 20
	g := openGate(t)
	g.opened = time.Now().Add(time.Hour) // stay in the burst, however slow the machine is
	kept := func(c net.Conn, err error) net.Conn {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	client, served := kept(net.Dial("tcp", g.Addr().String())), kept(g.Accept())
	raw, err := served.(*tcpConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	waits, heard := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(heard)
		// This waits as Read does, but makes no system call, during which the runtime would run Accept again.
		raw.Read(func(uintptr) (woken bool) {
			if woken = isClosed(waits); !woken {
				close(waits)
			}
			return woken
		})
	}()
	<-waits
	for range crowd {
		kept(net.Dial("tcp", g.Addr().String()))
	}
	if _, err := client.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	for !isClosed(heard) && !hasUnread(trackerOf(served).raw) { // until it has arrived
		runtime.Gosched()
	}
	for range crowd {
		kept(g.Accept())
	}
	if !isClosed(heard) {
		t.Errorf("%d more clients were accepted, and the first one was not heard", crowd)
	}
}

// The watchdog's copy of a socket keeps its address in use until the closing is announced.
func TestAnnouncesClosings(t *testing.T) {
	g := openGate(t)
	closings := g.s.Exec().Control.Closings()
	wantAnnounced := func(after string, want bool) {
		t.Helper()
		announced := len(closings) > 0
		if announced {
			<-closings
		}
		if announced != want {
			t.Errorf("after %s: announced is %v", after, announced)
		}
	}
	wantAnnounced("Listen", false)

	occupied, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer occupied.Close()
	if _, err := g.s.ListenPacket(t.Context(), "udp", occupied.LocalAddr().String()); err == nil {
		t.Fatal("the address was bound twice")
	}
	wantAnnounced("a bind of an address in use", true)

	g.Close()
	wantAnnounced("Close", true)
}

// Calls that change nothing are skipped, but must still report a closed connection.
func TestClearingTheDeadlineOfAClosedConnectionFails(t *testing.T) {
	g := openGate(t)
	dial(t, g.Addr().String())
	c, err := g.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.SetReadDeadline(time.Time{}); err != nil {
		t.Error(err)
	}

	c.Close()
	for range 2 {
		if err := c.SetReadDeadline(time.Time{}); !errors.Is(err, net.ErrClosed) {
			t.Errorf("got %v, want net.ErrClosed", err)
		}
	}
}
