package cutoff

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// configuredLimit stands for the application's setting, in the uses that have one.
const configuredLimit = 20 * time.Second

// callAs calls f through h, as the engine does for use.
func callAs(ctx context.Context, h *Hook, use Use, f func(context.Context) error) error {
	if use.rule().limit == configured {
		return h.CallWithin(ctx, use, configuredLimit, f)
	}
	return h.Call(ctx, use, f)
}

// takesAnHour is a hook that ignores its context.
func takesAnHour(context.Context) error {
	time.Sleep(time.Hour)
	return nil
}

func TestHookThatIgnoresItsContext(t *testing.T) {
	tests := []struct {
		name          string
		use           Use
		wantAfter     time.Duration
		wantAbandoned bool
	}{
		{name: "Ready", use: Ready, wantAfter: time.Hour},
		{name: "Committed", use: Committed, wantAfter: time.Hour},
		{name: "Ended", use: Ended, wantAfter: time.Hour},
		{name: "Notify from the outbox", use: NotifyFromOutbox, wantAfter: time.Hour},
		{name: "Drain in an upgrade", use: Drain, wantAfter: time.Hour},
		{name: "undo in an upgrade", use: UndoDrain, wantAfter: time.Hour},
		{name: "Stop in an upgrade", use: Stop, wantAfter: time.Hour},
		{name: "Release in an upgrade", use: Release, wantAfter: time.Hour},

		{name: "Busy", use: Busy, wantAfter: 2 * time.Second, wantAbandoned: true},
		{name: "Checksum", use: Checksum, wantAfter: 30 * time.Second, wantAbandoned: true},
		{name: "Format of open data", use: FormatOfOpenData, wantAfter: 3 * time.Second, wantAbandoned: true},
		{name: "Startable", use: Startable, wantAfter: 11 * time.Second, wantAbandoned: true},
		{name: "Readable", use: Readable, wantAfter: 11 * time.Second, wantAbandoned: true},
		{name: "Notify directly", use: NotifyDirectly, wantAfter: 31 * time.Second, wantAbandoned: true},
		{name: "forced Drain", use: ForcedDrain, wantAfter: 21 * time.Second, wantAbandoned: true},
		{name: "undo of a forced Drain", use: UndoForcedDrain, wantAfter: 6 * time.Second, wantAbandoned: true},
		{name: "forced Stop", use: ForcedStop, wantAfter: 21 * time.Second, wantAbandoned: true},
		{name: "Stop after a hang", use: StopAfterHang, wantAfter: 6 * time.Second, wantAbandoned: true},
		{name: "Release in a rollback", use: ReleaseInRollback, wantAfter: 61 * time.Second, wantAbandoned: true},
		{name: "Reacquire", use: Reacquire, wantAfter: 61 * time.Second, wantAbandoned: true},
		{name: "Format in a rollback", use: FormatInRollback, wantAfter: 21 * time.Second, wantAbandoned: true},
		{name: "Replacer in a rollback", use: ReplacerInRollback, wantAfter: 61 * time.Second, wantAbandoned: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Hour) // until the hook has returned
				began := time.Now()

				err := callAs(t.Context(), new(Hook), test.use, takesAnHour)

				if took := time.Since(began); took != test.wantAfter {
					t.Errorf("returned after %v, want %v", took, test.wantAfter)
				}
				if errors.Is(err, ErrAbandoned) != test.wantAbandoned {
					t.Errorf("got error %v, want abandoned: %v", err, test.wantAbandoned)
				}
			})
		})
	}
}

func TestNoHookStartsBesideItsAbandonedCall(t *testing.T) {
	tests := []struct {
		name          string
		first, second Use
	}{
		{name: "Readable", first: Readable, second: Readable},
		{name: "Busy", first: Busy, second: Busy},
		{name: "Startable", first: Startable, second: Startable},
		{name: "Drain in an upgrade after a rollback", first: ForcedDrain, second: Drain},
		{name: "Notify from the outbox after an alarm", first: NotifyDirectly, second: NotifyFromOutbox},
		{name: "Format after Stop", first: FormatOfOpenData, second: FormatInRollback},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var hook Hook
				var calls atomic.Int32
				count := func(context.Context) error {
					calls.Add(1)
					return nil
				}
				_ = callAs(t.Context(), &hook, test.first, takesAnHour)

				err := callAs(t.Context(), &hook, test.second, count)
				if !errors.Is(err, ErrEarlierCall) || !errors.Is(err, ErrAbandoned) || calls.Load() != 0 {
					t.Errorf("beside the abandoned call: got %d calls and error %v, want none and ErrEarlierCall", calls.Load(), err)
				}

				time.Sleep(time.Hour)
				err = callAs(t.Context(), &hook, test.second, count)
				if err != nil || calls.Load() != 1 {
					t.Errorf("after it has returned: got %d calls and error %v, want one and nil", calls.Load(), err)
				}
			})
		})
	}
}

func TestCallWaitsForAnAbandonedOneWithinItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hook Hook
		began := time.Now()
		_ = hook.Call(t.Context(), Readable, func(context.Context) error {
			time.Sleep(15 * time.Second)
			return nil
		})

		err := hook.Call(t.Context(), Readable, func(context.Context) error { return nil })

		if took := time.Since(began); err != nil || took != 15*time.Second {
			t.Errorf("got %v after %v, want nil as soon as the first call has returned", err, took)
		}
	})
}

func TestCallsOnTimeMayOverlap(t *testing.T) {
	tests := []struct {
		name      string
		use       Use
		wantAfter time.Duration
	}{
		{name: "Readable runs beside the other call", use: Readable, wantAfter: 0},
		{name: "Checksum waits for it", use: Checksum, wantAfter: time.Second},
		{name: "Format of open data waits for it", use: FormatOfOpenData, wantAfter: time.Second},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var hook Hook
				defer time.Sleep(time.Second)
				go hook.Call(t.Context(), test.use, func(context.Context) error {
					time.Sleep(time.Second)
					return nil
				})
				synctest.Wait()
				began := time.Now()

				err := hook.Call(t.Context(), test.use, func(context.Context) error { return nil })

				if took := time.Since(began); took != test.wantAfter || err != nil {
					t.Errorf("got %v after %v, want nil after %v", err, took, test.wantAfter)
				}
			})
		})
	}
}

// Format may block for as long as the data are open. That must not delay every later question, and so a rollback.
func TestQueuedCallWaitsOnlyUntilTheOtherIsOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hook Hook
		defer time.Sleep(time.Hour) // until the hook has returned
		go hook.Call(t.Context(), FormatOfOpenData, takesAnHour)
		time.Sleep(time.Second)

		for _, wantAfter := range []time.Duration{2 * time.Second, 0} {
			began := time.Now()
			err := hook.Call(t.Context(), FormatOfOpenData, takesAnHour)
			if took := time.Since(began); took != wantAfter || !errors.Is(err, ErrEarlierCall) {
				t.Errorf("got %v after %v, want ErrEarlierCall after %v", err, took, wantAfter)
			}
		}
	})
}

func TestCallKeepsTheCauseOfAnEqualDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := errors.New("requests did not finish")
		ctx, cancel := context.WithTimeoutCause(t.Context(), configuredLimit, want)
		defer cancel()

		err := callAs(ctx, new(Hook), Drain, func(ctx context.Context) error {
			<-ctx.Done()
			return context.Cause(ctx)
		})

		if err != want {
			t.Errorf("got %v, want %v", err, want)
		}
	})
}

func panics(context.Context) error { panic("broken") }

func TestPanicOfAQuestionIsAnError(t *testing.T) {
	for use, want := range map[Use]string{
		Startable: "its Startable hook panicked: broken",
		Busy:      "its Busy hook panicked: broken",
		Checksum:  "its Checksum hook panicked: broken",
	} {
		if got := fmt.Sprint(callAs(t.Context(), new(Hook), use, panics)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestPanicOfAnyOtherHookPropagates(t *testing.T) {
	for _, use := range []Use{
		Ready, Readable, Committed, Ended, NotifyFromOutbox, NotifyDirectly, Drain, ForcedDrain, UndoDrain,
		UndoForcedDrain, Stop, ForcedStop, StopAfterHang, Release, ReleaseInRollback, Reacquire, FormatInRollback,
		ReplacerInRollback,
	} {
		t.Run(use.rule().name, func(t *testing.T) {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.HasPrefix(got, "broken") {
					t.Errorf("recovered %s, want the panic of the hook", got)
				}
			}()
			_ = callAs(t.Context(), new(Hook), use, panics)
		})
	}
}

func TestPanicOfFormatEndsTheProcess(t *testing.T) {
	const inChild = "CUTOFF_TEST_PANIC"
	if os.Getenv(inChild) != "" {
		defer func() { _ = recover() }() // as net/http does
		_ = callAs(t.Context(), new(Hook), FormatOfOpenData, panics)
		return
	}

	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), inChild+"=1")
	output, err := child.CombinedOutput()

	if err == nil || !strings.Contains(string(output), "panic: broken") {
		t.Errorf("got %v, want a crash:\n%s", err, output)
	}
}
