package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A staticCluster is a fixed membership. In "m1* m2 m3! m4?", m1 leads, m3 does not respond and m4 has no vote.
type staticCluster struct {
	mu      sync.Mutex // guards the fields that a test changes while the Orchestrator runs
	members []cluster.Member
	letGo   error
	to      []cluster.MemberID
}

func newStaticCluster(line string) *staticCluster {
	c := &staticCluster{}
	for word := range strings.FieldsSeq(line) {
		id := strings.Trim(word, "*!?")
		c.members = append(c.members, cluster.Member{ID: cluster.MemberID(id), Addr: "http://" + id,
			Leader: strings.Contains(word, "*"), Healthy: !strings.Contains(word, "!"), Voter: !strings.Contains(word, "?")})
	}
	return c
}

func (c *staticCluster) Self() cluster.MemberID { return "m1" }
func (c *staticCluster) Members(context.Context) ([]cluster.Member, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.members), nil
}
func (c *staticCluster) Sync(context.Context) error { return nil }
func (c *staticCluster) TransferLeadership(_ context.Context, to cluster.MemberID) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.to = append(c.to, to)
	return c.letGo
}

// at boots m as member m1 of the cluster. No other member takes part in staging.
func (c *staticCluster) at(t *testing.T, m *Machine) *Proc {
	m.Edit = func(config *Config) { config.Cluster = c }
	return m.Boot()
}

func TestClusterChecks(t *testing.T) {
	never := fmt.Errorf("fixed: %w", errors.ErrUnsupported)
	for name, c := range map[string]struct {
		members string
		letGo   error
		allow   bool
		want    string
	}{
		"three":                 {members: "m1* m2 m3", want: "members-healthy pass, leader-known pass, quorum-without-one pass, leader-can-hand-over pass, members-own not-run"},
		"one of them down":      {members: "m1* m2 m3!", want: "members-healthy fail, leader-known pass, quorum-without-one pass, leader-can-hand-over pass, members-own not-run"},
		"no leader":             {members: "m1 m2 m3", want: "members-healthy pass, leader-known fail, quorum-without-one pass, leader-can-hand-over pass, members-own not-run"},
		"two":                   {members: "m1* m2", want: "members-healthy pass, leader-known pass, two-voters fail, leader-can-hand-over pass, members-own not-run"},
		"two, allowed":          {members: "m1* m2", allow: true, want: "members-healthy pass, leader-known pass, two-voters skipped, leader-can-hand-over pass, members-own not-run"},
		"two, and one voteless": {members: "m1* m2 m3?", want: "members-healthy pass, leader-known pass, two-voters fail, leader-can-hand-over pass, members-own not-run"},
		"one, and one voteless": {members: "m1* m2?", want: "members-healthy pass, leader-known pass, quorum-without-one fail, leader-can-hand-over fail, members-own not-run"},
		"never handed over":     {members: "m1* m2 m3", letGo: never, want: "members-healthy pass, leader-known pass, quorum-without-one pass, leader-can-hand-over fail, members-own not-run"},
		"transfer unknown":      {members: "m1* m2 m3", letGo: errors.New("election"), want: "members-healthy pass, leader-known pass, quorum-without-one pass, leader-can-hand-over not-run, members-own not-run"},
		"standalone":            {members: "m1*", letGo: never, want: ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				staticCluster := newStaticCluster(c.members)
				staticCluster.letGo = c.letGo
				p := staticCluster.at(t, NewMachine(t))
				defer p.End()
				r, err := p.Check(t.Context(), api.CheckOptions{AllowOutage: c.allow})
				if err != nil {
					t.Fatal(err)
				}
				var got []string
				blocked := false
				for _, k := range r.Checks {
					if k.Member != "" {
						continue
					}
					got = append(got, k.ID+" "+string(k.Result))
					failed := k.Result == api.Fail
					blocked = blocked || failed && k.Severity == api.Blocker
					if failed && k.Fix.Text == "" || k.Title == "" || k.At.IsZero() || k.Skippable != (k.Severity == api.Warning) {
						t.Errorf("%+v", k)
					}
				}
				if s := strings.Join(got, ", "); s != c.want {
					t.Errorf("got  %s\nwant %s", s, c.want)
				}
				if blocked && r.Ready {
					t.Error("is ready all the same")
				}
				for _, to := range staticCluster.to {
					if to != "m1" {
						t.Errorf("leadership was handed to %s", to)
					}
				}
			})
		})
	}
}

func TestClusterPlan(t *testing.T) {
	for name, c := range map[string]struct {
		members string
		letGo   error
		steps   string
		cost    string
	}{
		"three": {members: "m1* m2 m3",
			steps: "m2 not leading; needs 2 voters, has 3 | m3 not leading | m1 is the leader, so it goes last",
			cost: "m2 m3 m1, one at a time: a member's API is unavailable while it restarts (test), 1.5s at most last time | " +
				"writes pause once, when m1 transfers leadership | " +
				"while a voter restarts, no other failure is tolerated: writes would stop until one is back"},
		"five, and one voteless": {members: "m1 m2* m3 m4 m5 m6?",
			steps: "m6 is a non-voter, so it goes first | m1 not leading | m3 not leading | m4 not leading | m5 not leading | m2 is the leader, so it goes last",
			cost: "m6 m1 m3 m4 m5 m2, one at a time: a member's API is unavailable while it restarts (test), 1.5s at most last time | " +
				"writes pause once, when m2 transfers leadership | while a voter restarts, the cluster tolerates the failure of 1 more"},
		"two": {members: "m1* m2",
			steps: "m2 not leading | m1 is the leader, so it goes last",
			cost: "m2 m1, one at a time: a member's API is unavailable while it restarts (test), 1.5s at most last time | " +
				"no writes from m1's exit to its return | no writes from m2's exit to its return, 1.5s last time | this requires --allow-outage"},
		"never handed over": {members: "m1* m2 m3", letGo: errors.ErrUnsupported,
			steps: "m2 not leading; needs 2 voters, has 3 | m3 not leading | m1 is the leader, cannot transfer leadership: restarts last",
			cost: "m2 m3 m1, one at a time: a member's API is unavailable while it restarts (test), 1.5s at most last time | " +
				"m1 cannot transfer leadership: no writes from its exit until a new leader is elected or it is back | " +
				"while a voter restarts, no other failure is tolerated: writes would stop until one is back"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				staticCluster := newStaticCluster("m1*")
				p := staticCluster.at(t, NewMachine(t))
				defer p.End()
				Stage(t, p, "1.1.0")
				staticCluster.mu.Lock()
				staticCluster.members, staticCluster.letGo = newStaticCluster(c.members).members, c.letGo
				staticCluster.mu.Unlock()
				for _, m := range staticCluster.members[1:] {
					r := runstate.Report{Member: string(m.ID), Version: "1.0.0", Program: "sha256:00"}
					if m.ID == "m2" {
						r.Last = &runstate.LastWord{Run: "old", Took: 38 * time.Second, Away: 1500 * time.Millisecond}
					}
					data, err := r.Encode()
					if err != nil {
						t.Fatal(err)
					}
					if _, err := staticCluster.record(t, p).Swap(t.Context(), runstate.KeyMember+string(m.ID), "", data); err != nil {
						t.Fatal(err)
					}
				}
				plan, err := p.Plan(t.Context(), api.CheckOptions{})
				if err != nil {
					t.Fatal(err)
				}
				var steps []string
				for _, s := range plan.Steps {
					steps = append(steps, s.Member+" "+s.Because)
					if (s.Last == 38*time.Second) != (s.Member == "m2") {
						t.Errorf("%s took %v last time", s.Member, s.Last)
					}
				}
				if got := strings.Join(steps, " | "); got != c.steps {
					t.Errorf("got  %s\nwant %s", got, c.steps)
				}
				// The last entries describe the leader's trial, and the lengths of any trial and of the canary's.
				trials := slices.IndexFunc(plan.Cost, func(entry string) bool { return strings.Contains(entry, "trial") })
				if got := strings.Join(plan.Cost[:trials], " | "); got != c.cost {
					t.Errorf("got  %s\nwant %s", got, c.cost)
				}
				if plan.WayBack != "1.0.0 is kept next to the binary on every member" {
					t.Error(plan.WayBack)
				}
			})
		})
	}
}

func (c *staticCluster) record(_ *testing.T, p *Proc) tracking.Store { return p.Config.Tracking }

// After a partial upgrade, the members run two versions. On every member, the plan starts from the version that ran on
// all of them, which is also the rollback target.
func TestClusterPlanOfTwoVersions(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		f := failed12(t)
		if err := f.At("m1").Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		Stage(t, f.At("m1"), "1.3.0")
		for id := range f.Machines {
			p, err := f.At(id).Plan(t.Context(), api.CheckOptions{})
			if err != nil || p.From != "1.1.0" || p.WayBack != "1.1.0 is kept next to the binary on every member" {
				t.Errorf("%s: from %s, %s: %v", id, p.From, p.WayBack, err)
			}
		}
		if _, err := f.At("m2").Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished || r.From != "1.1.0" {
			t.Errorf("%s from %s: %s", r.Status, r.From, r.FinalState)
		}
	})
}

// Read-only callers cannot delay an upgrade, however many requests they make.
func TestReadOnlyCallersDelayNoUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var checks atomic.Int32
		m := NewMachine(t)
		m.Edit = func(c *Config) {
			c.Restart.Check = func(context.Context, string) error {
				checks.Add(1)
				time.Sleep(30 * time.Millisecond)
				return nil
			}
		}
		p := m.Boot()
		synctest.Wait()
		began, over := time.Now(), make(chan struct{})
		var all sync.WaitGroup
		for i := range 300 {
			all.Go(func() {
				for {
					select {
					case <-over:
						return
					default:
					}
					if _, err := p.Check(t.Context(), api.CheckOptions{AllowOutage: i%30 == 0}); err != nil {
						t.Errorf("a check is refused: %v", err)
						return
					}
				}
			})
		}
		time.Sleep(time.Second)
		if n := checks.Load(); n > 40 {
			t.Errorf("%d checks within a second", n)
		}
		Stage(t, p, "1.1.0")
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("staged after %v", took)
		}
		close(over)
		all.Wait()
	})
}
