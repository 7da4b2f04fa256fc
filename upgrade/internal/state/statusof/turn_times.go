package statusof

import (
	"cmp"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// maxTimed is the largest cluster whose status includes the times of completed turns.
const maxTimed = 1000

// statusTurn returns the times of a member's turn in this run; nil if it has had none, or they are not known.
func statusTurn(v *decide.View, id string) *api.StatusTurn {
	if turn := v.Run.Turn(id); turn != nil {
		return activeTurnTimes(v, turn)
	}
	if len(v.Members) > maxTimed {
		return nil
	}

	result := v.TurnResult(id)
	if result == nil || result.Began.IsZero() {
		return loggedTurn(v, id)
	}
	return &api.StatusTurn{
		Began: result.Began,
		Left:  result.Left,
		Back:  result.Back,
		Ended: result.Began.Add(result.Took),
	}
}

// activeTurnTimes returns the times of a turn that is still in the run.
func activeTurnTimes(v *decide.View, turn *tracking.Turn) *api.StatusTurn {
	times := &api.StatusTurn{Began: turn.Began, Left: turn.Left, Back: turn.Back}
	switch turn.State {
	case tracking.Restarting:
		times.Left = cmp.Or(turn.Left, turn.Since)
		times.Back = time.Time{}
	case tracking.TurnFailed:
		if logged := loggedTurn(v, turn.Member); logged != nil {
			return logged
		}
		times.Ended = turn.Since
	}
	return times
}

// loggedTurn reconstructs the times of a member's ended turn from the transcript, or returns nil if the grant is no
// longer there. Failed turns leave no times in the report.
func loggedTurn(v *decide.View, id string) *api.StatusTurn {
	var times *api.StatusTurn
	for _, line := range v.Run.Log {
		if line.Member != id {
			continue
		}
		switch line.Type {
		case "member.granted":
			times = &api.StatusTurn{Began: line.At, Ended: line.At}
		case "member.discarded", decide.LineBusy:
			times = nil // the member has released its turn
		case "member.data", "member.note", decide.LineWarning, decide.LineCut:
			// These lines are only remarks.
		default:
			if times != nil {
				noteLoggedProgress(times, line)
			}
		}
	}

	// A turn that has failed the run lasted until the run ended.
	if times != nil && v.Run.FailedMember == id && v.Run.Ended.After(times.Ended) {
		times.Ended = v.Run.Ended
	}
	return times
}

// noteLoggedProgress updates the times of a turn from the next line of the transcript that shows its progress.
func noteLoggedProgress(times *api.StatusTurn, line tracking.Line) {
	switch {
	case line.Type == "member.restarting":
		times.Left = line.At
	case line.Type == "member.rejoining" && times.Back.IsZero(): // only the first return counts
		times.Back = line.At
		if times.Left.IsZero() {
			// A standalone server logs no member.restarting, so its last earlier progress stands in.
			times.Left = times.Ended
		}
	case line.Type == decide.LineRolledBack && times.Left.IsZero():
		times.Left = times.Ended // likewise, for a binary that has never rejoined
	}
	times.Ended = line.At
}
