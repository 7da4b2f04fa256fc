package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

func reasonOf(err error) string {
	if no, ok := errors.AsType[*api.Refusal](err); ok {
		return no.Reason
	}
	return fmt.Sprint(err)
}

// A request waits a moment for the loop, and is refused before it and after it.
func TestAwaitRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New("m1")
		if got := reasonOf(s.AwaitRunning()); got != "NotRunning" {
			t.Errorf("before the loop: %s", got)
		}
		end := make(chan func(), 1)
		time.AfterFunc(beginTimeout/2, func() { end <- s.Begin(t.Context()) })
		if err := s.AwaitRunning(); err != nil {
			t.Errorf("the loop begins soon: %v", err)
		}
		(<-end)()
		if got := reasonOf(s.AwaitRunning()); got != "NotRunning" {
			t.Errorf("after the loop: %s", got)
		}
	})
}

// Waiting requests end when the loop's context is done, before the loop has returned.
func TestShutdownEndsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New("m1")
		ctx, shutDown := context.WithCancel(t.Context())
		defer s.Begin(ctx)()
		waiting, cancel := s.Bound(t.Context())
		defer cancel()
		body := s.Reader(strings.NewReader("ab"))
		if _, err := body.Read(make([]byte, 1)); err != nil || waiting.Err() != nil {
			t.Errorf("while it serves: %v, %v", err, waiting.Err())
		}
		shutDown()
		synctest.Wait()
		if _, err := body.Read(make([]byte, 1)); reasonOf(err) != "ServerEnds" || waiting.Err() == nil || s.Running() != nil {
			t.Errorf("while it shuts down: %v, %v, %v", err, waiting.Err(), s.Running())
		}
	})
}
