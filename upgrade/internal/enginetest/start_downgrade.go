package enginetest

import (
	"context"
	"errors"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// startEvenIfOlder starts the staged release. If that is refused as a downgrade, it confirms it, as an operator would.
func startEvenIfOlder[T any](ctx context.Context, start func(context.Context, upgrade.StartOptions) (T, error)) error {
	_, err := start(ctx, upgrade.StartOptions{})

	var refusal *api.Refusal
	isDowngrade := errors.As(err, &refusal) && len(refusal.Checks) > 0 && refusal.Checks[0].ID == api.CheckOlder
	if isDowngrade {
		_, err = start(ctx, upgrade.StartOptions{Skip: []string{api.CheckOlder}})
	}
	return err
}
