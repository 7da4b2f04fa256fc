package decide

import (
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// This file models the rest of the last voter's wait: the snapshot trial (package integrity), a leader that yields with
// an alarm (package successor), and the escape from a log entry that crashes the old binary (packages turn and guard).
//
// These happen only in the first run. Checksums agree, and an escaped binary has applied the entry when it first reads
// the record. Liveness may rely on an operator to resume a held run, unless the release cannot lead.

// marks is a member's state in those steps, as a set of flags.
type marks uint16

const (
	// In the memory of the process.
	snapshotBegun marks = 1 << iota
	snapshotTaken
	snapshotRefused
	snapshotSlow
	snapshotFailed
	degradedAsLeader
	yielded

	// On disk.
	snapshotCrashed
	escapeArmed
	crashedInApply // once; the second crash reaches modelStartLimit
	escaped
	hasFatalEntry
	snapshotEverBegun // only for invariant 27

	inMemory = snapshotCrashed - 1
	escaping = escapeArmed | crashedInApply
)

func (k marks) has(any marks) bool { return k&any != 0 }

var modelOutcomes = map[marks]SnapshotOutcome{
	snapshotTaken: SnapshotTaken, snapshotRefused: SnapshotRefused, snapshotSlow: SnapshotSlow,
	snapshotFailed: SnapshotFailed, snapshotCrashed: SnapshotCrashed,
}

func (k marks) outcome() SnapshotOutcome {
	return modelOutcomes[k&(snapshotTaken|snapshotRefused|snapshotSlow|snapshotFailed|snapshotCrashed)]
}

func (k marks) takingSnapshot() bool { return k.has(snapshotBegun) && k.outcome() == "" }

func (m *model) anyMarked(w *world, k marks) bool {
	return slices.ContainsFunc(w.m[:m.n], func(p peer) bool { return p.marks.has(k) })
}

// A trialReport holds the fields of a report that come from marks.
type trialReport struct {
	snapshot, snapshotOf, lostLeadership string
	degraded                             bool
}

func trialReportOf(v *View) trialReport {
	r := v.Reports[v.Self]
	v.ReportTrials(&r)
	return trialReport{
		snapshot:       r.Snapshot,
		snapshotOf:     r.SnapshotOf,
		lostLeadership: r.LostLeadership,
		degraded:       v.Local.Analysis != nil,
	}
}

func (t trialReport) addTo(r *runstate.Report) {
	r.Snapshot = t.snapshot
	r.SnapshotOf = t.snapshotOf
	r.LostLeadership = t.lostLeadership
	if t.degraded {
		r.Analysis = degradedLeader(r.Member)
		r.AnalysisOf = r.Boot
	}
}

func degradedLeader(id string) *tracking.Analysis {
	return &tracking.Analysis{
		Run:     runName(0),
		Member:  id,
		Version: modelDigest[newBinary],
		Verdict: tracking.VerdictDegraded,
		At:      modelNow,
		Leader:  true,
	}
}

// observeWait completes the view v of member i.
func (m *model) observeWait(w *world, i int, c choice, v *View) {
	p := &w.m[i]
	if m.noLeaderTrial {
		v.Run.Overrides = []string{api.CheckLeaderTrial}
	}
	if c&minHealthyOver > 0 {
		v.Local.CoordinatedFor = limits.LeaderReportWait
	}

	v.Local.Snapshots = m.snapshots
	v.Local.MayCrashAgain = p.marks.has(crashedInApply)
	if m.runOf(w) == 0 {
		v.Local.Snapshot = p.marks.outcome()
		v.Local.Escaped = p.marks.has(escaped) && p.trial
	}

	if p.marks.has(degradedAsLeader) {
		v.Local.Analysis = degradedLeader(v.Self)
		v.Local.LeaderTrial = v.Local.Analysis
	}
	if p.marks.has(yielded) {
		v.Local.LostLeadership = runName(0)
	}
}

// reactsToRun emits the effect that reading the run has on member i before it decides, and reports whether there is
// one.
func (m *model) reactsToRun(w world, i int, emit func(event, *world)) bool {
	if !m.snapshots && !m.fatalEntry {
		return false
	}

	p := &w.m[i]
	v := View{Self: memberName(i), Run: m.runs.all[w.run]}
	v.Reports = map[string]runstate.Report{v.Self: m.reports.all[p.report].report(i)}

	turn := v.Run.Turn(v.Self)
	upgrading := m.runOf(&w) == 0 && v.Run.Wish != tracking.Cancel
	inTurn := upgrading && turn != nil && p.phase == atClaimed
	armed := p.marks.has(escapeArmed)
	mayArm := m.fatalEntry && inTurn && turn.State == tracking.Prepared

	e := event{who: i}
	switch {
	case v.SnapshotDue() && !p.marks.has(snapshotBegun|snapshotCrashed):
		e.kind = "begins a snapshot"
		p.marks |= snapshotBegun | snapshotEverBegun
	case armed && !inTurn:
		e.kind = "disarms its escape"
		p.marks &^= escaping
	case !armed && mayArm && v.FollowsRelease():
		e.kind = "arms its escape"
		p.marks |= escapeArmed
	default:
		return false
	}

	emit(e, &w)
	return true
}

// duringWait emits the effects of the snapshot trial, a yielding leader and the fatal entry on member i, which is up.
func (m *model) duringWait(w world, i int, emit func(event, *world)) {
	if !m.snapshots && !m.fatalEntry && m.release != failsFollowers {
		return
	}

	p := w.m[i]
	sets := func(kind string, k marks) {
		next := w
		next.m[i].marks |= k
		emit(event{kind: kind, who: i}, &next)
	}

	// The snapshot trial.
	if p.marks.takingSnapshot() {
		switch m.release {
		case crashesInSnapshot:
			next := w
			m.crashes(&next, i)
			emit(event{kind: "crashes in its snapshot", who: i}, &next)
		case cannotPersist:
			sets("cannot persist its snapshot", snapshotFailed)
		default:
			sets("completes its snapshot", snapshotTaken)
			sets("is refused its snapshot", snapshotRefused)
			sets("stops waiting for its snapshot", snapshotSlow)
		}
	}

	// A leader whose followers fail notices that, and then yields unless an operator has overruled the alarm.
	if m.release == failsFollowers && int(w.leader) == i && m.watched(&w, i) {
		if !p.marks.has(degradedAsLeader) {
			sets("finds that its followers fail", degradedAsLeader)
		} else if !overruled(&m.runs.all[w.run]) {
			next := w
			next.m[i].marks |= yielded
			m.stepsDown(next, i, emit)
		}
	}

	// The fatal entry. Without the escape, the crashes would never end.
	if p.marks.has(escapeArmed) && p.phase == atClaimed {
		if p.marks.has(hasFatalEntry) {
			m.crashInApply(&w, i)
			emit(event{kind: "crashes in Apply", who: i}, &w)
		} else if w.leader >= 0 && w.accepted(int(w.leader)) {
			sets("receives an entry that it cannot apply", hasFatalEntry)
		}
	}
}

// crashInApply ends the process of member i. At the limit, the escape installs the prepared binary.
func (m *model) crashInApply(w *world, i int) {
	m.exitProcess(w, i, isDead)

	p := &w.m[i]
	if !p.marks.has(crashedInApply) {
		p.marks |= crashedInApply
		return
	}

	p.marks = p.marks&^escaping | escaped
	p.file = newBinary
	p.phase = atReplacing
	p.trial = true
	p.was = oldBinary
}

// held reports whether an alarm has paused the run.
func held(r *runstate.Run) bool { return (&View{Run: *r}).PausedForAlarm() }

// judgeWait judges the decision d of member i by invariants 27, 28, 30 and 31.
func (m *model) judgeWait(w *world, i int, d decision) string {
	run := &m.runs.all[w.run]
	pending := &m.pends.all[d.pend]
	own := m.turn(w, i)

	transfersForTrial := pending.do == ActTransferLeadership && own != nil && own.LeaderTrial != 0
	if transfersForTrial {
		evidence := run.Analyzed().Evidence
		finalVerdict := evidence != nil && evidence.Final && evidence.Leader
		if own.Returns >= limits.MaxLeadershipReturns || finalVerdict {
			return "28: leadership is transferred for a trial after it has returned twice"
		}
	}

	for k := range m.n {
		name := memberName(k)
		report := &m.reports.all[m.known(w, i, k)]
		leads := int(w.leader) == k

		chosen := m.choosesForSnapshot(run, pending, name) && report.trials.snapshot == ""
		if chosen && (leads || !m.spare(w, k)) {
			return fmt.Sprintf("27: %s is chosen for the snapshot, and is not a follower that the quorum can spare",
				name)
		}

		if transfersForTrial && report.trials.degraded && !overruled(run) {
			return fmt.Sprintf("30: leadership is transferred for a trial after %s has reported an alarm", name)
		}

		crashed := w.m[k].marks.has(snapshotCrashed) && w.m[k].bin == newBinary && !leads
		grantsAnother := d.grants > 0 && d.grants != k+1
		if crashed && grantsAnother && m.runOf(w) >= firstBack {
			return fmt.Sprintf("31: another member rolls back before %s, which has crashed in its snapshot", name)
		}
	}
	return ""
}

// choosesForSnapshot reports whether pending is a write of run that newly asks member for the snapshot.
func (m *model) choosesForSnapshot(run *runstate.Run, pending *pend, member string) bool {
	if !m.snapshots || pending.do != ActSwap {
		return false
	}

	asks := func(t tracking.Turn) bool { return t.Snapshot == member }
	return !slices.ContainsFunc(run.Turns, asks) && slices.ContainsFunc(m.runs.all[pending.run].Turns, asks)
}

// breaksInWait judges a world by invariants 27, 29 and 30.
func (m *model) breaksInWait(w *world) string {
	r := &m.runs.all[w.run]
	snapshots := uint8(0)
	for i := range m.n {
		snapshots += bit(w.m[i].marks.has(snapshotEverBegun), 0)
	}

	switch {
	case snapshots > 1:
		return "27: a second member takes a snapshot"
	case r.NoRollback != "" && r.GoesBack() && r.Wish != tracking.Cancel:
		return "29: an automatic rollback is queued, although it is barred"
	case r.Analysis.Alarm != "" && m.release == "" && w.budget.crash == m.budget.crash:
		return "30: the alarm is raised, although nothing has failed"
	}
	return ""
}
