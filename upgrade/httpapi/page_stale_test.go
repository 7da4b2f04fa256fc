package httpapi_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// A cutOffFake returns a stale status with a refusal, as an Orchestrator does.
type cutOffFake struct{ *uploads }

func (f cutOffFake) Status(ctx context.Context) (upgrade.Status, error) {
	s, err := f.pageFake.Status(ctx)
	if s.Stale {
		return s, &upgrade.Refusal{Kind: upgrade.Unavailable, Reason: s.Waiting.Reason, Message: s.Waiting.Message}
	}
	return s, err
}

// An open page reports a lost quorum, and its return. Meanwhile an upload could only hang.
func TestPageWithoutQuorum(t *testing.T) {
	t.Parallel()
	healthy := pageStates()["finished"]
	healthy.Members = slices.Clone(healthy.Members)
	for i := range healthy.Members {
		healthy.Members[i].URL = ""
	}
	f := cutOffFake{&uploads{pageFake: newShown(healthy), got: make(chan string)}}
	b := openPage(t, showing(t, f))
	b.Choose("Upload a release", archiveFile(t, "next.zip", 100))
	<-f.got

	stale := healthy
	stale.Stale = true
	stale.Actions = []string{}
	stale.Waiting = &tracking.Waiting{Reason: "NoQuorum", Message: "there is no quorum"}
	stale.Members = slices.Clone(healthy.Members)
	stale.Members[1].Healthy = false
	stale.Members[2].Healthy = false
	f.show(stale)
	b.AwaitText("There is no quorum: 1 of 3 voters answers", "may be outdated", "start the server there")
	b.AwaitText("The upload of next.zip was stopped")
	if b.Tone() != "bad" || len(b.Buttons()) > 0 || strings.Contains(b.Text(), "Drop a signed archive") {
		t.Errorf("the tone is %s with the buttons %q", b.Tone(), b.Buttons())
	}

	f.show(healthy)
	b.AwaitText("3 of 3 members are serving")
}
