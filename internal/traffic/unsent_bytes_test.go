package traffic

import (
	"bufio"
	"compress/gzip"
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/internal/limits"
)

// event returns a server-sent event of that size.
func event(size int) string { return "data: " + strings.Repeat("x", size-8) + "\n\n" }

// A waitingHandler runs before, waits until its client has left, and then runs after.
type waitingHandler struct {
	method        string
	before, after func(w http.ResponseWriter)
	draining      bool
}

// visit makes one request, and leaves when the handler waits. It returns the number of failures.
func (h waitingHandler) visit(t *testing.T, start func(http.HandlerFunc) *testServer) int64 {
	waits := make(chan struct{})
	s := start(func(w http.ResponseWriter, r *http.Request) {
		h.before(w)
		close(waits)
		<-r.Context().Done()
		if h.after != nil {
			h.after(w)
		}
	})
	s.meter.SetDraining(h.draining)

	ctx, leave := context.WithCancel(t.Context())
	r, _ := http.NewRequestWithContext(ctx, h.method, s.URL, nil)
	var client sync.WaitGroup
	client.Go(func() {
		if resp, err := s.Client().Do(r); err == nil {
			<-ctx.Done()
			resp.Body.Close()
		}
	})

	<-waits
	leave()
	client.Wait()
	s.Client().CloseIdleConnections() // a response to HEAD leaves its connection idle
	<-s.ended
	return failures(s.meter)
}

func writes(size int) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) { w.Write([]byte(event(size))) }
}

func steps(all ...func(http.ResponseWriter)) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) {
		for _, step := range all {
			step(w)
		}
	}
}

func declareEvents(w http.ResponseWriter) { w.Header().Set("Content-Type", "text/event-stream") }

func TestBodyThatIsNeverSentFails(t *testing.T) {
	writeString := func(w http.ResponseWriter) { io.WriteString(w, event(700)) }
	for name, before := range map[string]func(http.ResponseWriter){
		"in the first buffer":    writes(700),
		"in the second buffer":   writes(3000),
		"in several writes":      steps(writes(1500), writes(1500), writes(1000)),
		"by WriteString":         writeString,
		"after a flushed header": steps(flush, writes(20)),
	} {
		t.Run(name, func(t *testing.T) {
			eachProtocol(t, func(t *testing.T, start func(http.HandlerFunc) *testServer) {
				if n := (waitingHandler{before: before}).visit(t, start); n != 1 {
					t.Errorf("%d failures", n)
				}
			})
		})
	}
}

func TestEventsThatStayInACompressor(t *testing.T) {
	eachProtocol(t, func(t *testing.T, start func(http.HandlerFunc) *testServer) {
		for flushesCompressor, want := range map[bool]int64{true: 0, false: 1} {
			var z *gzip.Writer
			h := waitingHandler{after: func(http.ResponseWriter) { z.Close() }}
			h.before = func(w http.ResponseWriter) {
				w.Header().Set("Content-Encoding", "gzip")
				z = gzip.NewWriter(w)
				io.WriteString(z, event(700))
				if flushesCompressor {
					z.Flush()
				}
				flush(w)
			}
			if n := h.visit(t, start); n != want {
				t.Errorf("%d failures, want %d", n, want)
			}
		}
	})
}

func TestBuffersDifferByProtocol(t *testing.T) {
	copies := func(w http.ResponseWriter) { copyString(w, event(700)) }
	largeEvent := steps(declareEvents, writes(5000))
	for name, c := range map[string]struct {
		protocol string
		before   func(http.ResponseWriter)
		want     int64
	}{
		"ReadFrom flushes":                 {"plain", copies, 0},
		"ReadFrom does not flush with TLS": {"TLS", copies, 1},
		"HTTP/2 has no ReadFrom":           {"HTTP2", copies, 1},
		"HTTP/1 keeps the end of an event": {"plain", largeEvent, 1},
		"HTTP/2 sends that event":          {"HTTP2", largeEvent, 0},
	} {
		start := func(h http.HandlerFunc) *testServer { return startServer(t, c.protocol, h) }
		if n := (waitingHandler{before: c.before}).visit(t, start); n != c.want {
			t.Errorf("%s: %d failures, want %d", name, n, c.want)
		}
	}
}

func TestClientsThatLeaveGoodResponses(t *testing.T) {
	partial := func(w http.ResponseWriter) { w.WriteHeader(http.StatusPartialContent) }
	missing := func(w http.ResponseWriter) { w.WriteHeader(http.StatusNotFound) }
	copies := func(w http.ResponseWriter) { copyString(w, event(20000)) }
	for name, h := range map[string]waitingHandler{
		"an idle stream":         {before: flush},
		"that, with a last word": {before: flush, after: writes(20)},
		"a flushed event":        {before: steps(declareEvents, writes(700), flush)},
		"that, after the header": {before: steps(declareEvents, flush, writes(700), flush)},
		"a pending separator":    {before: steps(writes(700), flush, writes(10))},
		"a download":             {before: writes(5000)},
		"that, after a flush":    {before: steps(flush, writes(10), writes(20000))},
		"that, by ReadFrom":      {before: steps(flush, writes(10), copies)},
		"a large event":          {before: steps(declareEvents, writes(9000))},
		"a range":                {before: steps(partial, flush, writes(700))},
		"a rejection":            {before: steps(missing, writes(700))},
		"HEAD":                   {method: "HEAD", before: steps(flush, writes(700))},
		"a drain":                {before: writes(700), draining: true},
		"a drain of a stream":    {before: steps(flush, writes(700)), draining: true},
	} {
		t.Run(name, func(t *testing.T) {
			eachProtocol(t, func(t *testing.T, start func(http.HandlerFunc) *testServer) {
				if n := h.visit(t, start); n != 0 {
					t.Errorf("%d failures", n)
				}
			})
		})
	}
}

// TestBufferSizesOfNetHTTP checks the constants against the Go version in use. If an event should not arrive, the
// server closes the connection, so that the client gets only what had been sent.
func TestBufferSizesOfNetHTTP(t *testing.T) {
	for _, c := range []struct {
		protocol string
		size     int
		arrives  bool
	}{
		{"plain", connectionBuffer, false},
		{"plain", eventBuffer, false},
		{"plain", 2 * connectionBuffer, true},
		{"TLS", eventBuffer, false},
		{"HTTP2", connectionBuffer, false},
		{"HTTP2", connectionBuffer + 1, true},
	} {
		written := make(chan struct{})
		s := startServer(t, c.protocol, func(w http.ResponseWriter, r *http.Request) {
			writes(c.size)(w)
			close(written)
			<-r.Context().Done()
		})
		if !c.arrives {
			go func() {
				<-written
				s.CloseClientConnections()
			}()
		}

		resp, err := s.Client().Get(s.URL)
		if err == nil {
			_, err = bufio.NewReader(resp.Body).ReadString('\n')
			resp.Body.Close()
		}
		if arrived := err == nil; arrived != c.arrives {
			t.Errorf("%+v: the client got the error %v", c, err)
		}
	}
}

// openStream opens a stream that stays open until the test ends, and returns its writer.
func openStream(t *testing.T, m *Meter) http.ResponseWriter {
	opened := make(chan http.ResponseWriter)
	go m.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		flush(w)
		opened <- w
		<-t.Context().Done()
	}), &stubWriter{}, request("GET", "/"))
	return <-opened
}

func TestStreamsThatSendNothingStopWorking(t *testing.T) {
	m := New()

	var w http.ResponseWriter
	for second := range 3 * limits.LastingSeconds {
		w = openStream(t, m)
		writes(20)(w)

		s := m.Take()
		if works := s.Routes["GET /"].Works(); works != (second < maxHeldSeconds) {
			t.Fatalf("in second %d, the route has %+v", second, s.Routes["GET /"])
		}
	}

	flush(w)
	for range limits.LastingSeconds {
		m.Take()
	}
	if c := m.Take().Routes["GET /"]; c.Open != 1 {
		t.Errorf("after a flush of one stream: %+v", c)
	}
}

func TestStreamsThatFlushLateKeepWorking(t *testing.T) {
	m := New()
	openStream(t, m) // this one stays idle
	w := openStream(t, m)
	for second := range 3 * limits.LastingSeconds {
		if second == maxHeldSeconds {
			flush(w)
		}
		writes(20)(w)
		if c := m.Take().Routes["GET /"]; c.Open != 2 {
			t.Fatalf("in second %d: %+v", second, c)
		}
	}
}
