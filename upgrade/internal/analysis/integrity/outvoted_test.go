package integrity_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// miscountsIf returns an application with a checksum, whose new version stores wrong values while bad reports true. That
// begins with its first leader, after the canaries were compared.
func miscountsIf(bad func(*Replica) bool) App {
	led := false
	return App{Scheme: oneScheme, Persist: persists, Apply: func(r *Replica, index uint64) (uint64, error) {
		led = led || r.New && r.Leads
		if led && bad(r) {
			return miscounts(r, index)
		}
		return index, nil
	}}
}

func leads(r *Replica) bool { return r.Leads }

// wantDamaged checks that exactly the members ids have a wrong state, and that the status names them.
func wantDamaged(c *Replicated, ids ...string) {
	c.T.Helper()
	if wrong := c.Wrong(three...); !slices.Equal(wrong, ids) || !slices.Equal(damaged(c), ids) {
		c.T.Errorf("wrong: %v; reported damaged: %v; want %v", wrong, damaged(c), ids)
	}
}

// The canary's checksum is right. A later comparison finds that upgraded members differ from each other.
func TestUpgradedReplicasDiffer(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	wantHeld := func(c *Replicated) {
		c.T.Helper()
		c.After(3 * time.Minute)
		c.Want(ButM1)
		if a := c.Status().Analysis; !a.Held {
			c.T.Fatalf("analysis: %+v", a)
		}
	}
	rollBack := func(c *Replicated) {
		c.T.Helper()
		_, err := c.At("m1").Rollback(c.Ctx, upgrade.RollbackOptions{Now: true})
		c.Must(err)
		c.Settles()
		c.Want(AllOld)
	}
	for id, bad := range map[string]func(*Replica) bool{"m2": leads, "m3": func(r *Replica) bool { return r.Member == "m3" }} {
		play(t, "a rollback heals "+id, miscountsIf(bad), three, func(t *testing.T, c *Replicated) {
			wantHeld(c)
			wantDamaged(c, id)
			rollBack(c)
			wantIntact(c)
		})
	}
	onDisk := miscountsIf(leads)
	onDisk.OnDisk = true
	play(t, "a state on disk stays damaged", onDisk, three, func(t *testing.T, c *Replicated) {
		wantHeld(c)
		rollBack(c)
		wantDamaged(c, "m2")
	})
	firstLeader := func(r *Replica) bool { return r.Leads && r.Member == "m2" }
	play(t, "the damage outlasts resume", miscountsIf(firstLeader), three, func(t *testing.T, c *Replicated) {
		wantHeld(c)
		c.Must(c.At("m1").Resume(t.Context(), upgrade.PauseOptions{}))
		c.WantEnd("", "", AllNew)
		wantDamaged(c, "m2")
	})
	noTrial := miscountsIf(leads)
	noTrial.Edit = skip(api.CheckSnapshotTrial)
	// The damaged leader stays, since the release would damage its successor too.
	play(t, "only the last voter compares", noTrial, three, func(t *testing.T, c *Replicated) {
		c.WantEnd("", "", AllNew)
		wantDamaged(c, "m2")
	})
	allDiffer := miscountsIf(func(r *Replica) bool { return r.Leads || time.Now().Unix()%2 == 0 })
	play(t, "no state has a majority", allDiffer, three, func(t *testing.T, c *Replicated) {
		if wantHeld(c); damaged(c) != nil {
			t.Errorf("reported damaged: %v", damaged(c))
		}
		rollBack(c)
		wantIntact(c)
	})
}
