package integrity_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func correctHook(_ *Replica, correct ChecksumFunc) ChecksumFunc { return correct }

// hookOf gives f to the new or the old version, and a correct hook to the other.
func hookOf(isNew bool, f ChecksumFunc) func(*Replica, ChecksumFunc) ChecksumFunc {
	return func(r *Replica, correct ChecksumFunc) ChecksumFunc {
		if r.New == isNew {
			return f
		}
		return correct
	}
}

func returns(scheme string, sum []byte, err error) ChecksumFunc {
	return func(context.Context, tracking.Revision) (string, []byte, error) { return scheme, sum, err }
}

func TestHookAcceptsRelease(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	// The witnesses must not answer for the position of another comparison.
	overtaken := func(c *upgrade.Config) {
		correct := c.Checksum
		store := c.Tracking
		first := c.Started.UpgradedFrom != ""
		c.Checksum = func(ctx context.Context, at tracking.Revision) (string, []byte, error) {
			if first {
				first = false
				time.Sleep(time.Second)
				if _, err := store.Swap(ctx, "checksum", at, []byte("another")); err != nil {
					t.Error(err)
				}
			}
			return correct(ctx, at)
		}
	}
	for name, app := range map[string]App{
		"equal sums":              {Hook: correctHook},
		"only in the new version": {Hook: hookOf(false, nil)},
		"only in the old version": {Hook: hookOf(true, nil)},
		"another scheme":          {Hook: hookOf(true, returns("sum2", []byte("x"), nil))},
		"a later marker":          {Hook: correctHook, Edit: overtaken},
	} {
		play(t, name, app, three, func(t *testing.T, c *Replicated) {
			if c.WantEnd("", "", AllNew); damaged(c) != nil {
				t.Errorf("reported damaged: %v", damaged(c))
			}
		})
	}
}

func TestHookWithoutAnswerHoldsTheRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	held := func(t *testing.T, c *Replicated) {
		c.After(3 * time.Minute)
		c.Want(OnlyM2)
		if a := c.Status().Analysis; !a.Held || !strings.Contains(a.Alarm, "could not compare") || damaged(c) != nil {
			t.Errorf("analysis: %+v; reported damaged: %v", a, damaged(c))
		}
	}
	panics := func(context.Context, tracking.Revision) (string, []byte, error) { panic("broken") }
	for name, app := range map[string]App{
		"fails":                   {Hook: hookOf(true, returns("sum", []byte("x"), errBroken))},
		"empty":                   {Hook: hookOf(true, returns("", nil, nil))},
		"too large":               {Hook: hookOf(true, returns("sum", make([]byte, 1024), nil))},
		"panics on the witnesses": {Hook: hookOf(false, panics)},
	} {
		play(t, name, app, three, held)
	}

	var calls atomic.Int32
	var released atomic.Bool
	hangs := func(context.Context, tracking.Revision) (string, []byte, error) {
		for calls.Add(1); !released.Load(); {
			time.Sleep(time.Second)
		}
		return "", nil, errBroken
	}
	play(t, "hangs", App{Hook: hookOf(true, hangs)}, three, func(t *testing.T, c *Replicated) {
		defer c.After(time.Second)
		defer released.Store(true)
		if held(t, c); calls.Load() != 1 {
			t.Errorf("%d calls at a time", calls.Load())
		}
	})
}

func TestHookClearsHealedDamage(t *testing.T) {
	play(t, "", App{Apply: miscounts, Hook: correctHook}, three, func(t *testing.T, c *Replicated) {
		c.WantEnd(reasons.PutBack, "another state than m1 and m3", AllOld)
		if c.Wrong(three...) != nil || damaged(c) != nil {
			t.Errorf("wrong: %v; reported damaged: %v", c.Wrong(three...), damaged(c))
		}
	})
}

func TestHookIsRefusedInAFleet(t *testing.T) {
	_, err := upgrade.New(upgrade.Config{Fleet: struct{ upgrade.Fleet }{}, Checksum: returns("", nil, nil)})
	if err == nil || !strings.Contains(err.Error(), "Config.Checksum") {
		t.Errorf("got %v", err)
	}
}
