package archivetest

import (
	"context"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
)

// TestStore tests that an implementation of [archive.Store] meets the interface's contract. It calls newStore once for
// each subtest; newStore must return an empty store, and register any cleanup with t.
//
// Some requirements cannot be tested through the interface, so test them yourself: that a blob survives a machine
// crash, that a corrupt blob is detected on reading and repaired by Put, and that a slow reader in one Put does not
// block other Puts.
func TestStore(t *testing.T, newStore func(t *testing.T) archive.Store) {
	for _, c := range clauses {
		t.Run(c.name, func(t *testing.T) {
			if err := c.check(t.Context(), newStore(t)); err != nil {
				t.Errorf("%s\nthe contract says: %s", err, c.contract)
			}
		})
	}
}

// A clause is one requirement of the Store contract, with a check that fails if it is violated. Each check relies on
// the other requirements as little as possible.
type clause struct {
	name     string
	contract string
	check    func(ctx context.Context, s archive.Store) error
}
