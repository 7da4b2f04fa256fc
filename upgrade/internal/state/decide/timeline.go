package decide

import (
	"cmp"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// maxTimed is the largest cluster whose status includes the times of completed turns.
const maxTimed = 1000

// statusTurn returns the times of a member's turn in this run; nil if it has had none, or they are not known.
func (v *View) statusTurn(id string) *api.StatusTurn {
	if t := v.Run.Turn(id); t != nil {
		s := &api.StatusTurn{Began: t.Began, Left: t.Left, Back: t.Back}
		switch t.State {
		case tracking.Restarting:
			s.Left = cmp.Or(t.Left, t.Since)
			s.Back = time.Time{}
		case tracking.TurnFailed:
			if logged := v.loggedTurn(id); logged != nil {
				return logged
			}
			s.Ended = t.Since
		}
		return s
	}
	if len(v.Members) > maxTimed {
		return nil
	}
	if w := v.TurnResult(id); w != nil && !w.Began.IsZero() {
		return &api.StatusTurn{Began: w.Began, Left: w.Left, Back: w.Back, Ended: w.Began.Add(w.Took)}
	}
	return v.loggedTurn(id)
}

// loggedTurn reconstructs the times of a member's ended turn from the transcript, or returns nil if the grant is no
// longer there. Failed turns and older library versions leave no times in the report.
func (v *View) loggedTurn(id string) (s *api.StatusTurn) {
	for _, l := range v.Run.Log {
		switch {
		case l.Member != id:
		case l.Type == "member.granted":
			s = &api.StatusTurn{Began: l.At, Ended: l.At}
		case s == nil:
		case l.Type == "member.restarting":
			s.Left = l.At
			s.Ended = l.At
		case l.Type == "member.rejoining" && s.Back.IsZero():
			if s.Left.IsZero() { // a standalone server logs no permission
				s.Left = s.Ended
			}
			s.Back = l.At
			s.Ended = l.At
		case l.Type == "member.discarded", l.Type == LineBusy:
			s = nil
		case l.Type != "member.data" && l.Type != "member.note" && l.Type != LineWarning && l.Type != LineCut:
			s.Ended = l.At
		}
	}
	if s != nil && v.Run.FailedMember == id && v.Run.Ended.After(s.Ended) {
		s.Ended = v.Run.Ended
	}
	return s
}

// TimeLeft estimates the remaining duration of the run, excluding pauses and waits. It returns 0 if the run is not in
// progress, or is cancelled. waves is the result of v.StatusWaves.
func (v *View) TimeLeft(waves *api.Waves) time.Duration {
	if v.Run.Status != tracking.Working || v.Run.Wish == tracking.Cancel {
		return 0
	}
	turn := v.turnTime(v.Run.Rules)
	var left, spent, analyzed time.Duration
	if waves != nil {
		left = waves.Left
	} else {
		left = turn * time.Duration(len(v.due()))
	}
	if v.leaderTrialAhead() { // a lower bound: like a canary's trial, it takes longer under traffic
		left += v.Run.Rules.MinHealthy
	}
	for _, t := range v.Run.Turns {
		if t.State != tracking.Accepted && t.State != tracking.TurnFailed {
			spent = max(spent, min(turn, v.Now.Sub(t.Began)))
		}
		if t.State == tracking.Rejoining && v.hasRejoinReport(t) {
			analyzed = max(analyzed, v.Reports[t.Member].Rejoin.AnalyzedUntil.Sub(v.Now))
		}
	}
	return max(0, left-spent) + max(0, analyzed-(turn-spent))
}
