package turn_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// shortTimeout is for tests that outwait MemberTimeout, or ConfirmTimeout, which is half of it.
func shortTimeout(c *Config) { c.MemberTimeout = 6 * time.Minute }

// A member that returns after its turn has timed out does not change the failed run. A retry finds that it runs the new
// binary, and does not restart it.
func TestClusterBackTooLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewClusterWith(t, shortTimeout, "m1", "m2", "m3")
		f.Away = 7 * time.Minute
		f.Start("m1", StartOptions{})
		r := f.Ends()
		if r.Status != tracking.Failed || r.FailedMember != "m2" || r.Reason != "MemberTimeout" {
			t.Fatalf("ended %s at %s for %s: %s", r.Status, r.FailedMember, r.Reason, r.FinalState)
		}
		time.Sleep(3 * time.Minute)
		synctest.Wait()
		if now := f.Machines["m1"].Run(); now.FinalState != r.FinalState || now.Status != r.Status || len(now.Turns) > 0 {
			t.Errorf("it is %s now: %s", now.Status, now.FinalState)
		}
		s, err := f.At("m1").Status(t.Context())
		if err != nil || !s.Members[1].Healthy || s.Members[1].Version != "1.1.0" {
			t.Errorf("the status does not show that m2 is back: %+v, %v", s.Members, err)
		}
		f.Away = time.Second
		if _, err := f.At("m3").Retry(t.Context(), RetryOptions{}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished || fmt.Sprint(f.Out) != "[m2 m3 m1]" {
			t.Errorf("ended %s: %s, after restarts of %s", r.Status, r.FinalState, f.Out)
		}
		if log := f.Machines["m1"].Transcript(); strings.Contains(log, "m2 member.granted") {
			t.Errorf("m2 got a turn again:\n%s", log)
		}
	})
}
