//go:build unix

package restart

import (
	"bufio"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A drained member may wait long for its permission, and a request on an idle connection would not be read.
func TestIdleConnectionsCloseWhenTheDrainEnds(t *testing.T) {
	tiertest.Slow(t)
	for _, ending := range []string{"settled", "CutRequests", "rollback"} {
		t.Run(ending, func(t *testing.T) {
			t.Parallel()
			entered, ctx, cut := make(chan struct{}), t.Context(), 0
			c := Config{LameDuck: -1, Quiet: time.Millisecond, DrainBound: 2 * time.Second, CutRequests: ending == "CutRequests"}
			s, addr := local(t, c, func(_ http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/slow" {
					close(entered)
					<-t.Context().Done()
				}
			})
			idle := dial(t, addr)
			roundTrip(t, idle)
			if ending != "settled" {
				io.WriteString(dial(t, addr), "GET /slow HTTP/1.1\r\nHost: a\r\n\r\n")
				<-entered
				cut = 1
			}
			if ending == "rollback" {
				ctx = cutoff.Rollback(ctx)
			}
			undo, err := s.Drain(ctx)
			if err != nil {
				t.Fatal(err)
			}
			defer undo()
			wantClosed(t, idle)
			if r := s.restartCost().Counts; r.Retired != 1 || r.Cut != cut {
				t.Errorf("counted %+v", r)
			}
		})
	}
}

// A slow request keeps the drain going while other connections are frozen.
func TestRequestOnAFrozenConnectionIsServed(t *testing.T) {
	t.Parallel()
	entered, leave := make(chan struct{}), make(chan struct{})
	c := Config{LameDuck: -1, Quiet: time.Millisecond, DrainBound: forever}
	s, addr := local(t, c, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			close(entered)
			<-leave
		}
	})
	late, idle, slow := dial(t, addr), dial(t, addr), dial(t, addr)
	roundTrip(t, late)
	roundTrip(t, idle)
	io.WriteString(slow, "GET /slow HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
	<-entered
	go func() {
		defer close(leave) // only after the late request, which must not wait for the slow one
		poll(t.Context(), func() bool {
			return len(slices.DeleteFunc(s.connections(), (*tracker).parked)) == 1
		})
		io.WriteString(late, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n")
		if _, err := http.ReadResponse(bufio.NewReader(late), nil); err != nil {
			t.Error(err)
		}
	}()
	defer drained(t, s)()
	if r := s.restartCost().Counts; r.Cut != 0 {
		t.Fatalf("counted %+v", r)
	}
	wantClosed(t, idle)
}
