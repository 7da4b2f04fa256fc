package simtest

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// The invariants for a release with a defect in one role, in addition to those in doc.go:
//
//	R1  Clients are served again without an operator: within defect.outage if there is no other fault, and otherwise
//	    within recovery of the last fault.
//	R2  No upgrade finishes with a release that has a defect, except as escapes allows. One that fails as the leader
//	    is followed by an automatic rollback, and in the end all members run the previous version.
//	R3  No voter restarts in an upgrade while another one has stopped applying the log.
//	R4  Once other faults have ended, a good release finishes, and so does a rollback.

const (
	recovery   = 3 * time.Minute
	startLimit = 3 // the default of upgrade.Config
)

const heldByEarlierAlarm = "a retry is held by an alarm from before its start"

type roleChecks struct {
	servedAt  time.Time // when a request succeeded last
	swappedAt time.Time // when the run changed last

	crashes     map[*machine]int // crashes that the defect has caused in this run
	hadBaseline bool             // a journal has had the traffic of the old leader in this run
}

// checkServed checks R1.
func (r *roleSim) checkServed(served bool) {
	w, limit := r.w, r.outage
	if r.electAt != "" { // the member's own trial comes first
		limit += w.plan.Rules.MinHealthy
	}
	switch out := time.Since(r.servedAt); {
	case served:
		r.servedAt = time.Now()
	case w.sim.Calm && out > limit, w.calm && min(out, time.Since(w.calmAt)) > recovery:
		w.violate("R1: no request has succeeded for %v: run %s is %q: %s", out, w.run.ID, w.run.Status, describeWaiting(w.run))
	}
}

// swapped checks R2 and R3 when the run changes.
func (r *roleSim) swapped(p *process, now runstate.Run) {
	w, old := r.w, r.w.run
	defer func() { r.swappedAt = time.Now() }()
	if old.ID != now.ID {
		r.crashes, r.hadBaseline = map[*machine]int{}, false
	}
	if now.Kind == tracking.KindRollback {
		return
	}
	for _, m := range w.currentMembers() {
		r.hadBaseline = r.hadBaseline || m.journalHas(`"baseline":`) && m.journalHas(`"old_leader":{"run":"`+now.ID)
	}
	accepts := func(l tracking.Line) bool { return l.Seq > old.Lines && l.Type == "leader.accepted" }
	if slices.ContainsFunc(now.Log, accepts) {
		w.seen[noDefect.outcome]++
	}
	switch {
	case old.Status == now.Status:
	case now.Status == tracking.Finished && !w.sim.Calm && r.escapes():
		w.seen["a defect escapes: "+r.name]++
		r.defect = noDefect
	case now.Status == tracking.Finished && r.defect != noDefect:
		w.violate("R2: run %s finishes, and the release has the defect %q", now.ID, r.name)
	case now.Reason == reasons.LeaderFailed && r.defect == noDefect && r.undisturbed(now):
		w.violate("R4: nothing goes wrong, and run %s has failed: %s", now.ID, now.FinalState)
	case now.Reason == reasons.LeaderFailed && !now.GoesBack():
		w.violate("R2: no rollback follows run %s: %s", now.ID, now.FinalState)
	}
	for _, t := range now.Turns {
		if was := old.Turn(t.Member); t.State != tracking.Restarting || was == nil || was.State == t.State {
			continue
		}
		for _, m := range w.alive() {
			// The coordinator has asked its witnesses since the last swap.
			if m.name != t.Member && m.proc != p && r.hangs(m.proc) && r.hung[m.proc].Before(r.swappedAt) {
				w.violate("R3: %s may restart, and %s has stopped applying the log", t.Member, m.name)
			}
		}
	}
}

// undisturbed reports whether run has met no fault but the defect.
func (r *roleSim) undisturbed(run runstate.Run) bool {
	return r.w.sim.Calm || r.w.calm && run.Started.After(r.w.calmAt)
}

// escapes reports whether faults have kept the defect from being caught before the end of the run.
func (r *roleSim) escapes() bool {
	switch r.defect {
	case crashingFollower: // a member that leads does not crash
		return !slices.ContainsFunc(r.w.currentMembers(), func(m *machine) bool { return r.crashes[m] >= startLimit })
	case failingLeader: // the baseline is lost with the process of the old leader, or with its leadership
		return !r.hadBaseline
	}
	return false
}

// wanted returns the operator's next command, in place of world.nextCommand. It checks R4, and the end of R2.
func (r *roleSim) wanted(run runstate.Run) string {
	w := r.w
	back, undisturbed := run.Kind == tracking.KindRollback, r.undisturbed(run)
	switch {
	case time.Since(w.log.begin) < time.Minute: // the leader's traffic is the baseline
		w.idle = 0
		return ""
	case time.Since(r.servedAt) > time.Second, run.GoesBack():
		return ""
	}
	switch run.Status {
	case tracking.None:
		if w.finished {
			w.wiped, w.deadline = time.Now(), time.Now().Add(10*time.Minute)
			return ""
		}
		return "stage"
	case tracking.Working:
		if wait := run.Waiting; r.defect == hangingFollower && !back && wait != nil && wait.Gate == "A" &&
			wait.Reason == reasons.NoProgress && time.Since(r.swappedAt) > 30*time.Second {
			w.seen[heldByStall]++
			return "rollback now"
		}
		if w.calm && run.Wish == tracking.Pause && !w.networkReliable() {
			return "resume" // a slow machine has hung as the leader between two runs, which raises the alarm
		}

		alarm := run.Analyzed()
		failedBetweenRuns := r.defect != noDefect && !back && alarm.Alarm != "" && !alarm.AlarmAt.After(run.Started)
		if w.calm && run.Wish == tracking.Pause && failedBetweenRuns { // that alarm holds the retry
			w.seen[heldByEarlierAlarm]++
			return "rollback now"
		}
		return ""
	case tracking.Failed:
		switch {
		case undisturbed && (back || r.defect == noDefect):
			w.violate("R4: nothing goes wrong, and run %s has failed: %s", run.ID, run.FinalState)
		case run.Reason == reasons.NoProgress && !w.sim.Calm && r.defect != noDefect:
			return "rollback" // a fault has deposed a leader that hangs, or ended its run first
		case undisturbed && r.asLeader && !w.allRun(versions[0]):
			w.violate("R2: run %s has failed, and needs an operator: %s", run.ID, run.FinalState)
		case !back && !r.asLeader && r.defect != noDefect && !w.allRun(versions[0]):
			return "rollback"
		}
		return "retry"
	case tracking.Finished:
		want := versions[0]
		if !back {
			want = versions[1]
		}
		w.finished = r.defect != noDefect || !back
		if !w.allRun(want) {
			w.violate("R2: run %s has finished, and not all members run %s", run.ID, want)
		}
		if !w.calm { // the faults end first
			return ""
		}
		return "unstage"
	}
	return w.nextCommand(run)
}
