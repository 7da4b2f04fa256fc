package fleet

import (
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// keyProduct holds the name of the product that owns the fleet. The first member writes it.
const keyProduct = "product"

// claimForProduct registers product as the owner of the fleet in store, unless it already has one. It returns a refusal
// if another product owns the fleet. Two products in one fleet would roll each other back and mark each other as
// outdated.
func claimForProduct(ctx context.Context, store tracking.Store, product string) error {
	for {
		owner, rev, err := store.Load(ctx, keyProduct)
		switch {
		case err != nil:
			return err
		case string(owner) == product:
			return nil
		case len(owner) > 0:
			return &api.Refusal{Kind: api.Conflict, Reason: reasons.OtherFleet,
				Message: fmt.Sprintf("this server is %s, and has not joined: its fleet belongs to %.100q", product, owner),
				Remedy:  "give each product a fleet of its own: set Name in sqlcluster.Config"}
		}
		if _, err := store.Swap(ctx, keyProduct, rev, []byte(product)); !errors.Is(err, tracking.ErrConflict) {
			return err
		}
	}
}
