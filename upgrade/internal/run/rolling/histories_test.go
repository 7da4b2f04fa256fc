package rolling_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// TestHistories mixes restarts, upgrades, rollbacks, commits, cancellations and crashes at random moments. The Cluster
// fails the test if two members restart at once, or one as the leader. A seed fixes only the script, so the assertions
// must hold under every interleaving.
func TestHistories(t *testing.T) {
	first, seeds := tiertest.Seed(t), uint64(1)
	if tiertest.Runs(t, tiertest.Proof) {
		seeds = 400
	} else if tiertest.Runs(t, tiertest.CI) {
		seeds = 4
	}
	replay := func(seed uint64) {
		InBubble(t, fmt.Sprint(seed), func(t *testing.T) { history(t, rand.New(rand.NewPCG(seed, 61))) })
	}
	for seed := first; seed < first+seeds; seed++ {
		replay(seed)
	}
	if tiertest.Runs(t, tiertest.CI) {
		replay(870262158) // it leaves a rollback half done, and only the leader has the restored version
	}
}

// hasOnlyBadSuccessors reports whether the other members run another version than leader, which r shows to have failed
// or to be undone.
func hasOnlyBadSuccessors(f *Cluster, r runstate.Run, leader string) bool {
	bad := slices.Clone(r.Rejected)
	if r.Kind == tracking.KindRollback {
		bad = append(bad, r.From)
	} else if r.Reason != "" && r.Reason != reasons.Cancelled {
		bad = append(bad, r.Archive.Version)
	}

	own := f.At(leader).Guard.Identity.Version
	for id := range f.Machines {
		version := f.At(id).Guard.Identity.Version
		if id != leader && (version == own || !slices.Contains(bad, version)) {
			return false
		}
	}
	return true
}

func history(t *testing.T, random *rand.Rand) {
	f, run := three(t, func(c *Config) {
		c.MinHealthy, c.MemberTimeout = 2*time.Second, 2*time.Minute
		c.Drain = func(context.Context) (func(), error) { time.Sleep(time.Second); return nil, nil }
		c.Stop = func(ctx context.Context) error {
			if members, err := c.Cluster.Members(ctx); err == nil {
				if err := cluster.SafeToStop(members, c.Cluster.Self()); err != nil {
					t.Error(err)
				}
			}
			return nil
		}
	})
	anyone := func() *Proc {
		time.Sleep(time.Duration(random.Int64N(int64(4 * time.Second))))
		synctest.Wait()
		return f.At(fmt.Sprint("m", 1+random.IntN(3)))
	}
	settle := func() {
		// A leader with only bad successors waits for MemberTimeout plus BusyTimeout, which is an hour.
		limit := time.Now().Add(2 * time.Hour)
		for ; run().Restart.InProgress() || run().Status == tracking.Working; f.Rest() {
			if time.Now().After(limit) {
				t.Fatalf("no end: %+v\n%+v", run(), run().Restart)
			}
		}
		time.Sleep(15 * time.Second)
	}
	for step := range 25 {
		var err error
		p, action := anyone(), random.IntN(10)
		switch {
		case action < 3:
			_, err = p.Restart(p.Ctx, api.RestartOptions{})
		case action < 5:
			p.Dies()
		case action == 5:
			err = p.Unstage(p.Ctx, api.UnstageOptions{})
		case action == 6:
			_, err = p.Rollback(p.Ctx, api.RollbackOptions{Now: true})
		case action == 7:
			err = p.Commit(p.Ctx, api.CommitOptions{})
		default:
			if _, err = p.Stage(p.Ctx, bytes.NewReader(Packed(t, fmt.Sprintf("1.%d.0", step+1))), api.StageOptions{Size: -1}); err == nil {
				p = anyone()
				_, err = p.Start(p.Ctx, StartOptions{})
			}
		}
		t.Log(step, action, err)
		if r := run(); r.Status == tracking.Working && r.Restart.InProgress() {
			t.Fatal("a run and a restart are in progress together")
		} else if err != nil && p.Ctx.Err() == nil && !errors.As(err, new(*Refusal)) {
			t.Fatal(err)
		}
	}
	// Whatever that has left, a restart with crashes reaches every member, and changes nothing else.
	settle()
	time.Sleep(12 * time.Minute) // an observation would count the crashes
	before, began := stored(f), time.Now()
	begin(t, anyone())
	for range 2 {
		anyone().Dies()
	}

	// The leader waits rather than pass leadership to a bad release.
	time.Sleep(time.Minute)
	if restart := run().Restart; restart.Waiting != nil && restart.Waiting.Reason == reasons.HandOverRefused {
		if !hasOnlyBadSuccessors(f, run(), restart.Turn.Member) {
			t.Fatalf("the restart waits without a cause: %+v", restart.Waiting)
		}
		return
	}

	ends(t, run, "", "3 of 3")
	settle()
	for id := range f.Machines {
		if f.At(id).Guard.At.Before(began) {
			t.Errorf("%s was not restarted", id)
		}
	}
	wantStored(f, before)
}
