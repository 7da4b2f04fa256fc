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

// TestRestart tests that a [tracking.Store] keeps its values and revisions across restarts.
//
// It calls newStore once per subtest, for an empty store and a restart function. That function shuts the store down and
// returns the same member's store after a restart: it reopens a file, or restarts a whole cluster. It may be called
// repeatedly, and the previous store is not used afterwards.
func TestRestart(t *testing.T, newStore func(t *testing.T) (s tracking.Store, restart func() tracking.Store)) {
	for _, c := range restartClauses() {
		t.Run(c.name, func(t *testing.T) {
			s, restart := newStore(t)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := c.check(ctx, s, restart, pair{timeout: 10 * time.Second}); err != nil {
				t.Errorf("%v\nThe contract: %s", err, c.contract)
			}
		})
	}
}

type restartClause struct {
	name, contract string
	check          func(ctx context.Context, s tracking.Store, restart func() tracking.Store, p pair) error
}

// restartClauses returns the rules that a Store must obey across a restart, each with its check.
func restartClauses() []restartClause {
	return []restartClause{
		{"values survive", "When Swap returns nil the value is durable, and so is its revision.", valuesSurvive},
		{"emptied survives", "An emptied key loads as an empty value, with a revision, after a restart too.", emptiedSurvives},
		{"revisions go on", "No revision is ever issued twice for a key, across restarts.", freshRevisionsAfterRestart},
		{"emptied goes on", "No revision is ever issued twice for a key, across emptying and a restart.", freshRevisionsAfterEmptyRestart},
		{"nothing missed", "No change after a place is missed, if a restart comes between.", restartMissesNothing},
	}
}

// valuesSurvive checks that values and their revisions are unchanged after restarts.
func valuesSurvive(ctx context.Context, s tracking.Store, restart func() tracking.Store, _ pair) error {
	values := map[string]string{"plan": "text", "run": "<&>\u2028 \x00", "member/m1": "\xff\xfe"}
	revs := map[string]tracking.Revision{}
	for key, v := range values {
		var err error
		if revs[key], err = swap(ctx, s, key, "", v); err != nil {
			return err
		}
	}
	for range 2 {
		s = restart()
		for key, v := range values {
			if err := wantValue(ctx, s, key, revs[key], v); err != nil {
				return fmt.Errorf("after a restart: %w", err)
			}
		}
	}
	return nil
}

// emptiedSurvives checks that an emptied key keeps its revision after a restart.
func emptiedSurvives(ctx context.Context, s tracking.Store, restart func() tracking.Store, _ pair) error {
	revs, err := swaps(ctx, s, "k", "", "full", "")
	if err != nil {
		return err
	}
	s = restart()
	if err := wantValue(ctx, s, "k", revs[1], ""); err != nil {
		return fmt.Errorf("after a restart: %w", err)
	}
	return wantConflict(ctx, s, "k", "")
}

// wantFreshRevisions writes the values before, restarts, and writes the values after. It checks that no earlier
// revision is issued again or accepted by Swap.
func wantFreshRevisions(ctx context.Context, s tracking.Store, restart func() tracking.Store, before, after []string) error {
	revs, err := swaps(ctx, s, "k", "", before...)
	if err != nil {
		return err
	}
	s = restart()
	_, rev, err := s.Load(ctx, "k")
	if err != nil {
		return err
	}
	more, err := swaps(ctx, s, "k", rev, after...)
	if err != nil {
		return err
	}
	for _, rev := range more {
		if slices.Contains(revs, rev) {
			return fmt.Errorf("revision %q was issued before the restart and again after it", rev)
		}
	}
	for _, rev := range revs {
		if err := wantConflict(ctx, s, "k", rev); err != nil {
			return fmt.Errorf("a revision from before the restart: %w", err)
		}
	}
	return nil
}

// freshRevisionsAfterRestart checks that a restarted store does not reuse a key's earlier revisions.
func freshRevisionsAfterRestart(ctx context.Context, s tracking.Store, restart func() tracking.Store, _ pair) error {
	return wantFreshRevisions(ctx, s, restart, []string{"A", "B", "C"}, []string{"D", "E", "F", "G"})
}

// freshRevisionsAfterEmptyRestart checks that a store does not reuse the revisions of a key that was emptied before a
// restart.
func freshRevisionsAfterEmptyRestart(ctx context.Context, s tracking.Store, restart func() tracking.Store, _ pair) error {
	return wantFreshRevisions(ctx, s, restart, []string{"A", "B", ""}, []string{"A", "B", "", "A"})
}

// restartMissesNothing checks that Wait reports every change after a position from before a restart.
func restartMissesNothing(ctx context.Context, s tracking.Store, restart func() tracking.Store, p pair) error {
	since, err := p.position(ctx, s)
	if err != nil {
		return err
	}
	if _, err := swap(ctx, s, "before", "", "value"); err != nil {
		return err
	}
	s = restart()
	if _, err := swap(ctx, s, "after", "", "value"); err != nil {
		return err
	}
	if err := p.awaitKeys(ctx, s, since, "before", "after"); err != nil {
		return err
	}
	// Repeat with a position from the restarted store, across a second restart.
	if since, err = p.position(ctx, s); err != nil {
		return err
	}
	_, old, err := s.Load(ctx, "after")
	if err != nil {
		return err
	}
	if old == "" {
		return errors.New("a value is gone")
	}
	if _, err := swap(ctx, s, "after", old, "more"); err != nil {
		return err
	}
	return p.awaitKeys(ctx, restart(), since, "after")
}
