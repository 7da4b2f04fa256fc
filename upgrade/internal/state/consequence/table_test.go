package consequence

import (
	"iter"
	"os"
	"strings"
	"testing"
)

// cases returns every combination of a finding and its circumstances.
func cases() iter.Seq[Case] {
	return func(yield func(Case) bool) {
		for finding := None; finding <= Withdrawn; finding++ {
			for phase := range Phase(phases) {
				for setup := Standalone; setup <= Fleet; setup++ {
					for bits := range 1 << 4 {
						c := Case{
							Finding:    finding,
							Phase:      phase,
							Setup:      setup,
							Restored:   bits&1 != 0,
							Reversible: bits&2 != 0,
							Vouched:    bits&4 != 0,
							Standby:    bits&8 != 0,
						}
						if !yield(c) {
							return
						}
					}
				}
			}
		}
	}
}

// released returns what version 0.7.0 did. Each expression is that of its code, named beside it.
func released(c Case) Action {
	onTrial := c.Phase == Trial
	inBakeTime := c.Phase == BakeTime
	late := c.Phase == Watch
	if c.Phase == Unobserved {
		return Wait
	}

	switch c.Finding {
	case Outage: // canary: combineFindings, MayReject
		return either(onTrial && c.Reversible && !c.Restored, RollBack, Alarm)
	case Divergence: // likewise
		return either(onTrial && c.Reversible, RollBack, Alarm)
	case Unserved: // canary: Hold; bake: totalFailure, rollBackInRun, rollBackIfFailed
		return either(!late && c.Reversible && !c.Restored, RollBack, Alarm)
	case Degradation: // canary: findRegression
		return Alarm
	case FirstFailure: // canary: failedRequestsOfStandalone
		return either(onTrial && c.Setup == Standalone, Alarm, Wait)
	case FailsHere: // canary: failedRequests
		return either(c.Setup == Standalone, Alarm, Wait)
	case Flapping: // bake: findSymptoms
		return either(inBakeTime, Alarm, Wait)
	case StaysUnready: // guard: enforceDeadline; bake: fault
		if onTrial || inBakeTime {
			return either(c.Reversible, RollBack, Alarm)
		}
	case Crash: // bake: CrashVerdict
		return either(onTrial, Wait, Alarm)
	case KeepsCrashing: // journal: Recovery, AcceptedReversal; observation: Of
		return either(c.Reversible && (!late || c.Vouched), RollBack, Alarm)
	case LeaderFails, LeaderOutage:
		return releasedForLeader(c)
	}
	return Wait
}

// releasedForLeader is released for package successor.
func releasedForLeader(c Case) Action {
	hasSuccessor := c.Standby && c.Reversible
	switch {
	case c.Phase == Trial: // pollOnTrial
		return either(c.Finding == LeaderFails && hasSuccessor, StepAside, Wait)
	case c.Finding == LeaderFails && c.Phase != Watch: // fail
		return either(c.Reversible, RollBack, Alarm)
	}
	return either(hasSuccessor, StepAside, Alarm) // yield
}

func TestDiffersFromReleasedOnlyAsIntended(t *testing.T) {
	for c := range cases() {
		want := released(c)
		observed := c.Phase != Unobserved
		undoable := c.Reversible && !c.Restored

		switch c.Finding {
		case Suspicion, Relapse:
			want = either(c.Phase == Trial && undoable && c.Standby, StepAside, Wait)
		case FailsHere:
			want = either(observed && c.Setup != Cluster, Alarm, Wait)
		case FailsOnAll:
			want = either(observed, Alarm, Wait)
		case Withdrawn:
			dataAllows := c.Vouched || c.Phase == Run || c.Phase == BakeTime
			if c.Phase != Trial {
				want = either(undoable && dataAllows, RollBack, Alarm)
			}
		}

		if got := c.Action(); got != want {
			t.Errorf("%+v: action %d, want %d", c, got, want)
		}
	}
}

// describe returns the manual's words for a cell of the table, as they follow from the actions.
func describe(finding Finding, phase Phase) string {
	best := Case{Finding: finding, Phase: phase, Reversible: true, Vouched: true, Standby: true}
	unvouched := best
	unvouched.Vouched = false
	alone := best
	alone.Standby = false

	switch best.Action() {
	case StepAside:
		if alone.Action() == Alarm {
			return "alarm, and steps aside"
		}
		return "steps aside"
	case Alarm:
		return "alarm"
	case RollBack:
		if unvouched.Action() != RollBack {
			return "**rollback** if vouched"
		}
		return "**rollback**"
	}
	return ""
}

func TestManualHasTheTable(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/guides/protection.md")
	if err != nil {
		t.Fatal(err)
	}

	rows := map[Finding]string{
		Suspicion:     "fails a few requests in a row",
		Outage:        "fails every request of a route, or locks a health path, since its restart",
		Unserved:      "does that after a trial without clients",
		Degradation:   "does that only later, has more errors, is slower, leaks, or loses content",
		FirstFailure:  "fails its first request (standalone only)",
		FailsHere:     "fails a route without a baseline (not in a cluster)",
		FailsOnAll:    "fails such a route on every member of a cluster",
		Relapse:       "is no longer ready",
		Flapping:      "is not ready half of the time",
		StaysUnready:  "stays unready",
		Crash:         "panics, or crashes twice",
		KeepsCrashing: "keeps crashing",
		Divergence:    "applies the log differently",
		LeaderFails:   "fails as the leader, since its election",
		LeaderOutage:  "has a later outage as the leader",
		Withdrawn:     "is withdrawn under an alarm (`auto install` only)",
	}
	for finding := None + 1; finding <= Withdrawn; finding++ {
		_, rest, found := strings.Cut(string(page), "\n| "+rows[finding]+" |")
		if !found {
			t.Errorf("the manual lacks the row %q of finding %d", rows[finding], finding)
			continue
		}

		cells := strings.Split(rest, "|")
		for column, phase := range []Phase{Trial, Run, BakeTime, Watch, Unobserved} {
			got := strings.TrimSpace(cells[column])
			if want := describe(finding, phase); got != want {
				t.Errorf("%q in column %d: the manual has %q, want %q", rows[finding], column+1, got, want)
			}
		}
	}
}
