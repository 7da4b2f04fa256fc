package peer_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A laggingMembership reports m3 as unhealthy while its flag is set.
type laggingMembership struct {
	cluster.Membership
	yes *atomic.Bool
}

func (d laggingMembership) Members(ctx context.Context) ([]cluster.Member, error) {
	all, err := d.Membership.Members(ctx)
	for i := range all {
		if all[i].ID == "m3" && d.Self() != "m3" && d.yes.Load() {
			all[i].Healthy = false
		}
	}
	return all, err
}

// The cluster may take a while to notice that a member has recovered. A member that serves is not reported as down in
// the run's result, in the status, or at the start of a run.
func TestRecoveredMemberIsNotReportedDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		var unheard atomic.Bool
		for _, id := range []string{"m2", "m3", "m1"} {
			f.Machines[id].Edit = func(c *Config) {
				c.Cluster = laggingMembership{c.Cluster, &unheard}
				if id == "m3" {
					c.ConfirmTimeout = time.Minute
					UnreadyAs(c, "1.1.0", "no licence")
				}
			}
			f.At(id).Kill(ErrKilled)
			f.Rest()
		}
		// m3 is unhealthy, and rolls back later.
		f.Once(InState("m3", tracking.Rejoining), func() { unheard.Store(true) })
		f.Start("m2", StartOptions{})
		r := f.Ends()
		if r.Reason != "PutBack" || !strings.Contains(r.FinalState, "Now: m1 1.1.0, m2 1.0.0, m3 1.0.0.") {
			t.Errorf("%s: %s", r.Reason, r.FinalState)
		}
		for _, id := range []string{"m1", "m2"} {
			s, err := f.At(id).Status(t.Context())
			if err != nil || !s.Members[2].Healthy || s.Members[2].Version != "1.0.0" {
				t.Errorf("%s says of m3: %+v, %v", id, s.Members[2], err)
			}
			c, err := f.At(id).Check(t.Context(), api.CheckOptions{})
			if k := CheckOf(c.Checks, "", "members-healthy"); err != nil || k.Result != api.Fail ||
				!strings.Contains(k.Seen, "m3 answers, but") {
				t.Errorf("check at %s: %+v, %v", id, k, err)
			}
		}
		_, err := f.At("m2").Retry(t.Context(), api.RetryOptions{Skip: []string{"failed-before"}})
		if no := WantRefusal(t, err, NotReady, "MemberUnhealthy"); !strings.Contains(no.Message, "m3 answers, but") {
			t.Errorf("%+v", no)
		}
		// A start now waits until the cluster notices m3.
		time.AfterFunc(8*time.Second, func() { unheard.Store(false) })
		if _, err := f.At("m2").Retry(t.Context(), api.RetryOptions{Skip: []string{"failed-before"}}); err != nil {
			t.Errorf("it is refused: %v", err)
		}
		// A member that does not respond is reported as down.
		if err := f.At("m2").Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Error(err)
		}
		f.AwaitRemoved()
		unheard.Store(true)
		f.At("m3").Kill(ErrKilled)
		<-f.At("m3").Ended
		if s, err := f.At("m1").Status(t.Context()); err != nil || s.Members[2].Healthy {
			t.Errorf("m3 is away, and %+v, %v", s.Members[2], err)
		}
	})
}

// A disconnectedMembership is the view of a restarted member that has no contact yet. No member is known to be healthy,
// not even the local one.
type disconnectedMembership struct {
	cluster.Membership
	yes *atomic.Bool
}

func (a disconnectedMembership) Members(ctx context.Context) ([]cluster.Member, error) {
	all, err := a.Membership.Members(ctx)
	for i := range all {
		all[i].Healthy = all[i].Healthy && !a.yes.Load()
	}
	return all, err
}

// A restarted member does not report itself as unreachable.
func TestRestartedMemberWithoutContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		var yes atomic.Bool
		f.Machines["m3"].Edit = func(c *Config) { c.Cluster = disconnectedMembership{c.Cluster, &yes} }
		f.At("m3").Kill(ErrKilled)
		f.Rest()
		yes.Store(true)
		s, err := f.At("m3").Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range s.Members {
			if !m.Healthy {
				t.Errorf("m3 says that %s does not answer: %+v", m.ID, m)
			}
		}
		c, err := f.At("m3").Check(t.Context(), api.CheckOptions{})
		if k := CheckOf(c.Checks, "", "members-healthy"); err != nil || k.Result != api.Fail ||
			!strings.Contains(k.Seen, "m1 m2 m3 answer, but") {
			t.Errorf("%+v, %v", k, err)
		}
	})
}
