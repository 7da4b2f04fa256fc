//go:build unix

package restart

import (
	"context"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
)

// The drain of a rollback stays in effect, also if its deadline comes before accepting has paused.
func TestRollbackDrainAtDeadline(t *testing.T) {
	entered := make(chan struct{})
	s, addr := local(t, Config{LameDuck: time.Hour, Quiet: time.Hour}, func(http.ResponseWriter, *http.Request) {
		close(entered)
		<-t.Context().Done()
	})
	io.WriteString(dial(t, addr), "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	<-entered
	ctx, cancel := context.WithTimeout(cutoff.Rollback(t.Context()), 0)
	defer cancel()
	undo, err := s.Drain(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer undo()
	if n := cutoff.Unfinished(ctx).Load(); n != 1 || !s.paused.Load() {
		t.Errorf("%d unfinished, paused: %v", n, s.paused.Load())
	}
}
