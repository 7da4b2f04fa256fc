//go:build unix

package httpapi_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A long poll does not delay a restart, even after an earlier drain was undone.
func TestWaitDoesNotHoldUpTheDrain(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	sockets, err := restart.New(restart.Config{LameDuck: time.Hour, Quiet: time.Hour})
	must(err)
	l, err := sockets.Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(err)
	f := staged()
	c := config(f)
	c.Draining = sockets.Draining
	server := &http.Server{Handler: handler(t, c)}
	must(sockets.Attach(server))
	go server.Serve(l)
	defer server.Close()

	for range 2 {
		answer := held(t, f, "http://"+l.Addr().String(), statusPath+"?view=2")
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		undo, err := sockets.Drain(ctx)
		cancel()
		must(err)
		if r := <-answer; r.StatusCode != http.StatusNotModified || !r.Close {
			t.Errorf("%s, and the connection is closed: %v", r.Status, r.Close)
		}
		undo()
	}
}
