package decide

import (
	"fmt"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// This file grants turns in waves; docs/reference/waves.md has the rules for operators. Run.Wave counts the turns of
// the current wave that have ended with a result. A member that leaves is therefore replaced.
//
//   - Turns are concurrent only while every participant reports that its running and target binaries support waves.
//   - While turns are active, the run does not wait at the admission gate, pause for PauseAfter, or fail because of a
//     member without a turn.

// rollout returns the run's wave sizes and limits. They come from the run, because only the leader reads the plan.
func (v *View) rollout() tracking.Rollout { return v.Run.Rules.Rollout }

// InWaves reports whether the run may have several turns in flight.
func (v *View) InWaves() bool { return v.rollout().Waves != "" }

// CurrentWave returns the run's wave progress. It names the run even before the first wave, so that it can be stored.
func (v *View) CurrentWave() runstate.Wave {
	wave := v.Run.Wave
	wave.Of = v.Run.ID
	return wave
}

// endInWave counts one more accepted or failed turn in the current wave of r, if the run has waves. A wave is a batch
// of members, and the next one begins when the count reaches its size.
func (v *View) endInWave(r *runstate.Run) {
	if v.CurrentWave().Number > 0 {
		r.Wave.Ended++
	}
}

// HoldsQuorum reports whether member id is a voter in a cluster that needs a quorum.
func (v *View) HoldsQuorum(id string) bool {
	m, _ := v.MemberOf(id)
	return v.Rules().neededForQuorum(m)
}

// NeedsExclusiveTurn reports whether no other turn may be active during that of member id. See isExclusive.
func (v *View) NeedsExclusiveTurn(id string) bool {
	m, _ := v.MemberOf(id)
	return v.isExclusive(m)
}

// isExclusive reports whether no other turn may be active during that of m, because m is the leader or counts toward a
// quorum.
func (v *View) isExclusive(m cluster.Member) bool { return m.Leader || v.Rules().neededForQuorum(m) }

// waveCapacity returns how many more turns the current wave can take now. A turn that ends without a result, as when
// its member leaves, frees its place.
func (v *View) waveCapacity() int {
	turns := v.Run.Turns
	if !v.InWaves() {
		return 1 - len(turns)
	}

	unfinished := 0
	for _, turn := range turns {
		if turn.State == tracking.TurnFailed || v.NeedsExclusiveTurn(turn.Member) {
			return 0
		}
		if turn.State != tracking.Accepted {
			unfinished++
		}
	}

	wave := v.CurrentWave()
	placesLeft := wave.Size - wave.Ended - unfinished
	return min(placesLeft, rollout.MaxInFlight-len(turns))
}

// grantBatch holds the limits and the counts that apply to all turns that one write grants.
type grantBatch struct {
	maxTurns      int  // the limit on active turns
	extendsCanary bool // the first member granted is a further canary of the first wave

	// The numbers of members, for the wave sizes and the transcript.
	remaining, done, all int
}

// grantAmong grants turns to as many members of due as the wave and the admission gate allow, in one write. due is in
// turn order, and laterCount more members follow it. doneCount of the run's total members are finished.
func (v *View) grantAmong(due []string, laterCount, doneCount, total int) Step {
	if step := v.holdForAlarm(); step.Do != ActNothing {
		return step
	}

	batch := grantBatch{maxTurns: rollout.MaxInFlight, done: doneCount, all: total}

	// No turn may go beyond the number of members after which the operator wants a pause.
	if pauseAfter := v.Run.Rules.PauseAfter; pauseAfter > 0 {
		batch.maxTurns = pauseAfter - v.CountUpgraded(v.Participants())
		if batch.maxTurns <= 0 {
			return v.pauseAfter(pauseAfter)
		}
	}

	free, busyWait := v.withoutBusy(due)
	candidates, extendsCanary := v.inFinalTurnOrder(free)
	batch.extendsCanary = extendsCanary
	busyCount := len(due) - len(free)
	batch.remaining = len(candidates) + busyCount + laterCount

	step, refusal := v.grantToAdmitted(candidates, batch)
	switch {
	case step.Do != ActNothing:
		return step
	case refusal != nil:
		return v.waitForAdmission(refusal) // the gate has admitted no candidate
	case busyWait != nil && len(v.Run.Turns) == 0:
		return v.recordWait(busyWait) // only busy members hold up the run
	}
	return Step{}
}

// inFinalTurnOrder sorts the members that are free to take a turn. Each rule overrides those before it. extendsCanary
// is true if the first member is a further canary, because none has been judged on client traffic yet.
func (v *View) inFinalTurnOrder(free []string) (ordered []string, extendsCanary bool) {
	ordered = v.deferredLast(free)
	ordered = v.byZone(ordered)
	ordered = v.Rules().byFitness(ordered)
	return v.nextCanary(ordered)
}

// grantToAdmitted returns the step that grants turns to the candidates that pass the admission gate, for as long as
// there is room. If it grants none, it returns the zero Step, and the gate's first refusal if there was one.
func (v View) grantToAdmitted(candidates []string, batch grantBatch) (step Step, refusal *tracking.Waiting) {
	lastGranted := -1 // an index of candidates, or -1 until a turn is granted
	linesBefore := v.Run.Lines
	for i, id := range candidates {
		// One write may add only a limited number of lines to the transcript.
		if !v.hasRoomForTurn(id, batch.maxTurns, v.Run.Lines-linesBefore) {
			break
		}

		// After a refusal, only a fleet member that is already down may still pass.
		if refusal != nil && !v.Rules().restartsWhileDown(id) {
			continue
		}
		if wait := v.admissionGate(id); wait != nil {
			if refusal == nil {
				refusal = wait
			}
			continue
		}

		// The grant replaces the run in this copy of the view, so that the gate for the next candidate sees it.
		run := v.Draft()
		if lastGranted < 0 { // the first grant of this write
			v.beginGrantBatch(&run, id, batch)
		} else {
			v.beginWave(&run, id, batch) // does nothing while the current wave lasts
		}
		wentEarlier := batch.done + len(v.Run.Turns) + len(v.CurrentWave().Failed)
		v.grantTo(&run, id, wentEarlier, batch.all)
		v.Run = run
		lastGranted = i
	}

	if lastGranted < 0 {
		return Step{}, refusal
	}
	v.Rules().announce(&v.Run, candidates[lastGranted+1:]) // let the next members know that their turns are near
	return writeRun(v.Run), nil
}

// hasRoomForTurn reports whether a turn of member id fits beside the active ones, in a write that has added newLines to
// the transcript so far. A single turn always fits.
func (v *View) hasRoomForTurn(id string, maxTurns, newLines int) bool {
	active := len(v.Run.Turns)
	if active == 0 {
		return true
	}
	return active < maxTurns && newLines < maxLinesPerSwap && v.mayJoinActiveTurns(id)
}

// beginGrantBatch prepares run for the first grant of batch, which goes to the member first. It updates the version
// history, and extends or begins a wave if necessary.
func (v *View) beginGrantBatch(run *runstate.Run, first string, batch grantBatch) {
	v.noteSharedVersion(run)

	if batch.extendsCanary {
		run.Wave.Size++
		run.Add(v.Now, "", "wave.extended", "wave 1 goes on, since no member with client traffic has been judged yet")
		return
	}
	v.beginWave(run, first, batch)
}

// mayJoinActiveTurns reports whether the current wave lets member id have its turn beside the active ones.
func (v *View) mayJoinActiveTurns(id string) bool {
	return v.waveCapacity() > 0 && !v.NeedsExclusiveTurn(id)
}

// noteSharedVersion adds the version that all participants run, if there is one, to the history of run, before a grant
// changes that.
func (v *View) noteSharedVersion(run *runstate.Run) {
	if !v.Rules().versionsShowHistory(run) {
		return
	}
	run.Ran = v.historyWith(v.sharedVersion(v.participantIDs()))
}

// beginWave starts the next wave in run if the previous wave has ended. first is the member about to get a turn.
func (v *View) beginWave(run *runstate.Run, first string, batch grantBatch) {
	if v.rollout() == (tracking.Rollout{}) || len(run.Turns) > 0 {
		return // the run has no waves, or a turn of the current wave is still active
	}

	// The current wave goes on while it has places left. Only the leader does not join a wave in which others have had
	// their turns.
	wave := v.CurrentWave()
	isLeader := v.IsLeader(first)
	leaderNeedsOwnWave := isLeader && wave.Ended > 0
	if wave.Ended < wave.Size && !leaderNeedsOwnWave {
		return
	}

	wave.Number++
	wave.Ended = 0
	wave.Size = rollout.Size(v.rollout(), wave.Number, batch.all)
	if isLeader {
		wave.Size = 1
	}
	run.Wave = wave

	if v.InWaves() { // only a run with concurrent turns shows its waves in the transcript
		v.logWaveStart(run, isLeader, batch)
	}
}

// logWaveStart adds the transcript line for run.Wave, which has just begun. isLeader is true for the leader's own wave.
func (v *View) logWaveStart(run *runstate.Run, isLeader bool, batch grantBatch) {
	wave := run.Wave
	members := humanize.Count(min(wave.Size, batch.remaining), "member", "members")
	switch {
	case isLeader && !v.Standalone():
		members = "the leader"
	case wave.Number == 1:
		members += ", the canary"
	}
	run.Add(v.Now, "", "wave.started", fmt.Sprintf("wave %d: %s", wave.Number, members))
}

// grantTo adds a turn for member to run. wentEarlier of the run's total members have had their turns before it.
func (v *View) grantTo(run *runstate.Run, member string, wentEarlier, total int) {
	if len(run.Turns) == 0 { // once for each wave
		run.RolePaths = v.rolePaths()
	}

	position := wentEarlier + 1
	othersFollow := position < total
	canary := othersFollow && v.Run.Kind != tracking.KindRollback && v.isCanary(*run)
	run.Turns = append(run.Turns, tracking.Turn{
		Member:  member,
		Addr:    v.Addr(member),
		Zone:    v.Reports[member].Zone,
		State:   tracking.Granted,
		Attempt: 1,
		Since:   v.Now,
		Began:   v.Now,
		Budget:  v.Plan.Rules.MemberTimeout,
		From:    v.Reports[member].Version,
		Digest:  v.CheckResult(member).Target,
		Canary:  canary,
	})

	text := fmt.Sprintf("has its turn (%d of %d)", position, total)
	run.LastMember = member
	run.LastAddr = v.Addr(member)
	run.LastState = text
	run.Add(v.Now, member, "member.granted", text)

	v.Rules().noteGrant(run, member)
}
