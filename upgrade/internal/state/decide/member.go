package decide

import (
	"cmp"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// MaxAttempts is how often one turn may come back as the old program and go on.
const MaxAttempts = 3

// memberStep decides what the local memberStep does in its own turn, and for the run as
// a whole. It acts only on what is committed in the run.
func (v View) memberStep() Step {
	r, own := v.Run, v.Reports[v.Self]
	t := r.Turn(v.Self)
	if r.Removed.IsZero() && (own.Boot != v.Boot || v.releaseUnreported(own) || own.Addr != v.Local.Addr ||
		t == nil && own.Previous != v.Local.Previous) {
		return Step{Do: ActReport}
	}
	if t == nil && v.Local.NeedsCleanup {
		return Step{Do: ActCleanUp}
	}
	if t != nil && r.Status == tracking.Working {
		// What became of the restart comes before anything else about this member.
		if s := v.reportOwnFailure(*t); s.Do != ActNothing {
			return s
		}
	}
	switch r.Status {
	case tracking.Staging, tracking.Staged, tracking.Working:
		switch {
		case !v.needsRelease(t), v.defersFetch():
		case !v.Local.Pulling:
			return Step{Do: ActHold}
		case t == nil || v.Run.Wish != tracking.Cancel:
			return Step{} // until it is here
		}
	}
	if v.Local.StaleBlobs && t == nil {
		return Step{Do: ActSweep}
	}
	if v.mustFinalize() {
		return Step{Do: ActForget}
	}
	if r.Status != tracking.Working {
		return Step{}
	}
	if t != nil {
		return v.advanceTurn(*t)
	}
	switch unchecked := v.checkResult(v.Self) == nil && v.LastWord(v.Self) == nil; {
	case unchecked && v.Local.Trial != nil:
		return v.withholdCheck(*v.Local.Trial)
	case unchecked && v.Fleet && v.unready(v.Self): // it may still be warming up, and its check would fail
	case unchecked && v.Local.CatchingUp && v.catchesUpInRun(): // a check would allow a turn meanwhile
	case unchecked && v.defersFetch():
	case unchecked:
		return Step{Do: ActCheck}
	case v.waitsForTrialOf(v.Self):
		return writeRun(v.Draft()) // it does not any more
	}
	return Step{}
}

// needsRelease reports whether the local member still has to get or verify the
// release. A member that runs it holds it: the new program may trust other keys
// than those that signed it.
func (v View) needsRelease(t *tracking.Turn) bool {
	if v.Run.Kind == tracking.KindRollback && !v.Local.Fetch {
		return false
	}
	if v.Local.Holds == WithArchive(v.Run).Archive.Sums || v.LastWord(v.Self) != nil {
		return false
	}
	if l := v.Local.Lacks; l != nil && l.Refused && t == nil {
		return false // it is not taken
	}
	if t == nil {
		return true
	}
	switch t.State {
	case tracking.Rejoining, tracking.Accepted, tracking.TurnFailed:
		return false // nothing of it is installed in this turn any more
	}
	return t.Digest != v.Local.Program
}

// releaseUnreported reports whether own, our report, says something else of the release
// than what is so.
func (v View) releaseUnreported(own tracking.Report) bool {
	if v.Local.Holds != "" && v.Local.Holds == v.Run.Archive.Sums {
		return own.Holds != v.Local.Holds || own.HoldsFor != v.Run.ID || own.Lacks != nil
	}
	if v.Local.Lost && v.Holds(own) {
		return true
	}
	was, is := own.Lacks, v.Local.Lacks
	if was != nil && was.Run != v.Run.ID {
		was = nil
	}
	// Words that change with each try are not worth a write.
	return (was == nil) != (is == nil) || was != nil && (was.Reason != is.Reason || was.Refused != is.Refused)
}

// Holds reports whether r says that its member holds the release of this run.
// What was held for an earlier run may be gone.
func (v View) Holds(r tracking.Report) bool {
	return r.Holds != "" && r.Holds == v.Run.Archive.Sums && r.HoldsFor == v.Run.ID
}

// LinePutBack is the type of the line with which a member says that its program
// was put back; its turn has failed with that.
const LinePutBack = "member.put-back"

// LineWarning is the type of a line that the result of a run repeats.
const LineWarning = "member.warning"

// LineCut is the type of a line about work that a restart has aborted. The result of the run, its status, its entry in
// the history and the Ended hook repeat it: see tracking.CutWork.
const LineCut = "member.cut"

// reportOwnFailure is what the local member knows of the end of its turn t and nobody else
// does: its program was put back, cannot be, or could not be restarted.
func (v View) reportOwnFailure(t tracking.Turn) Step {
	runsTarget := t.Digest == v.Local.Program
	switch {
	case t.State == tracking.TurnFailed:
	case v.Local.PutBack != "" && v.deferred(v.Self) && (t.State == tracking.Granted || t.State == tracking.Claimed):
		// That was its first turn. Preparing the second one resets the journal.
	case v.Local.PutBack != "" && !runsTarget:
		what := fmt.Sprintf("%s: %s %s", v.Local.Version, v.TargetVersion(v.Self), v.Local.PutBack)
		s := v.FailTurn(t, reasons.PutBack, "put back "+what) // commands expect a line to begin with its type
		s.Run.Log[len(s.Run.Log)-1].Type, s.Run.Turn(t.Member).Text = LinePutBack, "rolled back to "+what
		v.noteVerdict(&s.Run)
		return s
	case v.Local.Stuck != "" && runsTarget && t.State != tracking.Accepted:
		return v.FailTurn(t, reasons.NoWayBack, fmt.Sprintf("runs %s, which %s", v.Local.Version, v.Local.Stuck))
	case v.Local.ByHand && !runsTarget:
		return v.FailTurn(t, reasons.WrongDigest, v.manualInstallText())
	case v.Local.Trouble != "" && !runsTarget:
		return v.FailTurn(t, reasons.RestartFailed, "could not be restarted: "+v.Local.Trouble)
	}
	return Step{}
}

func (v View) manualInstallText() string {
	return "runs " + v.Local.Version + ", which was installed manually during this run and is left in place"
}

// advanceTurn decides the next step of the local member's own advanceTurn.
func (v View) advanceTurn(t tracking.Turn) Step {
	runsTarget := t.Digest == v.Local.Program
	cancelled := v.Run.Wish == tracking.Cancel
	switch t.State {
	case tracking.Granted:
		if cancelled {
			return Step{} // the coordinator takes the grant back
		}
		if f := v.failure(v.Self); f != nil { // a leader of an earlier version does not know that
			return v.FailTurn(t, f.Reason, cmp.Or(f.Text, "has failed in this run before"))
		}
		return v.TurnStep(v.Self, tracking.Claimed, "began its turn", func(n *tracking.Turn) {
			n.OldBoot, n.From = v.Boot, v.Local.Version
			if runsTarget {
				n.OldBoot = "" // the program was put in place by hand, and this process is to be judged
			}
		})
	case tracking.Claimed, tracking.Prepared, tracking.Restarting:
		if runsTarget {
			return v.TurnStep(v.Self, tracking.Rejoining, "rejoining, runs "+v.TargetVersion(v.Self), func(n *tracking.Turn) {
				n.NewBoot, n.Asked, n.Answer, n.Left, n.Back = v.Boot, "", "", cmp.Or(t.Left, t.Since), v.Now
			})
		}
	}
	if (t.State == tracking.Claimed || t.State == tracking.Prepared) && t.OldBoot == v.Boot && !cancelled {
		if v.Local.Busy.Reason != "" {
			return v.postponeTurn(t)
		} else if v.keptWhileBusy() {
			return v.TurnStep(v.Self, t.State, "continues its turn", func(n *tracking.Turn) {
				n.Budget = min(n.Budget, v.Run.Rules.MemberTimeout)
			})
		}
	}
	switch t.State {
	case tracking.Claimed:
		switch {
		case cancelled:
			return v.dropTurn(v.Self, "member.discarded", "released its turn; nothing was replaced")
		case t.OldBoot != v.Boot:
			return v.Again(t, "the process exited before the new binary was installed")
		case v.Local.Unwell != "":
			return v.waitUntilReady()
		}
		return Step{Do: ActPrepare}
	case tracking.Prepared:
		return v.preparedStep(t)
	case tracking.Restarting:
		switch {
		case t.OldBoot != v.Boot:
			return v.Again(t, "came back as "+v.Local.Version+": the process exited before the new binary was installed")
		case t.Answer == v.Local.Nonce && v.Local.Nonce != "" && !v.Local.Stale && !v.MustHandOver(t) && v.competingVoter(v.Self) == "":
			return Step{Do: ActLeave}
		}
		return v.Lapse(t)
	case tracking.Rejoining:
		return v.rejoiningStep(t)
	case tracking.Accepted:
		if w := v.LastWord(v.Self); w == nil || w.Attempt != t.Attempt {
			return Step{Do: ActReport}
		}
	case tracking.TurnFailed: // it stays in the run until the other turns have ended
		if v.Local.Drained && len(v.Run.Turns) > 1 {
			return Step{Do: ActUndrain}
		}
	}
	return Step{}
}

// restartRefused reports whether gate B has refused the restart that the turn asked
// for, and still does.
func (v View) restartRefused(t tracking.Turn) bool {
	w := v.waitOf(t.Member)
	return t.Asked != "" && w != nil && w.Gate == "B"
}

// Lapse gives a permission to restart back, and says why it is not used.
func (v View) Lapse(t tracking.Turn) Step {
	why := "it was granted for an earlier request" // of another process, or from before clients were let in again
	switch {
	case v.MustHandOver(t):
		why = "this member became the leader"
	case v.Local.Stale:
		why = "it was requested too long ago"
	case v.competingVoter(t.Member) != "":
		why = v.competingVoter(t.Member) + " is restarting, and is also a voter"
	}
	return v.TurnStep(v.Self, tracking.Prepared, "did not use its permission to restart: "+why+"; requesting it again", func(n *tracking.Turn) {
		n.Asked, n.Answer = "", ""
	})
}

// preparedStep decides between leaving and staying: the new program lies beside the
// old one, and nothing else has happened yet.
func (v View) preparedStep(t tracking.Turn) Step {
	switch {
	case t.OldBoot != v.Boot:
		return v.Again(t, "the process exited before the new binary was installed")
	case v.Run.Wish == tracking.Cancel:
		return v.dropTurn(v.Self, "member.discarded", "released its turn; nothing was replaced")
	case v.AwaitsLeader(t) && v.Local.Diverged:
		return v.skipLeaderTrial(t, v.Self+" rejects log entries that the upgraded members apply")
	case v.MustHandOver(t) && v.Local.Drained:
		return Step{Do: ActUndrain} // leadership came to it since; who takes it over may be long in coming
	case v.MustHandOver(t):
		return v.transferLeadership(t)
	case v.Local.Drained && v.unanswered(t) && v.Local.Asked >= v.answerTimeout():
		return Step{Do: ActUndrain, Wait: backoff.Delay(v.Local.Silences, baseAnswerTimeout, time.Minute)}
	case !v.Alone() && v.Run.Boot == v.Boot && !v.Leads():
		// It let go, and nobody has taken over in the record yet. Should nobody do
		// so, leadership falls back to it.
		return Step{Wait: v.pollInterval()}
	case v.AwaitsLeader(t) && !v.Leads() && v.Local.Drained:
		return Step{Do: ActUndrain}
	case v.AwaitsLeader(t) && !v.Leads():
		return Step{}
	case v.Local.Grace > 0:
		return Step{Wait: v.Local.Grace}
	case v.restartRefused(t), v.competingVoter(v.Self) != "":
		// Clients do not wait for what is in the way. When it is gone the question
		// is answered, and asked once more because nobody is drained then.
		if v.Local.Drained {
			return Step{Do: ActUndrain}
		}
		return Step{}
	case !v.Local.Drained && v.Local.Silent > 0:
		return Step{Wait: v.Local.Silent}
	case !v.Local.Drained && v.Local.Unheard != "" && t.Asked == v.Local.Unheard && t.Answer == "":
		return Step{} // an answer to that question, too late as it is, tells that somebody listens again
	case !v.Local.Drained && v.Local.Unwell != "":
		return v.waitUntilReady()
	case !v.Local.Drained || v.Local.Nonce == "" || t.Asked != v.Local.Nonce || v.Local.Stale:
		return Step{Do: ActAsk}
	}
	return Step{Wait: max(v.answerTimeout()-v.Local.Asked, time.Millisecond)} // the coordinator answers
}

// baseAnswerTimeout is for how long clients wait until somebody answers the question for
// the restart. Whoever leads does so at once: silence means that nobody does, or
// that it has other troubles.
const baseAnswerTimeout = 5 * time.Second

// answerTimeout grows with the questions that were asked in vain, for a record may be
// slow: an answer that came late is of no use, and the same would happen again.
func (v View) answerTimeout() time.Duration {
	return backoff.Delay(v.Local.Silences, baseAnswerTimeout, 4*baseAnswerTimeout)
}

// unanswered reports whether the question of this process stands in t.
func (v View) unanswered(t tracking.Turn) bool {
	return v.Local.Nonce != "" && t.Asked == v.Local.Nonce && t.Answer == ""
}

// Again goes back to the beginning of a turn that an end of the process
// interrupted, as often as MaxAttempts.
func (v View) Again(t tracking.Turn, why string) Step {
	if t.Attempt >= MaxAttempts {
		return v.FailTurn(t, reasons.RestartFailed, fmt.Sprintf("%s, %d times", why, t.Attempt))
	}
	return v.TurnStep(v.Self, tracking.Claimed, why+"; retrying", func(n *tracking.Turn) {
		n.OldBoot, n.Asked, n.Answer, n.Left = v.Boot, "", "", time.Time{}
		n.Attempt++
	})
}

// rejoiningStep gathers the evidence that the coordinator judges.
func (v View) rejoiningStep(t tracking.Turn) Step {
	if t.Digest != v.Local.Program {
		return v.FailTurn(t, reasons.WrongDigest,
			"runs "+v.Local.Version+" again, not the binary that this run installs")
	}
	if t.NewBoot != v.Boot {
		return v.TurnStep(v.Self, tracking.Rejoining, "rejoining after another restart", func(n *tracking.Turn) { n.NewBoot = v.Boot })
	}
	if seen := v.Reports[v.Self].Rejoin; v.Local.Rejoin != nil && (seen == nil || *seen != *v.Local.Rejoin) {
		return Step{Do: ActReport}
	}
	if e := v.Local.Rejoin; e != nil && e.Trouble == "" {
		return Step{Wait: Soonest(v.healthPollInterval(), v.Local.Soak)} // to see whether it stays well
	}
	// Soon at first, so that a quick start is not held up; then ever less often.
	return Step{Wait: min(max(v.Local.Stands[t.Member]/20, 50*time.Millisecond), time.Second)}
}

// SameTurn reports whether the local member would still decide its step from v if the run were r: others
// have changed their own turns at most, or what is only shown of its own.
func (v View) SameTurn(r tracking.Run) bool {
	was, is := v.Run.Turn(v.Self), r.Turn(v.Self)
	return was != nil && is != nil && r.ID == v.Run.ID && r.Status == v.Run.Status &&
		(r.Wish == tracking.Cancel) == (v.Run.Wish == tracking.Cancel) && is.Began.Equal(was.Began) &&
		is.State == was.State && is.Attempt == was.Attempt && is.OldBoot == was.OldBoot && is.Asked == was.Asked && is.Answer == was.Answer
}
