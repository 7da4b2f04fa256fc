package upgrade_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// sendRequest sends the operator request named what to p. id is the run that it started or continued, if any.
func sendRequest(t *testing.T, p *Proc, what string) (id string, err error) {
	skip := []string{"failed-before"}
	switch what {
	case "retry":
		return p.Retry(t.Context(), api.RetryOptions{By: what, Skip: skip})
	case "rollback":
		return p.Rollback(t.Context(), api.RollbackOptions{By: what, Skip: skip})
	case "commit":
		return "", p.Commit(t.Context(), api.CommitOptions{By: what})
	case "unstage":
		return "", p.Unstage(t.Context(), api.UnstageOptions{By: what})
	case "stage":
		_, err = p.Stage(t.Context(), strings.NewReader(string(Packed(t, "1.3.0"))), api.StageOptions{By: what, Size: -1})
		return "", err
	}
	return p.Start(t.Context(), StartOptions{By: what, Skip: skip})
}

// justRolledBack returns an upgraded cluster in which m3 has just rolled back 1.1.0 and exited. No other member knows
// yet.
func justRolledBack(t *testing.T) *Cluster {
	f := Upgraded(t, "m1", "m2", "m3")
	f.Sim.Lead("m1")
	badOn3(f)
	f.At("m3").Kill(ErrKilled)
	time.Sleep(5 * time.Second)
	Stage(t, f.At("m1"), "1.2.0")
	if _, err := f.At("m1").Start(t.Context(), StartOptions{}); err != nil {
		t.Fatal(err)
	}
	for _, version := range []string{"1.2.0", "1.1.0"} {
		for f.Machines["m3"].Installed() != version {
			time.Sleep(100 * time.Millisecond)
		}
	}
	if r := f.Machines["m1"].Run(); r.Status != tracking.Working {
		t.Fatalf("it is %s already", r.Status)
	}
	return f
}

// Two operators send conflicting requests to two members at once, around a rollback. At most one succeeds, and the
// other is refused with a reason. Every run ends, and the record matches what the machines run.
func TestTwoOperators(t *testing.T) {
	tiertest.Slow(t)
	for _, c := range []struct {
		when  string
		fleet func(*testing.T) *Cluster
		asks  []string
		none  bool // no request except unstage can succeed
	}{
		{"after one rolled back", failed12, []string{"retry", "rollback", "unstage", "stage"}, false},
		{"after a successful upgrade", func(t *testing.T) *Cluster {
			return Upgraded(t, "m1", "m2", "m3")
		}, []string{"rollback", "commit", "unstage", "stage"}, false},
		{"while one rolls back", justRolledBack, []string{"retry", "rollback", "unstage", "commit"}, true},
	} {
		for i, one := range c.asks {
			for _, other := range c.asks[i:] {
				if one == other && i > 1 {
					continue // this pair has nothing to do with rollbacks
				}
				t.Run(fmt.Sprintf("%s, %s and %s", c.when, one, other), func(t *testing.T) {
					if i > 0 {
						tiertest.Need(t, tiertest.Proof)
					} else if other != c.asks[1] {
						tiertest.Need(t, tiertest.CI)
					}
					t.Parallel()
					synctest.Test(t, func(t *testing.T) {
						f := c.fleet(t)
						asked := []string{one, other}
						ids, errs := make([]string, 2), make([]error, 2)
						var wg sync.WaitGroup
						for i, at := range []string{"m2", "m1"} {
							wg.Go(func() { ids[i], errs[i] = sendRequest(t, f.At(at), asked[i]) })
						}
						wg.Wait()
						var won []string
						for i, err := range errs {
							var no *Refusal
							if err == nil {
								won = append(won, asked[i])
							} else if !errors.As(err, &no) || no.Reason == "" || no.Message == "" || no.Remedy == "" {
								t.Errorf("%s: %#v", asked[i], err)
							}
						}
						outcome := fmt.Sprintf("%s: %v; %s: %v", one, errs[0], other, errs[1])
						switch removed := slices.Contains(won, "unstage"); {
						case len(won) == 2 && one == other && ids[0] != ids[1]:
							t.Errorf("two runs: %q", ids)
						case len(won) == 2 && slices.Contains(won, "commit") && slices.Contains(won, "stage"):
							// The two requests ran one after the other.
						case slices.Equal(won, []string{"rollback", "stage"}) && f.Machines["m1"].Run().ID == ids[0]:
							// The rollback came second, and has taken the place of what was staged.
						case len(won) == 2 && one != other && !removed:
							t.Errorf("both have it: %s", outcome)
						case c.none && len(won) > 0 && !removed:
							t.Errorf("somebody has it: %s", outcome)
						}
						settled(f, t, outcome)
					})
				})
			}
		}
	}
}

// settled waits until the cluster is idle, and checks that the record matches the machines.
func settled(f *Cluster, t *testing.T, outcome string) {
	t.Helper()
	f.Ends()
	time.Sleep(2 * time.Minute)
	synctest.Wait()
	m := f.Machines["m1"]
	r := m.Run()
	if r.Status == tracking.Working || r.Status == tracking.Staging {
		t.Fatalf("%s\nit is still %s:\n%s", outcome, r.Status, m.Transcript())
	}
	if _, now, ok := strings.Cut(r.FinalState, "Now: "); ok && r.Status != tracking.None && !strings.HasPrefix(now, f.Versions()) {
		t.Errorf("%s\nit is %s, and the record says %s", outcome, f.Versions(), r.FinalState)
	}
	for id, m := range f.Machines {
		if left := m.Leftovers(); len(left) > 0 {
			t.Errorf("%s\nleft over at %s: %v", outcome, id, left)
		}
		if j := f.At(id).Journal(); !j.Idle() {
			t.Errorf("%s\nthe journal of %s is %s:\n%s", outcome, id, j.Phase, f.Machines["m1"].Transcript())
		}
		if m.Installed() != f.At(id).Config.Started.Identity.Version {
			t.Errorf("%s\n%s runs %s, and %s lies there", outcome, id, f.At(id).Config.Started.Identity.Version, m.Installed())
		}
	}
}
