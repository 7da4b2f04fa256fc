package decide

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// three returns the view of m1, the leader of three voters. A run has started, and all members have passed their
// checks.
func three() View {
	v := View{
		Now: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Self: "m1", Boot: "b1",
		Run: runstate.Run{
			ID:      "R",
			Status:  tracking.Working,
			Leader:  "m1",
			Boot:    "b1",
			Started: time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC),
			Archive: runstate.Archive{Product: "kvd", Version: "2", Sums: "sums"},
		},
		Plan: runstate.Plan{Run: "R", Members: []string{"m1", "m2", "m3"}, Rules: tracking.Rules{
			MaxUnavailable: 1, MemberTimeout: time.Hour, RestartLease: 30 * time.Second, MinHealthy: 10 * time.Second,
		}},
		Reports: map[string]runstate.Report{},
		Local: Local{
			Addr:         "http://m1",
			LocalBinary:  LocalBinary{Digest: "old", Version: "1"},
			LocalRelease: LocalRelease{VerifiedSums: "sums"},
			LocalTimers: LocalTimers{
				InStateFor: map[string]time.Duration{"m1": time.Hour, "m2": time.Hour, "m3": time.Hour},
			},
		},
	}

	for _, id := range v.Plan.Members {
		v.Members = append(v.Members, cluster.Member{
			ID:      cluster.MemberID(id),
			Addr:    "http://" + id,
			Voter:   true,
			Leader:  id == "m1",
			Healthy: true,
		})
		v.Reports[id] = runstate.Report{
			Member:   id,
			Addr:     "http://" + id,
			Boot:     strings.Replace(id, "m", "b", 1),
			Version:  "1",
			Program:  "old",
			Holds:    "sums",
			HoldsFor: "R",
			Checked:  &runstate.Checked{Run: "R", Target: "new"},

			Features:   []string{features.Label},
			FeaturesOf: strings.Replace(id, "m", "b", 1),
		}
	}
	return v
}

// report edits the report of a member.
func (v *View) report(id string, edit func(*runstate.Report)) {
	r := v.Reports[id]
	edit(&r)
	v.Reports[id] = r
}

// done makes a member report that it has completed its turn.
func (v *View) done(id string) {
	v.report(id, func(r *runstate.Report) {
		r.Last = &runstate.LastWord{Run: "R", Attempt: 1, State: tracking.Done}
		r.Program = "new"
	})
}

// lead makes a member the leader, or none if id is empty.
func (v *View) lead(id string) {
	for i := range v.Members {
		v.Members[i].Leader = string(v.Members[i].ID) == id
	}
}

// turnOf2 makes a turn of m2 the only turn of the run. edit may be nil.
func (v *View) turnOf2(state tracking.State, edit func(*tracking.Turn)) {
	turn := tracking.Turn{Member: "m2", Attempt: 1, State: state, Budget: time.Hour, Digest: "new", OldBoot: "b2"}
	if edit != nil {
		edit(&turn)
	}
	v.Run.Turns = []tracking.Turn{turn}
}

// turnOf1 makes a turn of the leader m1 the only turn of the run. edit may be nil.
func (v *View) turnOf1(state tracking.State, edit func(*tracking.Turn)) {
	turn := tracking.Turn{Member: "m1", Attempt: 1, State: state, Budget: time.Hour, Digest: "new", OldBoot: "b1"}
	if edit != nil {
		edit(&turn)
	}
	v.Run.Turns = []tracking.Turn{turn}
}

// seenByM2 makes v the view of m2.
func (v *View) seenByM2() {
	v.Self = "m2"
	v.Boot = "b2"
	v.Local.Addr = "http://m2"
}

// hasRequested makes the local process the one that has drained, and has sent the restart request "n".
func (v *View) hasRequested() {
	v.Local.Drained = true
	v.Local.Nonce = "n"
}

// withRequest records the restart request "n" in a turn.
func withRequest(turn *tracking.Turn) { turn.Asked = "n" }

// withAnswer records the restart request "n" in a turn, and the coordinator's permission for it.
func withAnswer(turn *tracking.Turn) {
	turn.Asked = "n"
	turn.Answer = "n"
}

// ofEarlierProcess makes a turn one that a process has claimed which no longer runs.
func ofEarlierProcess(turn *tracking.Turn) { turn.OldBoot = "b0" }

// withoutChecks makes a report that of a member which has not run its checks yet.
func withoutChecks(report *runstate.Report) { report.Checked = nil }

// An outcome is the part of a step that these tests compare.
type outcome struct {
	Do      action
	Status  tracking.Status
	Turns   string // "m2:granted"
	Waiting string // gate, reason and member: "A MemberUnhealthy m2"
	Reason  string
}

// outcomeOf returns the outcome of Next(v).
func outcomeOf(v View) outcome {
	step := Next(v)
	if step.Do != ActSwap {
		return outcome{Do: step.Do}
	}

	var turns []string
	for _, turn := range step.Run.Turns {
		text := turn.Member + ":" + string(turn.State)
		if turn.To != "" {
			text += " to " + turn.To
		}
		turns = append(turns, text)
	}

	got := outcome{Do: ActSwap, Status: step.Run.Status, Turns: strings.Join(turns, " "), Reason: step.Run.Reason}
	if w := step.Run.Waiting; w != nil {
		got.Waiting = w.Gate + " " + w.Reason + " " + w.Member
	}
	return got
}

// writesTurns is the outcome of a write that leaves the run working, with these turns and no wait.
func writesTurns(turns string) outcome {
	return outcome{Do: ActSwap, Status: tracking.Working, Turns: turns}
}

// writesWait is like writesTurns, for a write that records a wait.
func writesWait(turns, wait string) outcome {
	return outcome{Do: ActSwap, Status: tracking.Working, Turns: turns, Waiting: wait}
}

// failsRunFor is the outcome of a write that fails the run.
func failsRunFor(reason string) outcome {
	return outcome{Do: ActSwap, Status: tracking.Failed, Reason: reason}
}

// The next step of the leader m1, after each edit of the view that three returns.
func TestDecide(t *testing.T) {
	toM2 := func(turn *tracking.Turn) { turn.To = "m2" }
	restartedAsB9 := func(turn *tracking.Turn) { turn.NewBoot = "b9" }

	for name, c := range map[string]struct {
		edit func(*View)
		want outcome
	}{
		// Outside a run, and at its beginning.
		"nothing staged": {
			edit: func(v *View) { v.Run = runstate.Run{} },
			want: outcome{Do: ActNothing},
		},
		"nothing staged, things left behind": {
			edit: func(v *View) {
				v.Run = runstate.Run{}
				v.Local.NeedsCleanup = true
			},
			want: outcome{Do: ActCleanUp},
		},
		"the plan is frozen first": {
			edit: func(v *View) { v.Plan = runstate.Plan{} },
			want: outcome{Do: ActWritePlan},
		},
		"a new leader takes over first": {
			edit: func(v *View) {
				v.Run.Boot = "b3"
				v.Run.Leader = "m3"
			},
			want: writesTurns(""),
		},
		"a follower does not coordinate": {
			edit: func(v *View) { v.lead("m3") },
			want: outcome{Do: ActNothing},
		},

		// Checks.
		"no grant before all checks": {
			edit: func(v *View) { v.report("m3", withoutChecks) },
			want: outcome{Do: ActNothing},
		},
		"the wait for checks times out": {
			edit: func(v *View) {
				v.report("m3", withoutChecks)
				v.Local.WaitedFor = map[string]time.Duration{"m3": time.Hour}
			},
			want: failsRunFor("PrerequisiteFailed"),
		},
		"one member is not ready": {
			edit: func(v *View) {
				v.report("m3", func(r *runstate.Report) {
					r.Checked.Text = "no room"
					r.Checked.Reason = "PrerequisiteFailed"
				})
			},
			want: failsRunFor("PrerequisiteFailed"),
		},

		// The order of turns.
		"first grant goes to one that does not lead": {
			edit: func(v *View) {},
			want: writesTurns("m2:granted"),
		},
		"the leader last": {
			edit: func(v *View) {
				v.done("m2")
				v.done("m3")
			},
			want: writesTurns("m1:granted"),
		},
		"the current leader goes last": {
			edit: func(v *View) {
				v.lead("m2")
				v.seenByM2()
				v.Run.Boot = "b2"
				v.done("m3")
			},
			want: writesTurns("m1:granted"),
		},
		"members without a vote come first": {
			edit: func(v *View) {
				v.Members[2].Voter = false
				v.Members[0].Leader = false
				v.Members[1].Leader = true
				v.seenByM2()
				v.Run.Boot = "b2"
			},
			want: writesTurns("m3:granted"),
		},
		"a member on the target is skipped": {
			edit: func(v *View) { v.report("m2", func(r *runstate.Report) { r.Program = "new" }) },
			want: writesTurns("m3:granted"),
		},
		"one in flight": {
			edit: func(v *View) { v.turnOf2(tracking.Claimed, nil) },
			want: outcome{Do: ActNothing},
		},
		"all done": {
			edit: func(v *View) {
				v.done("m1")
				v.done("m2")
				v.done("m3")
			},
			want: outcome{Do: ActSwap, Status: tracking.Finished},
		},

		// The admission gate.
		"admission gate, another is unhealthy": {
			edit: func(v *View) { v.Members[2].Healthy = false },
			want: writesWait("", "A MemberUnhealthy m2"),
		},
		"the wait for a member that is down times out": {
			edit: func(v *View) {
				v.Members[2].Healthy = false
				v.Run.Waiting = &tracking.Waiting{Gate: "A"}
				v.Local.WaitedFor = map[string]time.Duration{"": time.Hour}
			},
			want: failsRunFor("MemberUnhealthy"),
		},
		"an unchecked member is down": {
			edit: func(v *View) {
				v.report("m3", withoutChecks)
				v.Members[2].Healthy = false
			},
			want: writesWait("", "A MemberUnhealthy m3"),
		},
		"two voters": {
			edit: func(v *View) {
				v.Members = v.Members[:2]
				v.Plan.Members = v.Plan.Members[:2]
			},
			want: writesWait("", "A QuorumAtRisk m2"),
		},
		"two voters, allowed": {
			edit: func(v *View) {
				v.Members = v.Members[:2]
				v.Plan.Members = v.Plan.Members[:2]
				v.Plan.Rules.AllowOutage = true
			},
			want: writesTurns("m2:granted"),
		},
		"one is excluded": {
			edit: func(v *View) {
				v.Plan.Forgotten = []string{"m3"}
				v.Plan.Rules.AllowOutage = true
				v.Members[2].Healthy = false
				v.report("m3", withoutChecks)
			},
			want: writesTurns("m2:granted"),
		},

		// The pre-restart gate.
		"pre-restart gate, granted": {
			edit: func(v *View) { v.turnOf2(tracking.Prepared, withRequest) },
			want: writesTurns("m2:restarting"),
		},
		"pre-restart gate, the quorum is gone": {
			edit: func(v *View) {
				v.turnOf2(tracking.Prepared, withRequest)
				v.Members[2].Healthy = false
			},
			want: writesWait("m2:prepared", "B QuorumAtRisk m2"),
		},
		"a recent request counts as reachable": {
			edit: func(v *View) {
				v.turnOf2(tracking.Prepared, withRequest)
				v.Members[1].Healthy = false
			},
			want: writesTurns("m2:restarting"),
		},
		"an old request does not count as reachable": {
			edit: func(v *View) {
				v.turnOf2(tracking.Prepared, withRequest)
				v.Members[1].Healthy = false
				v.Local.RequestedFor = map[string]time.Duration{"m2": 30 * time.Second}
			},
			want: writesWait("m2:prepared", " NotBackYet m2"),
		},

		// The leader's turn.
		"pre-restart gate, it leads": {
			edit: func(v *View) {
				v.turnOf1(tracking.Prepared, withRequest)
			},
			want: writesTurns("m1:prepared to m2"),
		},
		"elected after draining": {
			edit: func(v *View) {
				v.turnOf1(tracking.Prepared, withRequest)
				v.hasRequested()
			},
			want: outcome{Do: ActUndrain},
		},
		"pre-restart gate, it leads, and another asks": {
			edit: func(v *View) {
				v.turnOf2(tracking.Prepared, withRequest)
				v.lead("m2")
			},
			want: outcome{Do: ActNothing},
		},
		"its successor is asked to lead": {
			edit: func(v *View) {
				v.turnOf1(tracking.Prepared, toM2)
			},
			want: outcome{Do: ActTransferLeadership},
		},
		"one that is done is the better successor": {
			edit: func(v *View) {
				v.done("m3")
				v.turnOf1(tracking.Prepared, nil)
			},
			want: writesTurns("m1:prepared to m3"),
		},
		"no successor": {
			edit: func(v *View) {
				v.turnOf1(tracking.Prepared, nil)
				v.Members[1].Healthy = false
				v.Members[2].Healthy = false
			},
			want: writesWait("m1:prepared", " HandOverRefused m1"),
		},
		"transferred, no takeover yet": {
			edit: func(v *View) {
				v.turnOf1(tracking.Prepared, toM2)
				v.lead("m2")
			},
			want: outcome{Do: ActNothing},
		},
		"transferred and taken over": {
			edit: func(v *View) {
				v.turnOf1(tracking.Prepared, toM2)
				v.lead("m2")
				v.Run.Boot = "b2"
				v.Run.Leader = "m2"
			},
			want: outcome{Do: ActRequestRestart},
		},
		"leadership cannot be transferred: it asks last, while it leads": {
			edit: func(v *View) {
				v.done("m2")
				v.done("m3")
				v.turnOf1(tracking.Prepared, nil)
				v.Local.TransferUnsupported = true
			},
			want: outcome{Do: ActRequestRestart},
		},
		"leadership cannot be transferred: pre-restart gate": {
			edit: func(v *View) {
				v.done("m2")
				v.done("m3")
				v.turnOf1(tracking.Prepared, withRequest)
				v.Local.TransferUnsupported = true
				v.hasRequested()
			},
			want: writesTurns("m1:restarting"),
		},
		"leadership cannot be transferred, and others are not done": {
			edit: func(v *View) {
				v.turnOf1(tracking.Prepared, nil)
				v.Local.TransferUnsupported = true
			},
			want: writesTurns(""),
		},
		"permission given, and then it leads": {
			edit: func(v *View) {
				v.turnOf1(tracking.Restarting, withAnswer)
				v.hasRequested()
			},
			want: writesTurns("m1:prepared"),
		},
		"the only voter asks while it leads": {
			edit: func(v *View) {
				v.done("m2")
				v.done("m3")
				v.Members[1].Voter = false
				v.Members[2].Voter = false
				v.turnOf1(tracking.Prepared, nil)
			},
			want: outcome{Do: ActRequestRestart},
		},

		// The health gate.
		"health gate, no evidence": {
			edit: func(v *View) { v.turnOf2(tracking.Rejoining, restartedAsB9) },
			want: outcome{Do: ActNothing},
		},
		"health gate, evidence of another boot": {
			edit: func(v *View) {
				v.turnOf2(tracking.Rejoining, restartedAsB9)
				v.report("m2", func(r *runstate.Report) {
					r.Rejoin = &runstate.Rejoin{Run: "R", Attempt: 1, Boot: "b8", Program: "new"}
				})
			},
			want: outcome{Do: ActNothing},
		},
		"health gate, the same process": {
			edit: func(v *View) {
				v.turnOf2(tracking.Rejoining, func(t *tracking.Turn) { t.NewBoot = "b2" })
				v.report("m2", func(r *runstate.Report) {
					r.Rejoin = &runstate.Rejoin{Run: "R", Attempt: 1, Boot: "b2", Program: "new"}
				})
			},
			want: failsRunFor("WrongDigest"),
		},
		"health gate, wrong binary": {
			edit: func(v *View) {
				v.turnOf2(tracking.Rejoining, restartedAsB9)
				v.report("m2", func(r *runstate.Report) {
					r.Rejoin = &runstate.Rejoin{Run: "R", Attempt: 1, Boot: "b9", Program: "other"}
				})
			},
			want: failsRunFor("WrongDigest"),
		},
		"health gate, not ready": {
			edit: func(v *View) {
				v.turnOf2(tracking.Rejoining, restartedAsB9)
				v.report("m2", func(r *runstate.Report) {
					r.Rejoin = &runstate.Rejoin{
						Run:     "R",
						Attempt: 1,
						Boot:    "b9",
						Program: "new",
						Reason:  "ReadyHookNotReady",
						Trouble: "is not ready",
					}
				})
			},
			want: writesWait("m2:rejoining", "C ReadyHookNotReady m2"),
		},
		"health gate, soaking": {
			edit: func(v *View) {
				v.turnOf2(tracking.Rejoining, restartedAsB9)
				v.report("m2", func(r *runstate.Report) {
					r.Rejoin = &runstate.Rejoin{Run: "R", Attempt: 1, Boot: "b9", Program: "new"}
				})
			},
			want: writesWait("m2:rejoining", "C Soaking m2"),
		},
		"health gate, stayed healthy": {
			edit: func(v *View) {
				v.turnOf2(tracking.Rejoining, restartedAsB9)
				v.report("m2", func(r *runstate.Report) {
					r.Rejoin = &runstate.Rejoin{Run: "R", Attempt: 1, Boot: "b9", Program: "new"}
				})
				v.Local.HealthyFor = map[string]time.Duration{"m2": 10 * time.Second}
			},
			want: writesTurns("m2:accepted"),
		},
		"accepted, no result yet": {
			edit: func(v *View) { v.turnOf2(tracking.Accepted, nil) },
			want: outcome{Do: ActNothing},
		},
		"accepted, result reported": {
			edit: func(v *View) {
				v.turnOf2(tracking.Accepted, nil)
				v.done("m2")
			},
			want: writesTurns(""),
		},

		// Members that join, leave or become unreachable.
		"one joined": {
			edit: func(v *View) { v.Members = append(v.Members, cluster.Member{ID: "m4", Voter: true, Healthy: true}) },
			want: writesTurns(""),
		},
		"a new member must run its checks": {
			edit: func(v *View) {
				v.Members = append(v.Members, cluster.Member{ID: "m4", Voter: true, Healthy: true})
				v.Run.Joined = []string{"m4"}
			},
			want: outcome{Do: ActNothing},
		},
		"one left": {
			edit: func(v *View) { v.Members = v.Members[:2] },
			want: writesTurns(""),
		},
		"one left in its turn": {
			edit: func(v *View) {
				v.turnOf2(tracking.Claimed, nil)
				v.Members = slices.Delete(v.Members, 1, 2)
			},
			want: failsRunFor("RemovedByTheCluster"),
		},
		"one left with a grant": {
			edit: func(v *View) {
				v.turnOf2(tracking.Granted, nil)
				v.Members = slices.Delete(v.Members, 1, 2)
			},
			want: writesTurns(""),
		},
		"one died with a grant": {
			edit: func(v *View) {
				v.turnOf2(tracking.Granted, nil)
				v.Members[1].Healthy = false
				v.Local.InStateFor = map[string]time.Duration{"m2": unreachableAfter + 1}
			},
			want: writesTurns(""),
		},
		"one with a grant is briefly unreachable": {
			edit: func(v *View) {
				v.turnOf2(tracking.Granted, nil)
				v.Members[1].Healthy = false
				v.Local.InStateFor = map[string]time.Duration{"m2": unreachableAfter}
			},
			want: outcome{Do: ActNothing},
		},

		// Timeouts and failed turns.
		"its time is up": {
			edit: func(v *View) {
				v.turnOf2(tracking.Claimed, nil)
				v.Local.Spent = map[string]time.Duration{"m2": time.Hour}
			},
			want: failsRunFor("MemberTimeout"),
		},
		"timed out on the old binary: waits for its reason": {
			edit: func(v *View) {
				v.turnOf2(tracking.Restarting, nil)
				v.Local.Spent = map[string]time.Duration{"m2": time.Hour}
				v.Local.WrongBinaryFor = map[string]time.Duration{"m2": time.Second}
			},
			want: outcome{Do: ActNothing},
		},
		"timed out on the old binary, no reason reported": {
			edit: func(v *View) {
				v.turnOf2(tracking.Restarting, nil)
				v.Now = v.Now.Add(time.Minute)
				v.Local.Spent = map[string]time.Duration{"m2": time.Hour}
				v.Local.WrongBinaryFor = map[string]time.Duration{"m2": reasonGrace}
			},
			want: failsRunFor("MemberTimeout"),
		},
		"time left is written down": {
			edit: func(v *View) {
				v.turnOf2(tracking.Claimed, nil)
				v.Local.Spent = map[string]time.Duration{"m2": time.Minute}
			},
			want: writesTurns("m2:claimed"),
		},
		"a failed turn ends the run": {
			edit: func(v *View) {
				v.turnOf2(tracking.TurnFailed, func(t *tracking.Turn) { t.Reason = "NoSpace" })
			},
			want: failsRunFor("NoSpace"),
		},
		"a failed turn of a restarted member that is not seen yet": {
			edit: func(v *View) {
				v.turnOf2(tracking.TurnFailed, func(t *tracking.Turn) { t.Reason = "PutBack" })
				v.Members[1].Healthy = false
				v.Local.WrongBinaryFor = map[string]time.Duration{"m2": time.Second}
			},
			want: outcome{Do: ActNothing},
		},

		// Pause and cancellation.
		"paused": {
			edit: func(v *View) { v.Run.Wish = tracking.Pause },
			want: outcome{Do: ActNothing},
		},
		"cancel revokes a grant": {
			edit: func(v *View) {
				v.turnOf2(tracking.Granted, nil)
				v.Run.Wish = tracking.Cancel
			},
			want: writesTurns(""),
		},
		"pre-restart gate, cancelled": {
			edit: func(v *View) {
				v.turnOf2(tracking.Prepared, withRequest)
				v.Run.Wish = tracking.Cancel
			},
			want: outcome{Do: ActNothing},
		},
		"cancel lets a restart complete": {
			edit: func(v *View) {
				v.turnOf2(tracking.Restarting, withAnswer)
				v.Run.Wish = tracking.Cancel
			},
			want: outcome{Do: ActNothing},
		},
		"cancelled, no active turn": {
			edit: func(v *View) { v.Run.Wish = tracking.Cancel },
			want: failsRunFor("Cancelled"),
		},
		"cancelled and ended": {
			edit: func(v *View) {
				v.Run.Wish = tracking.Cancel
				v.Run.Status = tracking.Failed
			},
			want: outcome{Do: ActSwap},
		},
	} {
		t.Run(name, func(t *testing.T) {
			v := three()
			c.edit(&v)

			if diff := cmp.Diff(c.want, outcomeOf(v)); diff != "" {
				t.Errorf("step (-want +got):\n%s", diff)
			}
		})
	}
}

// A member that has rolled back runs the version from before its turn, whichever others it keeps.
func TestVersionAfterLocalRollback(t *testing.T) {
	v := three()
	v.turnOf2(tracking.TurnFailed, func(t *tracking.Turn) {
		t.Reason = "PutBack"
		t.From = "1"
	})
	v.report("m2", func(r *runstate.Report) {
		r.Program = "new"
		r.Version = "2"
		r.Previous = "0"
	})

	const want = "m1 1, m2 1, m3 1"
	if got := v.describeVersions(); got != want {
		t.Errorf("versions = %q, want %q", got, want)
	}
}
