package decide

import (
	"fmt"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file models how packages successor, progress and guard handle a release that fails in one role only.
//
// Such a release passes the trial of its own turn, and shows its fault once it is accepted. One that cannot lead does
// so before its trial as the leader is over. Liveness relies neither on the record while it leads, nor on an old member
// winning an election against it. Reports omit the results of canary analysis, except for failsFollowers.

// A release names the fault of the new binary, or is "" for a good one.
type release string

const (
	crashesAsLeader   release = "crashes as the leader"
	hangsAsLeader     release = "hangs as the leader" // the record is unreachable, and a transfer may fail
	failsAsLeader     release = "fails as the leader" // every request
	crashesAsFollower release = "crashes as a follower"
	stallsAsFollower  release = "stalls as a follower"
	failsFollowers    release = "fails its followers" // as the leader, which raises the alarm
	crashesInSnapshot release = "crashes in a snapshot"
	cannotPersist     release = "cannot persist a snapshot"
)

func (r release) cannotLead() bool {
	return r == crashesAsLeader || r == hangsAsLeader || r == failsAsLeader
}

func (r release) mustBeUndone() bool { return r.cannotLead() || r == crashesInSnapshot }

// modelStartLimit is the number of crashes in the watch at which a machine rolls back.
const modelStartLimit = 2

// Whether a process applies the log. The membership calls it healthy either way.
const (
	applies uint8 = iota
	stalledUnnoticed
	stalledNoticed
)

// A watchState is what the journal has about an accepted binary.
type watchState struct {
	crashes       uint8
	leaderCrashes uint8
	leaderFailed  bool
	run           uint8 // number of the upgrade that leaderCrashes and leaderFailed belong to
	rolledBack    uint8 // number of the run that installed a binary which was rolled back locally, plus one
}

func (s watchState) encode() (a, b uint8) {
	return s.crashes | s.leaderCrashes<<2 | bit(s.leaderFailed, 4), s.run | s.rolledBack<<4
}

func decodeWatch(a, b uint8) watchState {
	return watchState{
		crashes:       a & 3,
		leaderCrashes: a >> 2 & 3,
		leaderFailed:  a&16 > 0,
		run:           b & 15,
		rolledBack:    b >> 4,
	}
}

// A standingState is a runstate.Standing.
type standingState struct {
	stalled, leaderFailed bool
	run, leaderCrashes    uint8
}

func (p *peer) standing() standingState {
	failed := p.watch.leaderFailed || p.marks.has(snapshotCrashed)
	return standingState{
		stalled:       p.stall == stalledNoticed,
		leaderFailed:  failed,
		run:           p.watch.run,
		leaderCrashes: p.watch.leaderCrashes,
	}
}

// of returns the standing as the process boot reports it.
func (s standingState) of(boot string) runstate.Standing {
	if s == (standingState{}) {
		return runstate.Standing{}
	}
	standing := runstate.Standing{Boot: boot, Stalled: s.stalled, LeaderCrashes: int(s.leaderCrashes)}
	if s.leaderFailed {
		standing.LeaderFailure = "fails every request"
	}
	if s.leaderFailed || s.leaderCrashes > 0 {
		standing.Run = runName(int(s.run))
	}
	return standing
}

func (m *model) runOf(w *world) uint8 { return uint8(runNumber(m.runs.all[w.run].ID)) }

// accepted reports whether member i runs the new binary, and is past its trial.
func (w *world) accepted(i int) bool {
	return w.healthy(i) && w.m[i].bin == newBinary && !w.m[i].trial
}

// watched reports whether the binary of member i is under watch.
func (m *model) watched(w *world, i int) bool {
	r := &m.runs.all[w.run]
	active := r.Status == tracking.Working || r.GoesBack()
	return active && m.n > 1 && w.accepted(i)
}

// cannotLead reports whether member i would fail as the leader.
func (m *model) cannotLead(w *world, i int) bool { return m.release.cannotLead() && w.accepted(i) }

// rolledBack reports whether member i has locally rolled back the binary of the run on record.
func (m *model) rolledBack(w *world, i int) bool { return w.m[i].watch.rolledBack == m.runOf(w)+1 }

// replaced reports whether member i has lost its binary without a turn. That may have happened just now.
func (m *model) replaced(w *world, i int) bool {
	return m.installedManually(w, i) || m.rolledBack(w, i)
}

// observeRoles completes the view v of member i.
func (m *model) observeRoles(w *world, i int, c choice, v *View) {
	v.Local.Standing = w.m[i].standing().of(v.Boot)
	if m.rolledBack(w, i) && m.variant != "silent rollback" {
		v.Local.RollbackReason = "was rolled back"
	}

	if !AnalyzesCanaries(&v.Run) || !v.Finished(v.Self) || v.Local.OnTrial {
		return
	}
	v.Local.LeaderTrial = &tracking.Analysis{Verdict: tracking.VerdictPending}
	switch {
	case w.m[i].watch.leaderFailed:
		v.Local.LeaderTrial.Verdict = tracking.VerdictFailed
	case c&minHealthyOver > 0 && !m.release.cannotLead() && m.release != failsFollowers:
		v.Local.LeaderTrial.Verdict = tracking.VerdictNotJudged
	}
}

// confirmed decides as the real loop does: it queries the witnesses of a step, and decides again.
func (m *model) confirmed(w *world, v View) Step {
	v = m.misled(v)
	s := m.wraps(v)
	witnesses, _ := v.Rules().Witnesses(s)
	if len(witnesses) == 0 {
		return s
	}

	m.question(w, &v, witnesses)
	return m.wraps(v)
}

// question adds the replies of witnesses to v, as progress.Checker.Confirm does.
func (m *model) question(w *world, v *View, witnesses []cluster.Member) {
	v.Local.Unconfirmed = map[string]string{}
	v.Local.Replies = map[string]runstate.Report{}

	for _, member := range witnesses {
		id := string(member.ID)
		k := memberIndex(id)
		boot := bootName(k, 0)
		reply := runstate.Report{Boot: boot, Standing: w.m[k].standing().of(boot)}
		if m.maintains() {
			reply.Version = modelDigest[w.m[k].bin]
		}
		v.Local.Replies[id] = reply

		report := v.Reports[id]
		outdated := report.Boot != boot || reply.Standing != StandingIn(report)
		switch {
		case w.m[k].stall != applies:
			v.Local.Unconfirmed[id] = HasStalled
		case outdated && v.Run.Status == tracking.Working:
			v.Local.Unconfirmed[id] = "has yet to update its report"
		}
	}
}

// mayLead reports whether a crash of member i counts as that of a leader.
func (m *model) mayLead(w *world, i int) bool {
	r := &m.runs.all[w.run]
	if w.leader < 0 || int(w.leader) == i || r.Leader != memberName(int(w.leader)) {
		return true
	}
	t := m.turn(w, int(w.leader))
	return t != nil && t.To != ""
}

// crashes ends the process of member i. The watch counts that, and rolls back at its limits.
func (m *model) crashes(w *world, i int) {
	watch := &w.m[i].watch
	run := m.runOf(w)
	upgrading := run < firstBack
	counts := m.watched(w, i) && (upgrading || m.release != "")

	if counts && m.mayLead(w, i) {
		if upgrading && watch.run != run { // each upgrade counts anew
			watch.run = run
			watch.leaderCrashes = 0
		}
		watch.leaderCrashes++
	}
	if counts && m.release == crashesAsFollower { // no other search has enough crashes to reach the limit
		watch.crashes++
	}
	if w.m[i].marks.takingSnapshot() {
		w.m[i].marks |= snapshotCrashed
	}

	m.exitProcess(w, i, isDead)

	atLimit := watch.crashes >= modelStartLimit || watch.leaderCrashes >= limits.MaxLeaderCrashes
	if counts && atLimit {
		m.rollBack(w, i)
	}
}

// rollBack is the local rollback of an accepted binary. No coordinator permits it.
func (m *model) rollBack(w *world, i int) {
	m.exitProcess(w, i, isDead)
	p := &w.m[i]
	p.file = oldBinary
	p.bin = oldBinary
	p.phase = atNone
	p.back = false
	p.watch.crashes = 0
	if run := m.runOf(w); run < firstBack {
		p.watch.rolledBack = run + 1
	}
}

// misbehaves emits the effects of a faulty release, a stall or the put-back command on member i, which is up.
func (m *model) misbehaves(w world, i int, emit func(event, *world)) {
	if w.budget.stall+w.budget.localRollback == 0 && m.release == "" && w.m[i].stall == applies {
		return
	}

	happens := func(kind string, by class, change func(*world)) {
		next := w
		change(&next)
		emit(event{kind: kind, who: i, by: by}, &next)
	}
	leads := int(w.leader) == i
	p := w.m[i]

	// A follower stalls, and notices that later.
	mayStall := !leads && (m.release != stallsAsFollower || w.accepted(i))
	switch {
	case p.stall == stalledUnnoticed:
		happens("notices that it has stalled", byProtocol, func(w *world) { w.m[i].stall = stalledNoticed })
	case p.stall == applies && mayStall && w.budget.stall > 0:
		happens("stops applying the log", byOthers, func(w *world) {
			w.budget.stall--
			w.m[i].stall = stalledUnnoticed
		})
	}

	// The remaining events happen only to an accepted binary.
	if !m.watched(&w, i) {
		return
	}
	if w.budget.localRollback > 0 {
		happens("is rolled back by an operator", byOthers, func(w *world) {
			w.budget.localRollback--
			m.rollBack(w, i)
		})
	}
	if m.release == crashesAsFollower && !leads && i == crashingFollower {
		happens("crashes as a follower", byOthers, func(w *world) { m.crashes(w, i) })
	}

	// A leader that cannot lead either crashes, or notices its failure and then steps down.
	if !leads || !m.release.cannotLead() {
		return
	}
	switch {
	case m.release == crashesAsLeader:
		happens("crashes as the leader", byProtocol, func(w *world) { m.crashes(w, i) })
	case !p.watch.leaderFailed:
		if m.variant != "stays in a rollback" || m.runOf(&w) < firstBack {
			happens("finds that it fails as the leader", byProtocol, func(w *world) {
				w.m[i].watch.leaderFailed = true
			})
		}
	case m.variant != "keeps leadership":
		m.stepsDown(w, i, emit)
	}
}

// crashingFollower is the member on which crashesAsFollower shows. All members at once are too many states.
const crashingFollower = 1

// stepsDown makes member i transfer leadership to a voter with the old binary. If it hangs, it may have to roll back.
func (m *model) stepsDown(w world, i int, emit func(event, *world)) {
	found := false
	by := byProtocol
	if m.release == hangsAsLeader {
		by = byOthers
	}

	for k := range m.n {
		if w.healthy(k) && w.m[k].bin == oldBinary && w.m[k].stall == applies {
			found = true
			next := w
			next.leader = int8(k)
			emit(event{kind: "steps down", who: i, to: memberName(k), by: by}, &next)
		}
	}

	if found && m.release == hangsAsLeader && m.spare(&w, i) {
		m.rollBack(&w, i)
		emit(event{kind: "cannot step down, and rolls back", who: i}, &w)
	}
}

// electionOf returns the class of an election that member i wins. Liveness may not rely on it if a rival that cannot
// lead could win.
func (m *model) electionOf(w *world, i int) class {
	for k := range m.n {
		if m.cannotLead(w, k) && !m.cannotLead(w, i) {
			return byOthers
		}
	}
	return byProtocol
}

// judgeRoles judges the decision d of member i by invariants 20 and 22 to 24.
func (m *model) judgeRoles(w *world, i int, d decision) string {
	pend := m.pends.all[d.pend]
	if pend.do == ActTransferLeadership && w.m[memberIndex(pend.to)].stall != applies && m.counts("23") {
		return "23: leadership is transferred to " + pend.to + ", which has stalled"
	}

	// The others apply only to upgrades.
	if m.runOf(w) >= firstBack {
		return ""
	}

	blamesLeader := d.fails && m.runs.all[pend.run].Reason == reasons.LeaderFailed
	goodRelease := m.release == "" && m.budget.crash < 2
	if blamesLeader && goodRelease && !m.anyMarked(w, snapshotCrashed) {
		return "24: a good release has failed as the leader"
	}

	// A stalled member may itself be permitted to restart. Any other permission relies on all members.
	goesOn := d.permits > 0 || d.ends
	reliesOnAll := d.permits > 0 && w.m[d.permits-1].stall == applies
	for k := range m.n {
		reportedRollback := m.rolledBack(w, k) && m.reports.all[m.known(w, i, k)].boot == 0 && w.healthy(k)
		if reportedRollback && goesOn {
			return fmt.Sprintf("20: the upgrade goes on after %s has reported its rollback", memberName(k))
		}

		reliedOn := reliesOnAll || d.accepts == k+1
		if reliedOn && w.in(k) && w.m[k].stall != applies {
			return fmt.Sprintf("22: the upgrade relies on %s, which has stalled", memberName(k))
		}
	}
	return ""
}

// lastOldVoter judges a world by invariants 21 and 26.
func (m *model) lastOldVoter(w *world) string {
	for i := range m.n {
		if p := &w.m[i]; p.file == oldBinary && p.watch.rolledBack == 0 {
			return "" // this voter has never installed the release
		}
	}

	if m.release.cannotLead() && !m.anyMarked(w, escaped) {
		return "21: every voter has installed a release that cannot lead"
	}

	failsToPersist := m.release == cannotPersist && !overruled(&m.runs.all[w.run])
	if failsToPersist || m.release == crashesInSnapshot {
		return "26: every voter has installed a release that cannot take a snapshot"
	}
	return ""
}

// roleKind completes k for L3 and L4.
func (m *model) roleKind(w *world, k *liveKind) {
	rollingBack := m.runOf(w) >= firstBack
	k.led = w.leader >= 0 && !m.cannotLead(w, int(w.leader))

	rolledBack := rollingBack && k.finished && !m.anyNew(w)
	k.undone = rolledBack && k.led
	if m.release.cannotLead() && held(&m.runs.all[w.run]) { // a held run counts too
		k.ended = true
		k.undone = true
	}

	crashedInSnapshot := m.anyMarked(w, snapshotCrashed)
	k.mustUndo = m.release.mustBeUndone()
	if crashedInSnapshot && m.patient {
		k.mustUndo = true
	}

	// L2 does not apply to a release that has failed, or whose leaders have crashed twice in an upgrade.
	leaderCrashes := uint8(0)
	for i := range m.n {
		leaderCrashes += w.m[i].watch.leaderCrashes
	}
	failedAsLeader := leaderCrashes >= 2 && !rollingBack
	if k.mustUndo || crashedInSnapshot || failedAsLeader {
		k.mustFinish = false
	}
}
