package decide

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

// three returns the view of m1, the leader of three voters. A run has started, and all members have passed their
// checks.
func three() View {
	v := View{
		Now: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Self: "m1", Boot: "b1",
		Run: tracking.Run{
			ID: "R", Status: tracking.Working, Leader: "m1", Boot: "b1", Started: time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC),
			Archive: tracking.Archive{Product: "kvd", Version: "2", Sums: "sums"},
		},
		Plan: tracking.Plan{Run: "R", Members: []string{"m1", "m2", "m3"}, Rules: tracking.Rules{
			MaxUnavailable: 1, MemberTimeout: time.Hour, RestartLease: 30 * time.Second, MinHealthy: 10 * time.Second,
		}},
		Reports: map[string]tracking.Report{},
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
		v.Members = append(v.Members, cluster.Member{ID: cluster.MemberID(id), Addr: "http://" + id, Voter: true, Leader: id == "m1", Healthy: true})
		v.Reports[id] = tracking.Report{
			Member: id, Addr: "http://" + id, Boot: strings.Replace(id, "m", "b", 1), Version: "1", Program: "old", Holds: "sums", HoldsFor: "R",
			Checked: &tracking.Checked{Run: "R", Target: "new"},
		}
	}
	return v
}

func (v *View) report(id string, edit func(*tracking.Report)) {
	r := v.Reports[id]
	edit(&r)
	v.Reports[id] = r
}

func (v *View) done(id string) {
	v.report(id, func(r *tracking.Report) {
		r.Last = &tracking.LastWord{Run: "R", Attempt: 1, State: tracking.Done}
		r.Program = "new"
	})
}

func (v *View) lead(id string) {
	for i := range v.Members {
		v.Members[i].Leader = string(v.Members[i].ID) == id
	}
}

func (v *View) turnOf2(state tracking.State, edit func(*tracking.Turn)) {
	t := tracking.Turn{Member: "m2", Attempt: 1, State: state, Budget: time.Hour, Digest: "new", OldBoot: "b2"}
	if edit != nil {
		edit(&t)
	}
	v.Run.Turns = []tracking.Turn{t}
}

// An outcome is the part of a step that these tests compare.
type outcome struct {
	Do      action
	Status  tracking.Status
	Turns   string // "m2:granted"
	Waiting string // "A MemberUnhealthy m2"
	Reason  string
}

func outcomeOf(v View) outcome {
	s := Next(v)
	o := outcome{Do: s.Do}
	if s.Do != ActSwap {
		return o
	}
	o.Status = s.Run.Status
	o.Reason = s.Run.Reason
	for _, t := range s.Run.Turns {
		o.Turns += " " + t.Member + ":" + string(t.State)
		if t.To != "" {
			o.Turns += " to " + t.To
		}
	}
	o.Turns = strings.TrimSpace(o.Turns)
	if w := s.Run.Waiting; w != nil {
		o.Waiting = w.Gate + " " + w.Reason + " " + w.Member
	}
	return o
}

func TestDecide(t *testing.T) {
	working := func(turns string) outcome { return outcome{Do: ActSwap, Status: tracking.Working, Turns: turns} }
	waits := func(turns, what string) outcome {
		return outcome{Do: ActSwap, Status: tracking.Working, Turns: turns, Waiting: what}
	}
	failed := func(reason string) outcome { return outcome{Do: ActSwap, Status: tracking.Failed, Reason: reason} }
	for name, c := range map[string]struct {
		edit func(*View)
		want outcome
	}{
		"nothing staged":                             {func(v *View) { v.Run = tracking.Run{} }, outcome{}},
		"nothing staged, things left behind":         {func(v *View) { v.Run, v.Local.NeedsCleanup = tracking.Run{}, true }, outcome{Do: ActCleanUp}},
		"first grant goes to one that does not lead": {func(v *View) {}, working("m2:granted")},
		"the leader last":                            {func(v *View) { v.done("m2"); v.done("m3") }, working("m1:granted")},
		"the current leader goes last": {func(v *View) {
			v.lead("m2")
			v.Self, v.Boot, v.Run.Boot = "m2", "b2", "b2"
			v.Local.Addr = "http://m2"
			v.done("m3")
		}, working("m1:granted")},
		"no grant before all checks": {func(v *View) { v.report("m3", func(r *tracking.Report) { r.Checked = nil }) }, outcome{}},
		"the wait for checks times out": {func(v *View) {
			v.report("m3", func(r *tracking.Report) { r.Checked = nil })
			v.Local.WaitedFor = map[string]time.Duration{"m3": time.Hour}
		}, failed("PrerequisiteFailed")},
		"the wait for a member that is down times out": {func(v *View) {
			v.Members[2].Healthy = false
			v.Run.Waiting = &tracking.Waiting{Gate: "A"}
			v.Local.WaitedFor = map[string]time.Duration{"": time.Hour}
		}, failed("MemberUnhealthy")},
		"one member is not ready": {func(v *View) {
			v.report("m3", func(r *tracking.Report) { r.Checked.Text, r.Checked.Reason = "no room", "PrerequisiteFailed" })
		}, failed("PrerequisiteFailed")},
		"admission gate, another is unhealthy": {func(v *View) { v.Members[2].Healthy = false }, waits("", "A MemberUnhealthy m2")},
		"a recent request counts as reachable": {func(v *View) {
			v.turnOf2(tracking.Prepared, func(t *tracking.Turn) { t.Asked = "n" })
			v.Members[1].Healthy = false
		}, working("m2:restarting")},
		"an old request does not count as reachable": {func(v *View) {
			v.turnOf2(tracking.Prepared, func(t *tracking.Turn) { t.Asked = "n" })
			v.Members[1].Healthy = false
			v.Local.RequestedFor = map[string]time.Duration{"m2": 30 * time.Second}
		}, waits("m2:prepared", " NotBackYet m2")},
		"a member on the target is skipped": {func(v *View) { v.report("m2", func(r *tracking.Report) { r.Program = "new" }) }, working("m3:granted")},
		"one in flight":                     {func(v *View) { v.turnOf2(tracking.Claimed, nil) }, outcome{}},
		"all done": {func(v *View) { v.done("m1"); v.done("m2"); v.done("m3") },
			outcome{Do: ActSwap, Status: tracking.Finished}},
		"a new leader takes over first": {func(v *View) { v.Run.Boot, v.Run.Leader = "b3", "m3" }, working("")},
		"pre-restart gate, granted": {func(v *View) { v.turnOf2(tracking.Prepared, func(t *tracking.Turn) { t.Asked = "n" }) },
			working("m2:restarting")},
		"pre-restart gate, the quorum is gone": {func(v *View) {
			v.turnOf2(tracking.Prepared, func(t *tracking.Turn) { t.Asked = "n" })
			v.Members[2].Healthy = false
		}, waits("m2:prepared", "B QuorumAtRisk m2")},
		"pre-restart gate, it leads": {func(v *View) {
			v.Run.Turns = []tracking.Turn{{Member: "m1", Attempt: 1, State: tracking.Prepared, Budget: time.Hour, Digest: "new", OldBoot: "b1", Asked: "n"}}
		}, working("m1:prepared to m2")},
		"elected after draining": {func(v *View) {
			v.Run.Turns = []tracking.Turn{{Member: "m1", Attempt: 1, State: tracking.Prepared, Budget: time.Hour, Digest: "new", OldBoot: "b1", Asked: "n"}}
			v.Local.Drained = true
			v.Local.Nonce = "n"
		}, outcome{Do: ActUndrain}},
		"pre-restart gate, it leads, and another asks": {func(v *View) {
			v.turnOf2(tracking.Prepared, func(t *tracking.Turn) { t.Asked = "n" })
			v.lead("m2")
			v.Self, v.Boot, v.Run.Boot, v.Local.Addr = "m1", "b1", "b1", "http://m1"
		}, outcome{}},
		"its successor is asked to lead": {func(v *View) {
			v.Run.Turns = []tracking.Turn{{Member: "m1", Attempt: 1, State: tracking.Prepared, Budget: time.Hour, Digest: "new", OldBoot: "b1", To: "m2"}}
		}, outcome{Do: ActTransferLeadership}},
		"one that is done is the better successor": {func(v *View) {
			v.done("m3")
			v.Run.Turns = []tracking.Turn{{Member: "m1", Attempt: 1, State: tracking.Prepared, Budget: time.Hour, Digest: "new", OldBoot: "b1"}}
		}, working("m1:prepared to m3")},
		"no successor": {func(v *View) {
			v.Run.Turns = []tracking.Turn{{Member: "m1", Attempt: 1, State: tracking.Prepared, Budget: time.Hour, Digest: "new", OldBoot: "b1"}}
			v.Members[1].Healthy = false
			v.Members[2].Healthy = false
		}, waits("m1:prepared", " HandOverRefused m1")},
		"transferred, no takeover yet": {func(v *View) {
			v.Run.Turns = []tracking.Turn{{Member: "m1", Attempt: 1, State: tracking.Prepared, Budget: time.Hour, Digest: "new", OldBoot: "b1", To: "m2"}}
			v.lead("m2")
		}, outcome{}},
		"transferred and taken over": {func(v *View) {
			v.Run.Turns = []tracking.Turn{{Member: "m1", Attempt: 1, State: tracking.Prepared, Budget: time.Hour, Digest: "new", OldBoot: "b1", To: "m2"}}
			v.lead("m2")
			v.Run.Boot = "b2"
			v.Run.Leader = "m2"
		}, outcome{Do: ActRequestRestart}},
		"leadership cannot be transferred: it asks last, while it leads": {func(v *View) {
			v.done("m2")
			v.done("m3")
			v.Run.Turns = []tracking.Turn{{Member: "m1", Attempt: 1, State: tracking.Prepared, Budget: time.Hour, Digest: "new", OldBoot: "b1"}}
			v.Local.TransferUnsupported = true
		}, outcome{Do: ActRequestRestart}},
		"leadership cannot be transferred: pre-restart gate": {func(v *View) {
			v.done("m2")
			v.done("m3")
			v.Run.Turns = []tracking.Turn{{Member: "m1", Attempt: 1, State: tracking.Prepared, Budget: time.Hour, Digest: "new", OldBoot: "b1", Asked: "n"}}
			v.Local.TransferUnsupported = true
			v.Local.Drained = true
			v.Local.Nonce = "n"
		}, working("m1:restarting")},
		"leadership cannot be transferred, and others are not done": {func(v *View) {
			v.Run.Turns = []tracking.Turn{{Member: "m1", Attempt: 1, State: tracking.Prepared, Budget: time.Hour, Digest: "new", OldBoot: "b1"}}
			v.Local.TransferUnsupported = true
		}, working("")},
		"permission given, and then it leads": {func(v *View) {
			v.Run.Turns = []tracking.Turn{{Member: "m1", Attempt: 1, State: tracking.Restarting, Budget: time.Hour, Digest: "new", OldBoot: "b1", Asked: "n", Answer: "n"}}
			v.Local.Drained = true
			v.Local.Nonce = "n"
		}, working("m1:prepared")},
		"members without a vote come first": {func(v *View) {
			v.Members[2].Voter = false
			v.Members[0].Leader = false
			v.Members[1].Leader = true
			v.Self, v.Boot, v.Run.Boot, v.Local.Addr = "m2", "b2", "b2", "http://m2"
		}, working("m3:granted")},
		"paused":     {func(v *View) { v.Run.Wish = tracking.Pause }, outcome{}},
		"one joined": {func(v *View) { v.Members = append(v.Members, cluster.Member{ID: "m4", Voter: true, Healthy: true}) }, working("")},
		"a new member must run its checks": {func(v *View) {
			v.Members = append(v.Members, cluster.Member{ID: "m4", Voter: true, Healthy: true})
			v.Run.Joined = []string{"m4"}
		}, outcome{}},
		"one left":              {func(v *View) { v.Members = v.Members[:2] }, working("")},
		"one left in its turn":  {func(v *View) { v.turnOf2(tracking.Claimed, nil); v.Members = slices.Delete(v.Members, 1, 2) }, failed("RemovedByTheCluster")},
		"one left with a grant": {func(v *View) { v.turnOf2(tracking.Granted, nil); v.Members = slices.Delete(v.Members, 1, 2) }, working("")},
		"one died with a grant": {func(v *View) {
			v.turnOf2(tracking.Granted, nil)
			v.Members[1].Healthy, v.Local.InStateFor = false, map[string]time.Duration{"m2": unreachableAfter + 1}
		}, working("")},
		"one with a grant is briefly unreachable": {func(v *View) {
			v.turnOf2(tracking.Granted, nil)
			v.Members[1].Healthy, v.Local.InStateFor = false, map[string]time.Duration{"m2": unreachableAfter}
		}, outcome{}},
		"the only voter asks while it leads": {func(v *View) {
			v.done("m2")
			v.done("m3")
			v.Members[1].Voter = false
			v.Members[2].Voter = false
			v.Run.Turns = []tracking.Turn{{Member: "m1", Attempt: 1, State: tracking.Prepared, Budget: time.Hour, Digest: "new", OldBoot: "b1"}}
		}, outcome{Do: ActRequestRestart}},
		"one is excluded": {func(v *View) {
			v.Plan.Forgotten = []string{"m3"}
			v.Plan.Rules.AllowOutage = true
			v.Members[2].Healthy = false
			v.report("m3", func(r *tracking.Report) { r.Checked = nil })
		}, working("m2:granted")},
		"an unchecked member is down": {func(v *View) {
			v.report("m3", func(r *tracking.Report) { r.Checked = nil })
			v.Members[2].Healthy = false
		}, waits("", "A MemberUnhealthy m3")},
		"two voters, allowed": {func(v *View) {
			v.Members = v.Members[:2]
			v.Plan.Members = v.Plan.Members[:2]
			v.Plan.Rules.AllowOutage = true
		}, working("m2:granted")},
		"two voters":               {func(v *View) { v.Members = v.Members[:2]; v.Plan.Members = v.Plan.Members[:2] }, waits("", "A QuorumAtRisk m2")},
		"the plan is frozen first": {func(v *View) { v.Plan = tracking.Plan{} }, outcome{Do: ActWritePlan}},
		"pre-restart gate, cancelled": {func(v *View) {
			v.turnOf2(tracking.Prepared, func(t *tracking.Turn) { t.Asked = "n" })
			v.Run.Wish = tracking.Cancel
		}, outcome{}},
		"health gate, no evidence": {func(v *View) { v.turnOf2(tracking.Rejoining, func(t *tracking.Turn) { t.NewBoot = "b9" }) }, outcome{}},
		"health gate, evidence of another boot": {func(v *View) {
			v.turnOf2(tracking.Rejoining, func(t *tracking.Turn) { t.NewBoot = "b9" })
			v.report("m2", func(r *tracking.Report) {
				r.Rejoin = &tracking.Rejoin{Run: "R", Attempt: 1, Boot: "b8", Program: "new"}
			})
		}, outcome{}},
		"health gate, the same process": {func(v *View) {
			v.turnOf2(tracking.Rejoining, func(t *tracking.Turn) { t.NewBoot = "b2" })
			v.report("m2", func(r *tracking.Report) {
				r.Rejoin = &tracking.Rejoin{Run: "R", Attempt: 1, Boot: "b2", Program: "new"}
			})
		}, failed("WrongDigest")},
		"health gate, wrong binary": {func(v *View) {
			v.turnOf2(tracking.Rejoining, func(t *tracking.Turn) { t.NewBoot = "b9" })
			v.report("m2", func(r *tracking.Report) {
				r.Rejoin = &tracking.Rejoin{Run: "R", Attempt: 1, Boot: "b9", Program: "other"}
			})
		}, failed("WrongDigest")},
		"health gate, not ready": {func(v *View) {
			v.turnOf2(tracking.Rejoining, func(t *tracking.Turn) { t.NewBoot = "b9" })
			v.report("m2", func(r *tracking.Report) {
				r.Rejoin = &tracking.Rejoin{Run: "R", Attempt: 1, Boot: "b9", Program: "new", Reason: "ReadyHookNotReady", Trouble: "is not ready"}
			})
		}, waits("m2:rejoining", "C ReadyHookNotReady m2")},
		"health gate, soaking": {func(v *View) {
			v.turnOf2(tracking.Rejoining, func(t *tracking.Turn) { t.NewBoot = "b9" })
			v.report("m2", func(r *tracking.Report) {
				r.Rejoin = &tracking.Rejoin{Run: "R", Attempt: 1, Boot: "b9", Program: "new"}
			})
		}, waits("m2:rejoining", "C Soaking m2")},
		"health gate, stayed healthy": {func(v *View) {
			v.turnOf2(tracking.Rejoining, func(t *tracking.Turn) { t.NewBoot = "b9" })
			v.report("m2", func(r *tracking.Report) {
				r.Rejoin = &tracking.Rejoin{Run: "R", Attempt: 1, Boot: "b9", Program: "new"}
			})
			v.Local.HealthyFor = map[string]time.Duration{"m2": 10 * time.Second}
		}, working("m2:accepted")},
		"accepted, no result yet": {func(v *View) { v.turnOf2(tracking.Accepted, nil) }, outcome{}},
		"accepted, result reported": {func(v *View) { v.turnOf2(tracking.Accepted, nil); v.done("m2") },
			working("")},
		"its time is up": {func(v *View) {
			v.turnOf2(tracking.Claimed, nil)
			v.Local.Spent = map[string]time.Duration{"m2": time.Hour}
		}, failed("MemberTimeout")},
		"timed out on the old binary: waits for its reason": {func(v *View) {
			v.turnOf2(tracking.Restarting, nil)
			v.Local.Spent = map[string]time.Duration{"m2": time.Hour}
			v.Local.WrongBinaryFor = map[string]time.Duration{"m2": time.Second}
		}, outcome{}},
		"timed out on the old binary, no reason reported": {func(v *View) {
			v.turnOf2(tracking.Restarting, nil)
			v.Now = v.Now.Add(time.Minute)
			v.Local.Spent = map[string]time.Duration{"m2": time.Hour}
			v.Local.WrongBinaryFor = map[string]time.Duration{"m2": reasonGrace}
		}, failed("MemberTimeout")},
		"time left is written down": {func(v *View) {
			v.turnOf2(tracking.Claimed, nil)
			v.Local.Spent = map[string]time.Duration{"m2": time.Minute}
		}, working("m2:claimed")},
		"a failed turn ends the run": {func(v *View) {
			v.turnOf2(tracking.TurnFailed, func(t *tracking.Turn) { t.Reason = "NoSpace" })
		}, failed("NoSpace")},
		"a failed turn of a restarted member that is not seen yet": {func(v *View) {
			v.turnOf2(tracking.TurnFailed, func(t *tracking.Turn) { t.Reason = "PutBack" })
			v.Members[1].Healthy, v.Local.WrongBinaryFor = false, map[string]time.Duration{"m2": time.Second}
		}, outcome{}},
		"cancel revokes a grant": {func(v *View) { v.turnOf2(tracking.Granted, nil); v.Run.Wish = tracking.Cancel }, working("")},
		"cancel lets a restart complete": {func(v *View) {
			v.turnOf2(tracking.Restarting, func(t *tracking.Turn) { t.Asked, t.Answer = "n", "n" })
			v.Run.Wish = tracking.Cancel
		}, outcome{}},
		"cancelled, no active turn": {func(v *View) { v.Run.Wish = tracking.Cancel }, failed("Cancelled")},
		"cancelled and ended": {func(v *View) { v.Run.Wish, v.Run.Status = tracking.Cancel, tracking.Failed },
			outcome{Do: ActSwap}},
		"a follower does not coordinate": {func(v *View) { v.lead("m3") }, outcome{}},
	} {
		t.Run(name, func(t *testing.T) {
			v := three()
			c.edit(&v)
			if diff := cmp.Diff(c.want, outcomeOf(v)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// A member that has rolled back runs the version from before its turn, whichever others it keeps.
func TestVersionAfterLocalRollback(t *testing.T) {
	v := three()
	v.turnOf2(tracking.TurnFailed, func(t *tracking.Turn) { t.Reason, t.From = "PutBack", "1" })
	v.report("m2", func(r *tracking.Report) { r.Program, r.Version, r.Previous = "new", "2", "0" })
	if got := v.describeVersions(); got != "m1 1, m2 1, m3 1" {
		t.Error(got)
	}
}
