package upgrade_test

import (
	"context"
	"testing"
	"testing/synctest"

	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// When the deferred function returns, a requested shutdown is recorded if, and only if, the context is done.
func TestAskedToEndBy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		start := func(ctx context.Context) (s *Started, stop func()) {
			s, err := m.Start()
			if err != nil {
				t.Fatal(err)
			}
			return s, s.AskedToEndBy(ctx)
		}
		for range 10 {
			ctx, cancel := context.WithCancel(t.Context())
			s, stop := start(ctx)
			cancel()
			stop()
			if n := GuardOf(s).Journal.Now().Starts; n != 0 {
				t.Fatalf("%d starts count that were asked to end", n)
			}
			stop()
		}
		s, stop := start(doneJustNow{t.Context()})
		if stop(); GuardOf(s).Journal.Now().Starts != 0 {
			t.Error("a start counts whose context was done a moment ago")
		}
		ctx, cancel := context.WithCancel(t.Context())
		s, stop = start(ctx)
		defer GuardOf(s).Trial.End()
		stop() // an exit because of an error
		cancel()
		synctest.Wait()
		if GuardOf(s).Journal.Now().Starts != 1 {
			t.Error("a start does not count that ended by an error")
		}
	})
}

// doneJustNow is a context that is done, but has not run its AfterFunc callbacks yet.
type doneJustNow struct{ context.Context }

func (doneJustNow) Err() error                                  { return context.Canceled }
func (doneJustNow) AfterFunc(func()) (stop func() (first bool)) { return func() bool { return true } }
