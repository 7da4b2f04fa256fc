package departure

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/leaderlast/leaderlast/internal/cutoff"
)

// callBusy calls the application's Busy hook, and returns its reason as one short printable line, or "" if the
// application is not busy. It returns "" and an error if the hook hangs or panics.
func (a *App) callBusy(ctx context.Context) (string, error) {
	if a.Busy == nil {
		return "", nil
	}

	var reason string
	err := a.busyCalls.Call(ctx, cutoff.Busy, func(ctx context.Context) error {
		reason = a.Busy(ctx)
		return nil
	})
	if errors.Is(err, cutoff.ErrAbandoned) {
		return "", fmt.Errorf("its Busy hook did not answer: %w", err)
	}
	if err != nil {
		return "", err
	}
	return printableLine(reason), nil
}

// printableLine replaces the unprintable characters of text, and shortens it for the status.
func printableLine(text string) string {
	words := strings.FieldsFunc(strings.ToValidUTF8(text, "\n"), func(c rune) bool { return !unicode.IsPrint(c) })
	return fmt.Sprintf("%.200s", strings.TrimSpace(strings.Join(words, " ")))
}
