package httpserver

import (
	"context"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// openStream requests path, and returns the body of the response once that has begun.
func openStream(t *testing.T, host, path string, protocols *http.Protocols) io.Reader {
	t.Helper()
	client := http.Client{Transport: &http.Transport{Protocols: protocols}}
	resp, err := client.Get("http://" + host + path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return resp.Body
}

// With this ShutdownTimeout, a stream that is not ended outlasts the test.
func TestShutdownEndsStreams(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, protocol := range []string{"HTTP/1", "h2c"} {
		t.Run(protocol, func(t *testing.T) {
			s := config(t)
			s.ShutdownTimeout = time.Hour
			protocols := new(http.Protocols)
			protocols.SetHTTP1(protocol == "HTTP/1")
			protocols.SetUnencryptedHTTP2(protocol == "h2c")

			mux := http.NewServeMux()
			stream := func(path, contentType string, ends func(*http.Request) <-chan struct{}) {
				mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
					w.Header().Set("Content-Type", contentType)
					http.NewResponseController(w).Flush()
					<-ends(r)
				})
			}
			stream("/events", "text/event-stream", func(r *http.Request) <-chan struct{} { return r.Context().Done() })
			stream("/deaf", "text/event-stream", func(*http.Request) <-chan struct{} { return t.Context().Done() })
			stream("/lines", "application/x-ndjson", func(*http.Request) <-chan struct{} { return s.Sockets.Draining() })
			host, stop := begin(t, s, &http.Server{Handler: mux, Protocols: protocols})

			bodies := make(map[string]io.Reader)
			for _, path := range []string{"/events", "/deaf", "/lines"} {
				bodies[path] = openStream(t, host, path, protocols)
			}
			if err := stop(); err != nil {
				t.Fatal(err)
			}
			for path, body := range bodies {
				if _, err := io.ReadAll(body); (err != nil) != (path == "/deaf") {
					t.Errorf("%s ends with %v", path, err)
				}
			}
		})
	}
}

// The application also calls Shutdown when it is notified.
func TestShutdownWaitsForHandlersThatItNotifies(t *testing.T) {
	for _, hijacks := range []bool{false, true} {
		s := config(t)
		if err := s.Sockets.Exec().Control.SetLimits(socketcontrol.Limits{Quiet: time.Hour}); err != nil {
			t.Fatal(err)
		}
		s.ShutdownTimeout = time.Hour
		finished := make(chan struct{})
		srv := new(http.Server)
		srv.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			draining := s.Sockets.Draining()
			http.NewResponseController(w).Flush()
			if hijacks {
				conn, _, _ := http.NewResponseController(w).Hijack()
				defer conn.Close()
			}
			defer close(finished)

			<-draining
			go srv.Shutdown(context.Background())
			time.Sleep(20 * time.Millisecond) // its goodbye
		})
		host, stop := begin(t, s, srv)
		openStream(t, host, "/", nil)

		if err := stop(); err != nil {
			t.Fatal(err)
		}
		select {
		case <-finished:
		default:
			t.Errorf("Serve has returned before the handler; hijacked: %v", hijacks)
		}
	}
}
