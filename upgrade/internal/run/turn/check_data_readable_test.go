package turn_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
)

// An objection rules out automatic rollbacks. A hook that has run out of time makes none, whatever error it returns,
// because the release may be the reason why it is slow.
func TestReadableThatRunsOutOfTimeDoesNotObject(t *testing.T) {
	ownError := func(context.Context) error { return errors.New("from the driver") }
	tests := []struct {
		name      string
		onTime    bool
		result    func(context.Context) error
		wantKnown bool
	}{
		{name: "an error on time", onTime: true, result: ownError, wantKnown: true},
		{name: "the error of the context", result: context.Context.Err},
		{name: "the cause of the context", result: context.Cause},
		{name: "an error of its own", result: ownError},
	}
	for _, tt := range tests {
		InBubble(t, tt.name, func(t *testing.T) {
			machine := NewMachine(t)
			machine.Edit = func(c *Config) {
				c.Readable = func(ctx context.Context, _ string) error {
					if !tt.onTime {
						<-ctx.Done()
					}
					return tt.result(ctx)
				}
			}
			proc := machine.Boot()
			defer proc.End()
			synctest.Wait()
			checker := *Private[*turn.Checker](proc.Orchestrator)

			_, known := checker.AskReadable(t.Context(), "0.9.0")

			wantEqual(t, "the answer counts", known, tt.wantKnown)
			wantEqual(t, "the journal has an objection", checker.Started.Journal.Now().ObjectedTo != "", tt.wantKnown)
		})
	}
}
