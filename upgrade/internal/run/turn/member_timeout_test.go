package turn_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// shortTimeout is for tests that outwait MemberTimeout, or ConfirmTimeout, which is half of it.
func shortTimeout(c *Config) { c.MemberTimeout = 6 * time.Minute }

// A member that returns after its turn has timed out does not change the failed run. A retry finds that it runs the new
// binary, and does not restart it.
func TestClusterBackTooLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The restart of m2 takes longer than its turn may.
		cluster := NewClusterWith(t, shortTimeout, "m1", "m2", "m3")
		cluster.Away = 7 * time.Minute
		cluster.Start("m1", StartOptions{})
		failed := cluster.Ends()
		wantFailed(t, failed, "MemberTimeout")
		wantEqual(t, "failed member", failed.FailedMember, "m2")

		// Its return shows in the status, but leaves the run as it is.
		elapse(3 * time.Minute)
		later := cluster.Machines["m1"].Run()
		wantEqual(t, "status of the run", later.Status, failed.Status)
		wantEqual(t, "final state", later.FinalState, failed.FinalState)
		wantEqual(t, "turns", len(later.Turns), 0)

		status, err := cluster.At("m1").Status(t.Context())
		must(t, err)
		if m2 := status.Members[1]; !m2.Healthy || m2.Version != "1.1.0" {
			t.Errorf("status of m2: got %+v, want it healthy with 1.1.0", m2)
		}

		// A retry upgrades only the others.
		cluster.Away = time.Second
		_, err = cluster.At("m3").Retry(t.Context(), api.RetryOptions{})
		must(t, err)
		wantFinished(t, cluster.Ends())
		wantEqual(t, "restarts in both runs", strings.Join(cluster.Out, " "), "m2 m3 m1")
		if transcript := cluster.Machines["m1"].Transcript(); strings.Contains(transcript, "m2 member.granted") {
			t.Errorf("m2 got a turn again:\n%s", transcript)
		}
	})
}
