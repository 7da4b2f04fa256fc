//go:build unix

package restart

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// The handler writes, and returns when its context ends. Only an event stream may look complete then.
func TestHowStreamsEnd(t *testing.T) {
	t.Parallel()
	const events, lines = "Content-Type: text/event-stream; charset=utf-8", "Content-Type: application/x-ndjson"
	for name, c := range map[string]struct {
		request, header string
		kind            responseKind
	}{
		"events without Accept":  {"GET / HTTP/1.1", events, eventStream},
		"events by POST":         {"POST / HTTP/1.1", events, stream},
		"JSON lines":             {"GET / HTTP/1.1", lines, stream},
		"path of a health check": {"GET /live HTTP/1.1", lines, stream},
		"HTTP/1.0":               {"GET / HTTP/1.0", lines, stream},
		"export":                 {"GET / HTTP/1.1", lines + "\nContent-Disposition: attachment", ordinary},
		"known length":           {"GET / HTTP/1.1", lines + "\nContent-Length: 100", ordinary},
		"download":               {"GET / HTTP/1.1", "Content-Type: application/zip", ordinary},
		"download by HTTP/1.0":   {"GET / HTTP/1.0", "Content-Type: application/zip", ordinary},
		"download with Accept":   {"GET / HTTP/1.1\r\nAccept: text/event-stream", "Content-Type: application/zip", stream},
	} {
		for _, measured := range []bool{true, false} {
			t.Run(fmt.Sprint(name, ",", measured), func(t *testing.T) {
				t.Parallel()
				config := Config{LameDuck: -1, CloseAfter: time.Millisecond, DrainBound: forever}
				switch c.kind {
				case ordinary:
					config.DrainBound = 100 * time.Millisecond
				case eventStream:
					config.CloseAfter = forever
				}
				s, addr := local(t, config, func(w http.ResponseWriter, r *http.Request) {
					for line := range strings.Lines(c.header) {
						key, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
						w.Header().Set(key, value)
					}
					streams(w, r)
				})
				if !measured {
					s.meter.Disable()
				}
				conn := dial(t, addr)
				fmt.Fprintf(conn, "%s\r\nHost: a\r\n\r\n", c.request)
				resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
				if err != nil {
					t.Fatal(err)
				}
				defer drained(t, s)()
				if _, err := io.ReadAll(resp.Body); (err == nil) != (c.kind == eventStream) {
					t.Errorf("the response ends with %v", err)
				}
				if cut := s.restartCost().Counts.Cut; (cut == 1) != (c.kind == ordinary) {
					t.Errorf("%d requests are counted as cut", cut)
				}
			})
		}
	}
}

// A drain has cancelled the request before its handler began a download.
func TestCancelledDownloadIsAborted(t *testing.T) {
	t.Parallel()
	entered := make(chan struct{})
	c := Config{LameDuck: -1, CloseAfter: forever, DrainBound: forever}
	s, addr := local(t, c, func(w http.ResponseWriter, r *http.Request) {
		close(entered)
		<-r.Context().Done()
		io.WriteString(w, "the first part")
	})
	conn := dial(t, addr)
	io.WriteString(conn, "GET / HTTP/1.1\r\nHost: a\r\nAccept: text/event-stream\r\n\r\n")
	<-entered
	drained(t, s)()
	if resp, err := http.ReadResponse(bufio.NewReader(conn), nil); err == nil {
		t.Errorf("the client gets %s", resp.Status)
	}
}

func TestHijackedConnectionBlocksNothing(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	config := Config{LameDuck: -1, DrainBound: time.Second, Quiet: time.Millisecond, KeepChildren: true}
	s, addr := local(t, config, hijacks)
	roundTrip(t, dial(t, addr))
	time.Sleep(s.config().DrainBound) // long enough for an ordinary request to cause a warning
	if err := errors.Join(s.Exec().Warnings(t.Context())...); err != nil {
		t.Error(err)
	}
	drained(t, s)()
}

func TestRefusalOfEventsArrivesOutsideARestart(t *testing.T) {
	t.Parallel()
	_, addr := local(t, Config{}, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) })
	if resp := begin(t, addr, eventStreamType); resp.StatusCode != http.StatusUnauthorized {
		t.Errorf("the client gets %s", resp.Status)
	}
}
