package httpapi_test

import (
	"context"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// A cutOffFake returns a stale status with a refusal, as an Orchestrator does.
type cutOffFake struct{ *pageFake }

func (f cutOffFake) Status(ctx context.Context) (upgrade.Status, error) {
	s, err := f.pageFake.Status(ctx)
	if s.Stale {
		return s, &upgrade.Refusal{Kind: upgrade.Unavailable, Reason: s.Waiting.Reason, Message: s.Waiting.Message}
	}
	return s, err
}

// An open page reports a lost quorum, and its return.
func TestPageWithoutQuorum(t *testing.T) {
	t.Parallel()
	healthy := pageStates()["finished"]
	healthy.Members = slices.Clone(healthy.Members)
	for i := range healthy.Members {
		healthy.Members[i].URL = ""
	}
	f := cutOffFake{newShown(healthy)}
	b := openPage(t, showing(t, f))
	b.AwaitText("has finished")

	stale := healthy
	stale.Stale = true
	stale.Actions = []string{}
	stale.Waiting = &tracking.Waiting{Reason: "NoQuorum", Message: "there is no quorum"}
	stale.Members = slices.Clone(healthy.Members)
	stale.Members[1].Healthy = false
	stale.Members[2].Healthy = false
	f.show(stale)
	b.AwaitText("There is no quorum: 1 of 3 voters answers", "may be outdated", "start the server there")
	if b.Tone() != "bad" || slices.Contains(b.Buttons(), "Roll back") {
		t.Errorf("the tone is %s with the buttons %q", b.Tone(), b.Buttons())
	}

	f.show(healthy)
	b.AwaitText("3 of 3 members are serving")
}
