package trackingtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// TestStore tests that an implementation meets the contract of [tracking.Store], except for durability, which
// [TestRestart] covers.
//
// It calls newStore once per subtest for two handles on one empty store, as two members of a cluster would have. A
// single-user store returns the same handle twice. newStore should clean up with t.Cleanup.
//
// Some subtests wait to see that nothing happens. For a correct store, that takes less than a second in total.
func TestStore(t *testing.T, newStore func(t *testing.T) (a, b tracking.Store)) {
	for _, c := range storeClauses() {
		t.Run(c.name, func(t *testing.T) {
			a, b := newStore(t)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := c.check(ctx, pair{a: a, b: b, timeout: 10 * time.Second, quiet: 50 * time.Millisecond}); err != nil {
				t.Errorf("%v\nThe contract: %s", err, c.contract)
			}
		})
	}
}

// A clause is one rule of the Store contract. Its check returns an error instead of using a testing.T, so that it can
// itself be tested on broken stores.
type clause struct {
	name, contract string
	check          func(context.Context, pair) error
}

// A pair holds two handles on the store under test, and the time limits of the checks.
type pair struct {
	a, b    tracking.Store
	timeout time.Duration // how long to wait for an expected event
	quiet   time.Duration // how long to watch for an event that must not happen
}

// both runs the check f twice, exchanging the roles of the two clients of the store under test.
func (p pair) both(f func(s, other tracking.Store) error) error {
	if err := f(p.a, p.b); err != nil {
		return fmt.Errorf("first handle: %w", err)
	}
	if err := f(p.b, p.a); err != nil {
		return fmt.Errorf("second handle: %w", err)
	}
	return nil
}

// bounded calls f with a context that expires after p.timeout. It fails if f has not returned after twice that time.
func (p pair) bounded(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	select {
	case err := <-done:
		return err
	case <-time.After(2 * p.timeout):
		return errors.New("the call does not return, though its context is done")
	}
}

// swap calls s.Swap, and adds the arguments to any error.
func swap(ctx context.Context, s tracking.Store, key string, old tracking.Revision, value string) (tracking.Revision, error) {
	rev, err := s.Swap(ctx, key, old, []byte(value))
	if err != nil {
		return "", fmt.Errorf("Swap(%q, %q, %.20q): %w", key, old, value, err)
	}
	return rev, nil
}

// swaps writes values one after another, and returns their revisions.
func swaps(ctx context.Context, s tracking.Store, key string, old tracking.Revision, values ...string) ([]tracking.Revision, error) {
	var revs []tracking.Revision
	for _, v := range values {
		rev, err := swap(ctx, s, key, old, v)
		if err != nil {
			return nil, err
		}
		revs = append(revs, rev)
		old = rev
	}
	return revs, nil
}

// wantValue returns nil if key has this value and revision in s.
func wantValue(ctx context.Context, s tracking.Store, key string, rev tracking.Revision, value string) error {
	v, r, err := s.Load(ctx, key)
	switch {
	case err != nil:
		return fmt.Errorf("Load(%q): %w", key, err)
	case string(v) != value || r != rev:
		return fmt.Errorf("Load(%q) = %d bytes %.20q, revision %q; want %d bytes %.20q, revision %q", key, len(v), v, r, len(value), value, rev)
	}
	return nil
}

// wantConflict returns nil if a Swap from old is refused as a conflict.
func wantConflict(ctx context.Context, s tracking.Store, key string, old tracking.Revision) error {
	_, err := s.Swap(ctx, key, old, []byte("from a revision that is gone"))
	if !errors.Is(err, tracking.ErrConflict) {
		return fmt.Errorf("Swap(%q, %q) = %v, want tracking.ErrConflict", key, old, err)
	}
	return nil
}

// storeClauses returns the rules of the Store contract that need no restart, each with its check.
func storeClauses() []clause {
	return slices.Concat(swapClauses(), emptyClauses(), valueClauses(), waitClauses())
}
