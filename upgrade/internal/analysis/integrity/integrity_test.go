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

// An applyFunc is the type of App.Apply.
type applyFunc = func(r *Replica, index uint64) (uint64, error)

// play runs story in a parallel subtest, on the members ids, whose upgrade to 1.1.0 has just started.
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
func rejects(bad func(r *Replica, index uint64) bool) applyFunc {
	return func(r *Replica, index uint64) (uint64, error) {
		if bad(r, index) {
			return 0, errBroken
		}
		return index, nil
	}
}

func ifNew(r *Replica, _ uint64) bool { return r.New }

func everyThird(_ *Replica, index uint64) bool { return index%3 == 0 }

// ifNewAfter selects all entries once a process of the new version has run for d.
func ifNewAfter(d time.Duration) func(*Replica, uint64) bool {
	return func(r *Replica, _ uint64) bool { return r.New && time.Since(r.Born) > d }
}

func appliesCorrectly(_ *Replica, index uint64) (uint64, error) { return index, nil }

// miscounts stores wrong values in the new version, without an error.
func miscounts(r *Replica, index uint64) (uint64, error) {
	if r.New {
		return index + 1, nil
	}
	return index, nil
}

// oneScheme gives both versions the same checksum scheme.
func oneScheme(*Replica) string { return "sum" }

func shortTrial(c *upgrade.Config) { c.MinHealthy = 300 * time.Millisecond }

// damaged returns the members that the status reports as damaged.
func damaged(c *Replicated) (ids []string) {
	for _, member := range c.Status().Members {
		if member.Damaged != "" {
			ids = append(ids, member.ID)
		}
	}
	return ids
}

// wantReported checks that the status reports exactly the members ids as damaged.
func wantReported(c *Replicated, ids ...string) {
	c.T.Helper()
	if got := damaged(c); !slices.Equal(got, ids) {
		c.T.Errorf("reported as damaged: %v, want %v", got, ids)
	}
}

func wantNoneReported(c *Replicated) {
	c.T.Helper()
	wantReported(c)
}

// wantDamaged checks that of three members exactly ids have a wrong state, and that the status names them.
func wantDamaged(c *Replicated, ids ...string) {
	c.T.Helper()
	if got := c.Wrong(three...); !slices.Equal(got, ids) {
		c.T.Errorf("members with a wrong state: %v, want %v", got, ids)
	}
	wantReported(c, ids...)
}

// wantIntact checks that none of three members has a wrong state, is reported as damaged, or has a damage file.
func wantIntact(c *Replicated) {
	c.T.Helper()
	wantDamaged(c)
	for _, id := range three {
		if found, _ := binfile.ClearDamage(binaryOf(c, id)); found {
			c.T.Errorf("%s has a damage file, want none", id)
		}
	}
}

// wantHeldByAlarm fails the test unless an alarm that contains text holds the run.
func wantHeldByAlarm(c *Replicated, text string) {
	c.T.Helper()
	analysis := c.Status().Analysis
	if !analysis.Held || !strings.Contains(analysis.Alarm, text) {
		c.T.Fatalf("analysis: %+v, want the run held by an alarm with %q", analysis, text)
	}
}

func binaryOf(c *Replicated, id string) binfile.Program {
	return binfile.Program{Path: c.Machines[id].Path}
}

// rollBackNow requests a rollback as an operator would, and waits until three members run 1.0.0.
func rollBackNow(c *Replicated) {
	c.T.Helper()
	_, err := c.At("m1").Rollback(c.Ctx, api.RollbackOptions{Now: true})
	c.Must(err)
	c.Settles()
	c.Want(AllOld)
}

// pauseAtTrialOf pauses the run as soon as the member id has started its new binary.
func pauseAtTrialOf(c *Replicated, id string) {
	c.T.Helper()
	c.AwaitLine(id, "member.rejoining")
	c.Must(c.At("m1").Pause(c.T.Context(), api.PauseOptions{}))
}

func TestWrongReplicaIsRolledBackAndHealed(t *testing.T) {
	const (
		byWitness  = "which other members applied"
		byChecksum = "another state than m1 and m3"
	)
	oneInThirty := func(r *Replica, index uint64) bool { return r.New && index%30 == 0 }

	tests := map[string]struct {
		app          App
		members      []string
		wantText     string
		wantVersions string
	}{
		"rejects every entry": {
			app:          App{Apply: rejects(ifNew)},
			members:      three,
			wantText:     byWitness,
			wantVersions: AllOld,
		},
		"rejects one in thirty": {
			app:          App{Apply: rejects(oneInThirty)},
			members:      three,
			wantText:     byWitness,
			wantVersions: AllOld,
		},
		"with few entries": {
			app:          App{Apply: rejects(ifNew), Entries: 5 * time.Second},
			members:      three,
			wantText:     byWitness,
			wantVersions: AllOld,
		},
		"in a short trial": {
			app:          App{Apply: rejects(ifNew), Edit: shortTrial},
			members:      three,
			wantText:     byWitness,
			wantVersions: AllOld,
		},
		"without witnesses": {
			app:          App{Apply: rejects(ifNew), Entries: 2 * time.Second},
			members:      []string{"m1"},
			wantText:     "has rejected every log entry",
			wantVersions: "m1 1.0.0",
		},
		"stores wrong values": {
			app:          App{Apply: miscounts, Scheme: oneScheme},
			members:      three,
			wantText:     byChecksum,
			wantVersions: AllOld,
		},
		"that, in a short trial": {
			app:          App{Apply: miscounts, Scheme: oneScheme, Edit: shortTrial},
			members:      three,
			wantText:     byChecksum,
			wantVersions: AllOld,
		},
	}
	for name, tc := range tests {
		play(t, name, tc.app, tc.members, func(t *testing.T, c *Replicated) {
			// The canary rolls back, and no other member is touched.
			c.WantEnd(reasons.PutBack, tc.wantText, tc.wantVersions)
			if len(c.Out) != 1 {
				t.Fatalf("restarted: %v, want only the canary", c.Out)
			}

			// Its previous binary has rebuilt the state.
			if got := c.Wrong(tc.members...); got != nil {
				t.Errorf("members with a wrong state: %v, want none", got)
			}
			wantNoneReported(c)
			if found, _ := binfile.ClearDamage(binaryOf(c, c.Out[0])); found {
				t.Error("the canary has a damage file, want none")
			}
		})
	}
}

func TestGoodReleaseIsNotBlamed(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	afterAMinute := func(_ *Replica, index uint64) bool { return index > 242 } // there are four entries a second
	schemePerVersion := func(r *Replica) string {
		if r.New {
			return "sum2"
		}
		return "sum"
	}

	apps := map[string]App{
		"clients begin to send only invalid entries": {Apply: rejects(afterAMinute)},
		"a third of the entries always fails":        {Apply: rejects(everyThird)},
		"equal checksums":                            {Scheme: oneScheme},
		"another scheme":                             {Scheme: schemePerVersion},
	}
	for name, app := range apps {
		play(t, name, app, three, func(t *testing.T, c *Replicated) {
			ending := c.WantEnd("", "", AllNew)

			wantNoneReported(c)
			if took := ending.Ended.Sub(ending.Started); took > 50*time.Second {
				t.Errorf("the run took %v, want at most 50s", took)
			}
			if ending.Analysis.Verdict != tracking.VerdictNotJudged {
				t.Errorf("analysis: %+v, want not judged, since log entries are no client traffic", ending.Analysis)
			}
		})
	}
}

func TestOldMembersDisagree(t *testing.T) {
	tiertest.Slow(t)
	// The state of m3 is wrong from the first entry on. All other entries go to apply.
	withWrongM3 := func(apply applyFunc) App {
		return App{Scheme: oneScheme, Apply: func(r *Replica, index uint64) (uint64, error) {
			if r.Member == "m3" && index == 1 {
				return 1000, nil
			}
			return apply(r, index)
		}}
	}

	play(t, "and one agrees with the canary", withWrongM3(appliesCorrectly), three, func(t *testing.T, c *Replicated) {
		c.AwaitLine("m2", "member.done")
		c.TranscriptHas("member.warning", "the state of m3 differs")
	})

	play(t, "and none does", withWrongM3(miscounts), three, func(t *testing.T, c *Replicated) {
		c.After(5 * time.Minute)
		c.Want(OnlyM2)
		wantHeldByAlarm(c, "also differ from each other")
	})

	panicsIfNew := func(r *Replica) string {
		if r.New {
			panic("no checksum")
		}
		return "sum"
	}
	play(t, "and the checksum is missing", App{Scheme: panicsIfNew}, three, func(t *testing.T, c *Replicated) {
		c.After(5 * time.Minute)
		c.Want(OnlyM2)
		wantHeldByAlarm(c, "could not compare")
	})
}

// outlastsSnapshotDelay keeps a new binary on trial, and prevents its rollback, until its snapshots are allowed again.
func outlastsSnapshotDelay(c *upgrade.Config) {
	born := time.Now()
	failsAtFirst := func(context.Context) error {
		if c.Started.UpgradedFrom != "" && time.Since(born) < 11*time.Minute {
			return errBroken
		}
		return nil
	}

	c.ConfirmTimeout = 15 * time.Minute
	c.Ready = failsAtFirst
	c.Readable = func(ctx context.Context, _ string) error { return failsAtFirst(ctx) }
}

func TestLastingDamage(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	repairsM2 := func(step situation.Step) bool {
		return step.Member == "m2" && slices.Equal(step.Command, []string{"repaired"})
	}

	apps := map[string]App{
		"the state is on disk":            {Apply: rejects(ifNew), OnDisk: true},
		"and has a checksum":              {Apply: miscounts, OnDisk: true, Scheme: oneScheme},
		"and has a checksum hook":         {Apply: miscounts, OnDisk: true, Hook: correctHook},
		"a snapshot was due after 10 min": {Apply: rejects(ifNewAfter(9 * time.Minute)), Edit: outlastsSnapshotDelay},
	}
	for name, app := range apps {
		play(t, name, app, three, func(t *testing.T, c *Replicated) {
			// The canary's damage outlasts its rollback and a restart.
			c.WantEnd(reasons.PutBack, "", AllOld)
			c.Restart()
			status := c.Status()
			wantDamaged(c, "m2")

			// The status advises a repair.
			advice := situation.Of(&status, time.Now())
			if advice.Severity != situation.Critical || !slices.ContainsFunc(advice.Next, repairsM2) {
				t.Errorf("situation: %+v, want it critical, with a step that repairs m2", advice)
			}

			// The next upgrade does not make the damaged member the leader.
			c.Sim.Lead("m1")
			c.Must(c.At("m1").Unstage(t.Context(), api.UnstageOptions{}))
			c.AwaitRemoved()
			c.Start("m1", upgrade.StartOptions{Skip: []string{api.CheckCanary, "failed-before"}})
			c.Ends()
			if got := c.Leader(); got != "m3" {
				t.Errorf("the successor is %s, want m3", got)
			}

			// The damage file is still there, and its removal ends the report.
			found, err := binfile.ClearDamage(binaryOf(c, "m2"))
			c.Must(err)
			if !found {
				t.Error("m2 has no damage file, want one")
			}
			wantNoneReported(c)
		})
	}
}

// A release that goes wrong after its acceptance only holds the run, and the operator's rollback still heals it.
func TestDamageAfterTheTrial(t *testing.T) {
	app := App{Apply: rejects(ifNewAfter(14 * time.Second))}
	play(t, "", app, three, func(t *testing.T, c *Replicated) {
		c.After(3 * time.Minute)
		wantHeldByAlarm(c, "")
		if got := damaged(c); !slices.Contains(got, "m2") {
			t.Fatalf("reported as damaged: %v, want m2 among them", got)
		}

		rollBackNow(c)

		stillWrong := c.Wrong(three...)
		wantReported(c, stillWrong...)
	})
}
