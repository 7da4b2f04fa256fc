package integrity_test

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// miscountsIf returns an application with a checksum, whose new version stores wrong values while bad reports true. That
// begins with its first leader, after the canaries were compared.
func miscountsIf(bad func(*Replica) bool) App {
	releaseHasLed := false
	apply := func(r *Replica, index uint64) (uint64, error) {
		if r.New && r.Leads {
			releaseHasLed = true
		}
		if releaseHasLed && bad(r) {
			return miscounts(r, index)
		}
		return index, nil
	}
	return App{Scheme: oneScheme, Persist: persists, Apply: apply}
}

func leads(r *Replica) bool { return r.Leads }

// The canary's checksum is right. A later comparison finds that upgraded members differ from each other.
func TestUpgradedReplicasDiffer(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	awaitHeldBeforeM1 := func(c *Replicated) {
		c.T.Helper()
		c.After(3 * time.Minute)
		c.Want(ButM1)
		wantHeldByAlarm(c, "")
	}

	healed := []struct {
		miscounts   func(*Replica) bool
		wantDamaged string
	}{
		{miscounts: leads, wantDamaged: "m2"},
		{miscounts: func(r *Replica) bool { return r.Member == "m3" }, wantDamaged: "m3"},
	}
	for _, tc := range healed {
		app := miscountsIf(tc.miscounts)
		play(t, "a rollback heals "+tc.wantDamaged, app, three, func(t *testing.T, c *Replicated) {
			awaitHeldBeforeM1(c)
			wantDamaged(c, tc.wantDamaged)

			rollBackNow(c)
			wantIntact(c)
		})
	}

	onDisk := miscountsIf(leads)
	onDisk.OnDisk = true
	play(t, "a state on disk stays damaged", onDisk, three, func(t *testing.T, c *Replicated) {
		awaitHeldBeforeM1(c)

		rollBackNow(c)
		wantDamaged(c, "m2")
	})

	firstLeader := func(r *Replica) bool { return r.Leads && r.Member == "m2" }
	play(t, "the damage outlasts resume", miscountsIf(firstLeader), three, func(t *testing.T, c *Replicated) {
		awaitHeldBeforeM1(c)

		c.Must(c.At("m1").Resume(t.Context(), api.PauseOptions{}))
		c.WantEnd("", "", AllNew)
		wantDamaged(c, "m2")
	})

	// The damaged leader stays, since the release would damage its successor too.
	noTrial := miscountsIf(leads)
	noTrial.Edit = skip(api.CheckSnapshotTrial)
	play(t, "only the last voter compares", noTrial, three, func(t *testing.T, c *Replicated) {
		c.WantEnd("", "", AllNew)
		wantDamaged(c, "m2")
	})

	// The leader miscounts all entries, and the upgraded follower those of every other second.
	allDiffer := miscountsIf(func(r *Replica) bool { return r.Leads || time.Now().Unix()%2 == 0 })
	play(t, "no state has a majority", allDiffer, three, func(t *testing.T, c *Replicated) {
		awaitHeldBeforeM1(c)
		wantNoneReported(c)

		rollBackNow(c)
		wantIntact(c)
	})
}
