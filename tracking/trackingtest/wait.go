package trackingtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// waitClauses returns the rules for Wait.
func waitClauses() []clause {
	return []clause{
		{"wait from nowhere", "With \"\" Wait returns at once, with a place to wait from, also in an empty store.", waitWithoutPosition},
		{"nothing missed", "No change after the place is missed, whoever made it and however long ago, also if swaps overtake one another.", nothingMissed},
		{"wakes", "Wait returns once something has changed, through whichever handle.", wakes},
		{"names keys", "Wait names the keys that may have changed, nil for any.", namesKeys},
		{"keeps still", "Wait may return without a change, but not over and over.", blocksWhenIdle},
		{"unknown place", "A since that the Store does not know counts as changed.", unknownPosition},
		{"wait cancelled", "When ctx is done Wait returns promptly, and the error wraps its cause.", waitCancelled},
	}
}

// position returns a token for the current state of s, with which a later Wait asks for the changes since.
func (p pair) position(ctx context.Context, s tracking.Store) (now tracking.Revision, err error) {
	err = p.bounded(ctx, func(ctx context.Context) error {
		_, now, err = s.Wait(ctx, "")
		return err
	})
	if err != nil {
		return "", fmt.Errorf("Wait from \"\": %w", err)
	}
	return now, nil
}

// awaitKeys calls Wait, starting at since, until it has reported all keys as changed. A nil result covers every key.
func (p pair) awaitKeys(ctx context.Context, s tracking.Store, since tracking.Revision, keys ...string) error {
	missing := slices.Clone(keys)
	return p.bounded(ctx, func(ctx context.Context) error {
		for {
			changed, now, err := s.Wait(ctx, since)
			if err != nil {
				return fmt.Errorf("Wait from %q after changes of %q, %q not named yet: %w", since, keys, missing, err)
			}
			missing = slices.DeleteFunc(missing, func(k string) bool { return changed == nil || slices.Contains(changed, k) })
			if len(missing) == 0 {
				return nil
			}
			since = now
		}
	})
}

// waitWithoutPosition checks that Wait from "" returns a position at once, whether or not the store is empty.
func waitWithoutPosition(ctx context.Context, p pair) error {
	return p.both(func(s, _ tracking.Store) error {
		for _, full := range []bool{false, true} {
			if full {
				if _, err := overwrite(ctx, s, "k", []byte("value")); err != nil {
					return err
				}
			}
			now, err := p.position(ctx, s)
			if err != nil {
				return err
			}
			if now == "" {
				return errors.New("the place to wait from next is \"\", from which no Wait ever waits")
			}
		}
		return nil
	})
}

// nothingMissed checks that Wait reports changes that were made before the call, through either handle.
func nothingMissed(ctx context.Context, p pair) error {
	err := p.both(func(s, other tracking.Store) error {
		for _, by := range []tracking.Store{s, other} {
			if _, err := overwrite(ctx, by, "zero", []byte("value")); err != nil {
				return err
			}
			since, err := p.position(ctx, s)
			if err != nil {
				return err
			}
			for _, key := range []string{"one", "two", "one"} {
				if _, err := overwrite(ctx, by, key, []byte("value")); err != nil {
					return err
				}
			}
			if err := p.awaitKeys(ctx, s, since, "one", "two"); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return nothingOvertaken(ctx, p)
}

// wantWakeUp checks that a write through by wakes two calls of Wait on s. It cannot observe when they begin to block,
// so it allows p.quiet for that.
func (p pair) wantWakeUp(ctx context.Context, s, by tracking.Store) error {
	old, err := overwrite(ctx, by, "k", []byte("value"))
	if err != nil {
		return err
	}
	since, err := p.position(ctx, s)
	if err != nil {
		return err
	}
	var changed [2]chan error
	for i := range changed {
		changed[i] = make(chan error, 1)
		go func() {
			changed[i] <- p.bounded(ctx, func(ctx context.Context) error {
				_, _, err := s.Wait(ctx, since)
				return err
			})
		}()
	}
	time.Sleep(p.quiet)
	if _, err := swap(ctx, by, "k", old, "value"); err != nil {
		return err
	}
	return errors.Join(<-changed[0], <-changed[1])
}

// wakes checks that a write through either handle wakes a blocked Wait.
func wakes(ctx context.Context, p pair) error {
	return p.both(func(s, other tracking.Store) error {
		for _, by := range []tracking.Store{s, other} {
			if err := p.wantWakeUp(ctx, s, by); err != nil {
				return fmt.Errorf("Wait during a change: %w", err)
			}
		}
		return nil
	})
}

// namesKeys checks that Wait reports the key that changed. A handle may learn of earlier changes late, so it may report
// other keys first.
func namesKeys(ctx context.Context, p pair) error {
	if _, err := swap(ctx, p.a, "other", "", "value"); err != nil {
		return err
	}
	since, err := p.position(ctx, p.b)
	if err != nil {
		return err
	}
	if _, err := swap(ctx, p.a, "k", "", "value"); err != nil {
		return err
	}
	var named [][]string
	err = p.bounded(ctx, func(ctx context.Context) error {
		for {
			keys, now, err := p.b.Wait(ctx, since)
			if err != nil || keys == nil || slices.Contains(keys, "k") {
				return err
			}
			named, since = append(named, keys), now
		}
	})
	if err != nil && len(named) > 0 { // another clause reports a Wait that never wakes
		return fmt.Errorf("Wait names %q after a change of \"k\", and then: %w", named, err)
	}
	return nil
}

// blocksWhenIdle checks that Wait does not return again and again while nothing changes.
func blocksWhenIdle(ctx context.Context, p pair) error {
	if _, err := swap(ctx, p.a, "k", "", "value"); err != nil {
		return err
	}
	since, err := p.position(ctx, p.b)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, p.quiet)
	defer cancel()
	for n := 0; ctx.Err() == nil; n++ {
		if n > 10 {
			return fmt.Errorf("Wait has returned %d times within %v, though nothing changes", n, p.quiet)
		}
		_, now, err := p.b.Wait(ctx, since)
		if err != nil && ctx.Err() == nil {
			return err
		}
		since = now
	}
	return nil
}

// unknownPosition checks that Wait returns for a position that the store never issued.
func unknownPosition(ctx context.Context, p pair) error {
	if _, err := swap(ctx, p.a, "k", "", "value"); err != nil {
		return err
	}
	for _, since := range []tracking.Revision{"18446744073709551615", "no place of this store", "-1", "\x00"} {
		err := p.bounded(ctx, func(ctx context.Context) error {
			_, _, err := p.b.Wait(ctx, since)
			return err
		})
		if err != nil {
			return fmt.Errorf("Wait from %q: %w", since, err)
		}
	}
	return nil
}

// waitCancelled checks that Wait returns the cause of a context that is cancelled before or during the call.
func waitCancelled(ctx context.Context, p pair) error {
	if _, err := swap(ctx, p.a, "k", "", "value"); err != nil {
		return err
	}
	since, err := p.position(ctx, p.a)
	if err != nil {
		return err
	}
	gone, cancel := context.WithCancelCause(ctx)
	cancel(errCause)
	for _, from := range []tracking.Revision{"", since} {
		if _, _, err := p.a.Wait(gone, from); !errors.Is(err, errCause) {
			return fmt.Errorf("Wait from %q with a context that is done = %v, want its cause", from, err)
		}
	}
	// Cancel the context while Wait is blocked.
	return p.bounded(ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		stop := time.AfterFunc(p.quiet, func() { cancel(errCause) })
		defer stop.Stop()
		for {
			// A spurious return may race with the cancellation, so only a call that begins after it must fail.
			done := ctx.Err() != nil
			_, now, err := p.a.Wait(ctx, since)
			switch {
			case err == nil && done:
				return errors.New("Wait = nil with a context that was done before the call, and nothing has changed")
			case err != nil && !errors.Is(err, errCause):
				return fmt.Errorf("Wait with a context that is done in the middle = %w, want its cause", err)
			case err != nil:
				return nil
			}
			since = now
		}
	})
}
