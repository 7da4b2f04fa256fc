package integrity_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

var (
	errBroken = errors.New("broken")
	three     = []string{"m1", "m2", "m3"}
)

func play(t *testing.T, name string, app App, ids []string, story func(*testing.T, *Replicated)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			c := NewReplicated(t, app, ids...)
			c.Start("m1", upgrade.StartOptions{})
			story(t, c)
		})
	})
}

// rejects returns an Apply that fails the entries for which bad reports true.
func rejects(bad func(r *Replica, index uint64) bool) func(*Replica, uint64) (uint64, error) {
	return func(r *Replica, index uint64) (uint64, error) {
		if bad(r, index) {
			return 0, errBroken
		}
		return index, nil
	}
}

func ifNew(r *Replica, _ uint64) bool { return r.New }

// miscounts stores wrong values in the new version, without an error.
func miscounts(r *Replica, index uint64) (uint64, error) {
	if r.New {
		return index + 1, nil
	}
	return index, nil
}

func oneScheme(*Replica) string { return "sum" }

func quick(c *upgrade.Config) { c.MinHealthy = 300 * time.Millisecond }

func damaged(c *Replicated) (ids []string) {
	for _, m := range c.Status().Members {
		if m.Damaged != "" {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func TestWrongReplicaIsRolledBackAndHealed(t *testing.T) {
	const byWitness = "which other members applied"
	for name, tc := range map[string]struct {
		app  App
		ids  []string
		text string
	}{
		"rejects every entry": {App{Apply: rejects(ifNew)}, three, byWitness},
		"rejects one in thirty": {App{Apply: rejects(func(r *Replica, i uint64) bool { return r.New && i%30 == 0 })},
			three, byWitness},
		"with few entries": {App{Apply: rejects(ifNew), Entries: 5 * time.Second}, three, byWitness},
		"in a short trial": {App{Apply: rejects(ifNew), Edit: quick}, three, byWitness},
		"without witnesses": {App{Apply: rejects(ifNew), Entries: 2 * time.Second}, three[:1],
			"has rejected every log entry"},
		"stores wrong values": {App{Apply: miscounts, Scheme: oneScheme}, three, "another state than m1 and m3"},
		"that, in a short trial": {App{Apply: miscounts, Scheme: oneScheme, Edit: quick}, three,
			"another state than m1 and m3"},
	} {
		play(t, name, tc.app, tc.ids, func(t *testing.T, c *Replicated) {
			c.WantEnd(reasons.PutBack, tc.text, AllOld[:len(c.Versions())])
			if len(c.Out) != 1 || c.Wrong(tc.ids...) != nil || damaged(c) != nil {
				t.Errorf("restarted: %v; wrong: %v; reported damaged: %v", c.Out, c.Wrong(tc.ids...), damaged(c))
			}
			if found, _ := binfile.ClearDamage(binfile.Program{Path: c.Machines[c.Out[0]].Path}); found {
				t.Error("the mark is still there")
			}
		})
	}
}

func TestGoodReleaseIsNotBlamed(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, app := range map[string]App{
		"clients begin to send only invalid entries": {Apply: rejects(func(_ *Replica, i uint64) bool { return i > 242 })},
		"a third of the entries always fails":        {Apply: rejects(func(_ *Replica, i uint64) bool { return i%3 == 0 })},
		"equal checksums":                            {Scheme: oneScheme},
		"another scheme": {Scheme: func(r *Replica) string {
			return map[bool]string{false: "sum", true: "sum2"}[r.New]
		}},
	} {
		play(t, name, app, three, func(t *testing.T, c *Replicated) {
			e := c.WantEnd("", "", AllNew)
			if took := e.Ended.Sub(e.Started); took > 50*time.Second || damaged(c) != nil {
				t.Errorf("took %v; reported damaged: %v", took, damaged(c))
			}
			if e.Analysis.Verdict != tracking.VerdictNotJudged {
				t.Errorf("log entries count as client traffic: %+v", e.Analysis)
			}
		})
	}
}

func TestOldMembersDisagree(t *testing.T) {
	m3IsOff := func(next func(*Replica, uint64) (uint64, error)) App {
		return App{Scheme: oneScheme, Apply: func(r *Replica, index uint64) (uint64, error) {
			if r.Member == "m3" && index == 1 {
				return 1000, nil
			}
			return next(r, index)
		}}
	}
	good := rejects(func(*Replica, uint64) bool { return false })
	play(t, "and one agrees with the canary", m3IsOff(good), three, func(t *testing.T, c *Replicated) {
		c.AwaitLine("m2", "member.done")
		c.TranscriptHas("member.warning", "the state of m3 differs")
	})
	play(t, "and none does", m3IsOff(miscounts), three, func(t *testing.T, c *Replicated) {
		c.After(5 * time.Minute)
		c.Want(OnlyM2)
		if a := c.Status().Analysis; !a.Held || !strings.Contains(a.Alarm, "also differ from each other") {
			t.Errorf("analysis: %+v", a)
		}
	})
	panics := App{Scheme: func(r *Replica) string { return map[bool][]string{false: {"sum"}}[r.New][0] }}
	play(t, "and the checksum is missing", panics, three, func(t *testing.T, c *Replicated) {
		c.After(5 * time.Minute)
		c.Want(OnlyM2)
		if a := c.Status().Analysis; !a.Held || !strings.Contains(a.Alarm, "could not compare") {
			t.Errorf("analysis: %+v", a)
		}
	})
}

func TestLastingDamage(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	lateInAnEndlessTrial := App{
		Apply: rejects(func(r *Replica, _ uint64) bool { return r.New && time.Since(r.Born) > 9*time.Minute }),
		Edit: func(c *upgrade.Config) {
			born := time.Now()
			c.ConfirmTimeout = 15 * time.Minute
			c.Readable = func(context.Context, string) error { // no rollback until the snapshots are back
				if c.Started.UpgradedFrom != "" && time.Since(born) < 11*time.Minute {
					return errBroken
				}
				return nil
			}
			c.Ready = func(ctx context.Context) error { return c.Readable(ctx, "") }
		},
	}
	for name, app := range map[string]App{
		"the state is on disk":            {Apply: rejects(ifNew), OnDisk: true},
		"and has a checksum":              {Apply: miscounts, OnDisk: true, Scheme: oneScheme},
		"and has a checksum hook":         {Apply: miscounts, OnDisk: true, Hook: correctHook},
		"a snapshot was due after 10 min": lateInAnEndlessTrial,
	} {
		play(t, name, app, three, func(t *testing.T, c *Replicated) {
			c.WantEnd(reasons.PutBack, "", AllOld)
			c.Restart()
			s := c.Status()
			if !slices.Equal(damaged(c), []string{"m2"}) || !slices.Equal(c.Wrong(three...), []string{"m2"}) {
				t.Fatalf("reported damaged: %v; wrong: %v", damaged(c), c.Wrong(three...))
			}
			sit := situation.Of(&s, time.Now())
			repair := func(s situation.Step) bool { return s.Member == "m2" && slices.Equal(s.Command, []string{"repaired"}) }
			if sit.Severity != situation.Critical || !slices.ContainsFunc(sit.Next, repair) {
				t.Errorf("%+v", sit)
			}

			c.Sim.Lead("m1")
			c.Must(c.At("m1").Unstage(t.Context(), upgrade.UnstageOptions{}))
			c.AwaitRemoved()
			c.Start("m1", upgrade.StartOptions{Skip: []string{api.CheckCanary, "failed-before"}})
			c.Ends()
			if c.Leader() != "m3" {
				t.Errorf("the successor is %s", c.Leader())
			}

			found, err := binfile.ClearDamage(binfile.Program{Path: c.Machines["m2"].Path})
			if c.Must(err); !found || damaged(c) != nil {
				t.Errorf("the mark was there: %v; reported damaged: %v", found, damaged(c))
			}
		})
	}
}

// A release that goes wrong after its acceptance only holds the run, and the operator's rollback still heals it.
func TestDamageAfterTheTrial(t *testing.T) {
	app := App{Apply: rejects(func(r *Replica, _ uint64) bool { return r.New && time.Since(r.Born) > 14*time.Second })}
	play(t, "", app, three, func(t *testing.T, c *Replicated) {
		c.After(3 * time.Minute)
		if s := c.Status(); !s.Analysis.Held || !slices.Contains(damaged(c), "m2") {
			t.Fatalf("analysis: %+v; reported damaged: %v", s.Analysis, damaged(c))
		}
		_, err := c.At("m1").Rollback(t.Context(), upgrade.RollbackOptions{Now: true})
		c.Must(err)
		c.Settles()
		c.Want(AllOld)
		if wrong := c.Wrong(three...); !slices.Equal(wrong, damaged(c)) {
			t.Errorf("wrong: %v; reported damaged: %v", wrong, damaged(c))
		}
	})
}
