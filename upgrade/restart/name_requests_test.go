//go:build unix

package restart

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/internal/secret"
)

const marked = "s3cret"

// Every text about a request can reach the status, the record or a webhook.
func TestMessagesNameNoPathAndNoClient(t *testing.T) {
	t.Parallel()
	routed := func(h http.Handler) http.Handler {
		mux := http.NewServeMux()
		mux.Handle("/bot/{token}", h)
		return mux
	}
	hidden := func(h http.Handler) http.Handler { return http.HandlerFunc(routed(h).ServeHTTP) }
	plain := func(h http.Handler) http.Handler { return h }

	for name, tc := range map[string]struct {
		router   func(http.Handler) http.Handler
		request  string
		responds bool
		want     string
	}{
		"ServeMux":                    {router: routed, request: "GET /bot/" + marked, want: "GET /bot/{token}"},
		"escaped slashes":             {router: routed, request: "GET /bot/a%2F%2F" + marked, want: "GET /bot/{token}"},
		"behind middleware":           {router: hidden, request: "GET /bot/" + marked, want: "GET"},
		"behind middleware, answered": {router: hidden, request: "GET /bot/" + marked, responds: true, want: "GET /bot/{token}"},
		"no router":                   {router: plain, request: "POST /" + marked, want: "POST"},
		"invented method":             {router: plain, request: marked + " /", want: "OTHER"},
		"CONNECT":                     {router: plain, request: "CONNECT " + marked + ":443", want: "CONNECT"},
	} {
		t.Run(name, func(t *testing.T) {
			var log strings.Builder
			logger := hclog.New(&hclog.LoggerOptions{Output: &log})
			s := newSockets(t, Config{LameDuck: -1, DrainBound: time.Millisecond, Logger: logger})

			entered := make(chan struct{})
			srv := &http.Server{Handler: tc.router(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if tc.responds {
					http.NewResponseController(w).Flush()
				}
				close(entered)
				<-t.Context().Done()
			}))}
			listener, err := s.Listen(t.Context(), "tcp", ownAddr(t))
			if err != nil {
				t.Fatal(err)
			}
			if err := s.Attach(srv); err != nil {
				t.Fatal(err)
			}
			go srv.Serve(listener)
			defer srv.Close()

			client := dial(t, listener.Addr().String())
			fmt.Fprintf(client, "%s HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n", tc.request)
			<-entered

			_, drainErr := s.Drain(t.Context())
			inFlight := s.busyError().Requests
			const stopFollows = false
			texts := []string{
				fmt.Sprint(drainErr),
				fmt.Sprint(s.drainWarnings(t.Context(), stopFollows)),
				describeSlowRequests([]slowRequest{{pendingRequest: inFlight[0]}}) + " (",
			}

			address := client.LocalAddr().String()
			for _, text := range texts {
				if strings.Contains(text, marked) || strings.Contains(text, address) {
					t.Errorf("the path or the client is in %q", text)
				}
			}
			for _, text := range []string{texts[0], texts[2]} {
				if !strings.Contains(text, ": "+tc.want+" (") {
					t.Errorf("%q does not name %q", text, tc.want)
				}
			}

			if !strings.Contains(log.String(), marked) || !strings.Contains(log.String(), address) {
				t.Errorf("the log lacks the path or the client: %s", &log)
			}
			for line := range strings.Lines(log.String()) {
				if strings.Contains(line, marked) && !strings.Contains(line, secret.LogOnly) {
					t.Errorf("the output of a failed binary would show %q", line)
				}
			}
		})
	}
}

func TestRedirectHasNoPattern(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/share/{token}/", http.NotFoundHandler())

	redirected := target{method: http.MethodGet, path: "/share/" + marked, mux: mux}
	if got := redirected.route(); got != "GET" {
		t.Errorf("route = %q, want GET", got)
	}
}
