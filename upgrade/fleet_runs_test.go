package upgrade_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func TestClusterWithoutLeadershipTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Fixed = true
		f.Sim.RefuseTransfers(errors.ErrUnsupported)
		f.Start("m2", StartOptions{})
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Fatalf("ended %s: %s\n%s", r.Status, r.FinalState, f.Machines["m1"].Transcript())
		}
		if got := fmt.Sprint(f.Out); got != "[m2 m3 m1]" {
			t.Errorf("went away in the order %s", got)
		}
		f.TranscriptHas("member.restarting", "cannot be transferred")
	})
}

// A leader that dies is replaced, and the run goes on, whatever the state it was in.
func TestClusterLeaderDies(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, state := range []tracking.State{tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting, tracking.Rejoining, tracking.Accepted} {
		for _, member := range []string{"m2", "m1"} {
			t.Run(member+" "+string(state), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := NewCluster(t, "m1", "m2", "m3")
					f.Once(InState(member, state), func() { f.At(f.Leader()).Kill(ErrKilled) })
					f.Start("m3", StartOptions{})
					if r := f.Ends(); r.Status != tracking.Finished {
						t.Fatalf("ended %s: %s\n%s", r.Status, r.FinalState, f.Machines["m1"].Transcript())
					}
					if got := f.Versions(); got != "m1 1.1.0, m2 1.1.0, m3 1.1.0" {
						t.Error(got)
					}
				})
			})
		}
	}
}

func TestClusterNewcomer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Once(InState("m2", tracking.Rejoining), func() {
			f.Sim.Add(cluster.Member{ID: "m4", Addr: "http://m4", Voter: true})
			f.Add("m4")
		})
		f.Start("m1", StartOptions{})
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Fatalf("ended %s: %s", r.Status, r.FinalState)
		}
		if got := f.Versions(); got != "m1 1.1.0, m2 1.1.0, m3 1.1.0, m4 1.1.0" {
			t.Error(got)
		}
		if got := f.Out[len(f.Out)-1]; got != "m1" {
			t.Errorf("%s went last, want the leader", got)
		}
		f.TranscriptHas("member.joined", "m4")
	})
}

func TestClusterRefusesToStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		Stage(t, f.At("m1"), "1.1.0")
		f.Sim.SetHealthy("m3", false)
		var no *Refusal
		if _, err := f.At("m1").Start(t.Context(), StartOptions{}); !errors.As(err, &no) ||
			no.Reason != "MemberUnhealthy" || no.Member != "m3" {
			t.Errorf("a member is down: %v", err)
		}
		f.Sim.SetHealthy("m3", true)
		f.Sim.Remove("m3")
		if _, err := f.At("m1").Start(t.Context(), StartOptions{}); !errors.As(err, &no) || no.Reason != "TwoVoters" {
			t.Errorf("two voters: %v", err)
		}
		if _, err := f.At("m1").Start(t.Context(), StartOptions{AllowOutage: true}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Fatalf("ended %s: %s", r.Status, r.FinalState)
		}
	})
}

// However slow the test is, the member that was permitted to restart has not done so yet.
func TestTrapHoldsTheMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Once(InState("m2", tracking.Restarting), func() {
			synctest.Wait() // every member is blocked
			if got := f.Versions(); got != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
				t.Error(got)
			}
		})
		f.Start("m1", StartOptions{})
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Errorf("ended %s: %s", r.Status, r.FinalState)
		}
	})
}
