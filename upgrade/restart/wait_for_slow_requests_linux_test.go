package restart

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/lameduck"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// largeSize is more than the buffers of a connection hold, and than a slow client reads in a test.
const largeSize = 1 << 30

// A transferServer has routes for all kinds of long requests, and clients that read and write slowly.
type transferServer struct {
	*testing.T
	*Sockets
	control socketcontrol.Control
	client  *http.Client
	url     string

	patience socketcontrol.Patience // of the engine that the test imitates
}

// The protocols of a transferServer.
const (
	overHTTP1 = "HTTP1"
	overTLS   = "TLS"
	overHTTP2 = "HTTP2"
	overH2C   = "h2c"
	overUnix  = "Unix"
)

func newTransferServer(t *testing.T, protocol string, c Config) *transferServer {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	c.LameDuck = -1
	s := &transferServer{T: t, Sockets: newSockets(t, c)}
	s.control = s.Exec().Control
	s.control.DeclarePlainDrain()
	s.patience = socketcontrol.Patience{Began: time.Now(), Waits: true}

	network, addr := "tcp", ownAddr(t)
	if protocol == overUnix {
		network, addr = "unix", fmt.Sprintf("@transfers-%p", s)
	}
	l, err := s.Listen(t.Context(), network, addr)
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: s.routes()}, EnableHTTP2: protocol == overHTTP2}
	if err := s.Attach(server.Config); err != nil {
		t.Fatal(err)
	}

	var cleartextHTTP2 http.Protocols
	cleartextHTTP2.SetUnencryptedHTTP2(true)
	if protocol == overH2C {
		server.Config.Protocols = &cleartextHTTP2
	}

	s.url = "http://example.com"
	if protocol == overTLS || protocol == overHTTP2 {
		s.url = "https://example.com"
		server.StartTLS()
	} else {
		server.Start()
	}
	t.Cleanup(func() { server.Config.Close() })

	s.client = server.Client()
	if protocol == overH2C {
		s.client.Transport.(*http.Transport).Protocols = &cleartextHTTP2
	}
	s.client.Transport.(*http.Transport).DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, l.Addr().String())
	}
	return s
}

func (s *transferServer) routes() http.Handler {
	file := filepath.Join(s.TempDir(), "large")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Truncate(file, largeSize)); err != nil {
		s.Fatal(err)
	}

	// repeat flushes a line again and again, until the request or the channel that end returns is done.
	repeat := func(contentType string, end func() <-chan struct{}) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", contentType)
			for {
				io.WriteString(w, "data: {}\n\n")
				http.NewResponseController(w).Flush()
				select {
				case <-time.After(50 * time.Millisecond):
				case <-end():
					return
				case <-r.Context().Done():
					return
				}
			}
		}
	}
	never := func() <-chan struct{} { return nil }
	hang := func(http.ResponseWriter, *http.Request) { <-s.Context().Done() }

	mux := http.NewServeMux()

	// Messages name a request by its pattern, so those that a test tells apart have their own.
	for _, pattern := range []string{"/file/", "/file/a", "/file/second"} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, file) })
	}
	for _, pattern := range []string{"/lines/", "/lines/a", "/lines/first", "/lines/later"} {
		mux.Handle(pattern, repeat("application/x-ndjson", never))
	}

	mux.HandleFunc("/one-write", func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, 128<<20)) })
	mux.HandleFunc("/small", func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, 2<<20)) })
	mux.HandleFunc("/upload", func(_ http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body) })
	mux.Handle("/events", repeat(eventStreamType, never))
	mux.Handle("/lines-until-drain", repeat("application/x-ndjson", s.Draining))
	mux.HandleFunc("/hang", hang)
	mux.HandleFunc("/gives-up/{reaction}", s.givesUp)
	mux.HandleFunc("/hijack", func(w http.ResponseWriter, r *http.Request) {
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			defer conn.Close()
		}
		hang(w, r)
	})
	mux.HandleFunc("/poll/", func(w http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
		io.WriteString(w, "no news")
		http.NewResponseController(w).Flush()
	})
	mux.HandleFunc("/poll-until-drain", func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-s.Draining():
		case <-r.Context().Done():
		}
	})
	mux.HandleFunc("/read-and-hang", func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		hang(w, r)
	})
	mux.HandleFunc("/flush-and-hang", func(w http.ResponseWriter, r *http.Request) {
		http.NewResponseController(w).Flush()
		hang(w, r)
	})
	mux.HandleFunc("/late-body", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", fmt.Sprint(largeSize))
		http.NewResponseController(w).Flush()
		hang(w, r)
	})
	mux.HandleFunc("/deaf-events", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", eventStreamType)
		http.NewResponseController(w).Flush()
		hang(w, r)
	})
	mux.HandleFunc("/own-api", func(w http.ResponseWriter, r *http.Request) {
		lameduck.Awaited(r.Context())
		repeat("application/zip", s.control.Draining)(w, r)
	})
	mux.HandleFunc("/rare-checks", func(w http.ResponseWriter, r *http.Request) {
		for !isClosed(s.Draining()) && r.Context().Err() == nil {
			time.Sleep(2 * reactionTime)
			io.WriteString(w, "{}\n")
			http.NewResponseController(w).Flush()
		}
	})
	return mux
}

// A slowReader returns at most 16 KiB every 10 ms.
type slowReader struct{ io.Reader }

func (r slowReader) Read(p []byte) (int, error) {
	time.Sleep(10 * time.Millisecond)
	return r.Reader.Read(p[:min(len(p), 16<<10)])
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { return len(p), nil }

// request begins a request for path, and returns once its handler runs. The client reads slowly. stop disconnects it,
// and waits for the handler.
func (s *transferServer) request(path string) (stop func()) {
	s.Helper()
	method, body := http.MethodGet, io.Reader(nil)
	switch path {
	case "/upload":
		method, body = http.MethodPut, slowReader{zeros{}}
	case "/read-and-hang":
		method, body = http.MethodPost, bytes.NewReader(make([]byte, 1<<20))
	}
	ctx, cancel := context.WithCancel(s.Context())
	r, err := http.NewRequestWithContext(ctx, method, s.url+path, body)
	if err != nil {
		s.Fatal(err)
	}

	go func() {
		if resp, err := s.client.Do(r); err == nil {
			io.Copy(io.Discard, slowReader{resp.Body})
			resp.Body.Close()
		}
	}()
	s.until("the handler runs", func() bool { return s.serves(path) })
	return func() {
		cancel()
		s.until("the handler has returned", func() bool { return !s.serves(path) })
	}
}

func (s *transferServer) serves(path string) bool {
	for _, t := range s.connections() {
		if t.appendRequests(nil, func(q *request) bool { return q.path == path }) != nil {
			return true
		}
	}
	return false
}

func (s *transferServer) until(what string, done func() bool) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	if !poll(ctx, done) {
		s.Fatal("timed out waiting until", what)
	}
}

// transfer begins a request for path, and returns once it counts as a transfer.
func (s *transferServer) transfer(path string) (stop func()) {
	s.Helper()
	stop = s.request(path)
	s.until(path+" is a transfer", func() bool {
		for _, t := range s.listSlowRequests() {
			if t.Path == path && !t.silent {
				return true
			}
		}
		return false
	})
	return stop
}

// awaited returns why the engine waits.
func (s *transferServer) awaited() string {
	reason, _ := s.control.SlowRequests(s.patience)
	return reason
}

func (s *transferServer) wantAwaited(want string) {
	s.Helper()
	got := s.awaited()
	if want == "" && got != "" || !strings.HasSuffix(got, want) {
		s.Errorf("the restart waits because %q, want %q", got, want)
	}
}

// drainAsEngine drains as the engine does, and undoes that at the end of the test.
func (s *transferServer) drainAsEngine() error {
	s.awaited()
	undo, err := s.Drain(socketcontrol.WithPatience(s.Context(), s.patience))
	if err == nil {
		s.Cleanup(undo)
	}
	return err
}

func TestTransfersAreAwaited(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{overHTTP1, overTLS, overHTTP2, overH2C, overUnix} {
		for _, request := range []string{"GET /file/a", "GET /one-write", "GET /lines/a", "PUT /upload"} {
			t.Run(protocol+" "+request, func(t *testing.T) {
				s := newTransferServer(t, protocol, Config{})
				_, path, _ := strings.Cut(request, " ")
				stop := s.transfer(path)
				s.wantAwaited(request)

				stop()
				s.wantAwaited("")
			})
		}
	}
}

func TestTransfersAreAwaitedWithoutTheMeter(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/file/a", "/upload"} {
		t.Run(path, func(t *testing.T) {
			s := newTransferServer(t, overHTTP1, Config{})
			s.meter.Disable()
			s.request("/hang")
			s.transfer(path)
			if list := s.listSlowRequests(); !list[0].silent {
				t.Errorf("%s counts as a transfer", list[0].Path)
			}
			s.wantAwaited("GET /hang and 1 other")
		})
	}
}

// The later stream shows that the other requests are old enough. With HTTP/2 it also keeps their connection busy.
func TestOtherRequestsAreNotAwaited(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{overHTTP1, overHTTP2} {
		t.Run(protocol, func(t *testing.T) {
			s := newTransferServer(t, protocol, Config{})
			for _, path := range []string{"/events", "/deaf-events", "/own-api"} {
				s.request(path)
			}
			if protocol == overHTTP1 {
				s.request("/hijack")
			}
			s.transfer("/lines/later")
			s.wantAwaited("is in progress: GET /lines/later")
		})
	}
}

// The whole response fits into the client's flow-control window, so its handler returns at once.
func TestTailOfADownloadIsAwaited(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(s *transferServer, body io.Reader){
		"until it is read":      func(_ *transferServer, body io.Reader) { io.Copy(io.Discard, body) },
		"until another request": func(s *transferServer, _ io.Reader) { s.request("/events") },
	} {
		t.Run(name, func(t *testing.T) {
			s := newTransferServer(t, overHTTP2, Config{})
			resp, err := s.client.Get(s.url + "/small")
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			s.until("the handler has returned", func() bool { return !s.serves("/small") })

			awaited := func() bool {
				time.Sleep(100 * time.Millisecond)
				io.CopyN(io.Discard, resp.Body, 8<<10)
				return s.awaited() != ""
			}
			for range 15 { // the download has then lasted longer than Quiet
				awaited()
			}
			s.until("the download is awaited", awaited)

			end(s, resp.Body)
			s.until("the wait has ended", func() bool { return s.awaited() == "" })
		})
	}
}

// With many such clients, one of them would always have sent something in the last second.
func TestPingIsNoProgress(t *testing.T) {
	s := newTransferServer(t, overHTTP2, Config{})
	s.client.Transport.(*http.Transport).HTTP2 = &http.HTTP2Config{SendPingTimeout: 2 * defaultQuiet}
	resp, err := s.client.Get(s.url + "/small")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	io.Copy(io.Discard, resp.Body)

	conn := s.connections()[0]
	finished := s.now()
	s.until("a ping has arrived", func() bool { return conn.silentSince.Load()-finished > int64(3*defaultQuiet) })
	s.wantAwaited("")
}

func TestStalledDownloadIsSilent(t *testing.T) {
	s := newTransferServer(t, overHTTP1, Config{})
	resp, err := s.client.Get(s.url + "/file/a")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	s.until("the download is awaited", func() bool { return s.awaited() != "" })
	s.until("the wait for it has a limit", func() bool {
		_, until := s.control.SlowRequests(s.patience)
		return !until.IsZero()
	})
}

func TestSettingsThatCutDoNotWait(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]Config{
		"CutRequests": {CutRequests: true, DrainBound: 2 * minSlowAge},
		"CloseAfter":  {CloseAfter: time.Millisecond, DrainBound: 2 * minSlowAge},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTransferServer(t, overHTTP1, c)
			s.request("/file/a")
			if err := s.drainAsEngine(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestOnlyAMethodThatDrainsWaits(t *testing.T) {
	s := newTransferServer(t, overHTTP1, Config{})
	s.transfer("/file/a")

	nothing := func(context.Context) error { return nil }
	if got, _ := s.HandOver(HandOverConfig{}).Control.SlowRequests(s.patience); got != "" {
		t.Errorf("a hand-over waits because %s", got)
	}
	withRelease := s.HandOver(HandOverConfig{Release: nothing, Reacquire: nothing})
	if got, _ := withRelease.Control.SlowRequests(s.patience); got == "" {
		t.Error("a hand-over with Release does not wait")
	}
}

// A stream is younger than DrainBound, and so counts as short enough for a drain.
func TestOverlappingTransfersEndTheWait(t *testing.T) {
	s := newTransferServer(t, overHTTP1, Config{})
	stopFirst := s.transfer("/lines/first")
	s.wantAwaited("GET /lines/first")

	s.transfer("/lines/second")
	stopFirst()
	if s.listSlowRequests()[0].Age < limits.DefaultDrainBound { // a slow machine may have made it too long
		s.wantAwaited("")
	}
}

func TestLaterTransferThatIsTooLongIsAwaited(t *testing.T) {
	s := newTransferServer(t, overHTTP1, Config{})
	stopFirst := s.transfer("/lines/first")
	s.wantAwaited("GET /lines/first")

	s.transfer("/file/second")
	stopFirst()
	s.wantAwaited("GET /file/second")
}

// Overlapping requests of this kind would otherwise prolong the wait for ever.
func TestHeaderGivesNoEstimate(t *testing.T) {
	s := newTransferServer(t, overHTTP1, Config{})
	s.transfer("/late-body")
	if left := s.listSlowRequests()[0].left; left != 0 {
		t.Errorf("it is expected to need %v", left)
	}
}

// With this DrainBound, only giving up can end the drain.
func TestDrainGivesUpForANewTransfer(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/file/a", "/lines/a", "/upload"} {
		t.Run(path, func(t *testing.T) {
			s := newTransferServer(t, overHTTP1, Config{DrainBound: forever})
			s.request(path)
			if err := s.drainAsEngine(); !errors.Is(err, socketcontrol.ErrWaitFirst) {
				t.Fatal(err)
			}
			s.wantAwaited(path)
		})
	}
}

func TestStreamThatEndsAtDrainingIsDrained(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/lines-until-drain", "/rare-checks"} {
		t.Run(path, func(t *testing.T) {
			s := newTransferServer(t, overHTTP2, Config{DrainBound: forever})
			s.transfer(path)
			s.wantAwaited("")
			if err := s.drainAsEngine(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestTransferThatIgnoresDrainingIsAwaited(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/file/a", "/lines/a"} {
		t.Run(path, func(t *testing.T) {
			s := newTransferServer(t, overHTTP1, Config{DrainBound: forever})
			s.request("/lines-until-drain")
			s.transfer(path)
			if err := s.drainAsEngine(); !errors.Is(err, socketcontrol.ErrWaitFirst) {
				t.Fatal(err)
			}
			s.wantAwaited("is in progress: GET " + path)
		})
	}
}

func TestOwnDrainHookMayEndTransfers(t *testing.T) {
	s := newTransferServer(t, overHTTP1, Config{})
	s.slow.plainDrain.Store(false)
	s.transfer("/lines/a")
	s.wantAwaited("")
}

func TestDrainThatCannotWait(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		path   string
		engine bool
		pauses bool
	}{
		"a download that is too long": {path: "/file/a", engine: true, pauses: false},
		"a stream that may end":       {path: "/lines/a", engine: true, pauses: true},
		"without the engine":          {path: "/file/a", engine: false, pauses: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTransferServer(t, overHTTP1, Config{DrainBound: time.Second})
			s.slow.usesDraining.Store(c.path == "/lines/a")
			s.transfer(c.path)
			draining := s.control.Draining()

			ctx := t.Context()
			if c.engine {
				ctx = socketcontrol.WithPatience(ctx, socketcontrol.Patience{Began: time.Now()})
			}
			_, err := s.Drain(ctx)
			if !errors.As(err, new(*busyError)) {
				t.Fatal(err)
			}
			for _, want := range []string{"the server's log", "CloseAfter", "HandOver"} {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("the error does not name %s: %v", want, err)
				}
			}
			if isClosed(draining) != c.pauses {
				t.Errorf("accepting has paused: %v", !c.pauses)
			}
		})
	}
}

func TestEventStreamsEndByDefault(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{overHTTP1, overHTTP2} {
		for _, path := range []string{"/events", "/deaf-events"} {
			t.Run(protocol+path, func(t *testing.T) {
				s := newTransferServer(t, protocol, Config{DrainBound: forever})
				s.request(path)
				if err := s.drainAsEngine(); err != nil {
					t.Error(err)
				}
			})
		}
	}
}

// Closing the connection for the event stream would also cut the other request.
func TestEventStreamDoesNotCutItsNeighbour(t *testing.T) {
	s := newTransferServer(t, overHTTP2, Config{DrainBound: time.Second, Quiet: time.Millisecond})
	s.request("/deaf-events")
	s.request("/hang")
	if _, err := s.Drain(t.Context()); !errors.As(err, new(*busyError)) || !s.serves("/hang") {
		t.Errorf("the drain ends with %v", err)
	}
}

func TestDrainAfterAHangIsShort(t *testing.T) {
	s := newTransferServer(t, overHTTP1, Config{DrainBound: forever})
	s.config().LameDuck = forever
	s.request("/hang")
	dial(t, s.gates()[0].Addr().String()) // an idle client would prolong the first phase
	s.until("the idle client is accepted", func() bool { return len(s.connections()) == 2 })

	ctx := cutoff.Hang(cutoff.Rollback(t.Context()))
	if _, err := s.Drain(ctx); err != nil || cutoff.Unfinished(ctx).Load() != 1 {
		t.Errorf("the drain leaves %d requests, with the error %v", cutoff.Unfinished(ctx).Load(), err)
	}
}
