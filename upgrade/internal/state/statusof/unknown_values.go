package statusof

import (
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A newer library version may write states that this one does not know. This member leaves them unchanged, and its
// status explains why it does not act.

// Unknown returns a wait reason if the run has a status, desired state or turn state that this binary does not know,
// and otherwise nil.
func Unknown(v *decide.View) *tracking.Waiting {
	statuses := []tracking.Status{
		tracking.None, tracking.Staging, tracking.Staged, tracking.Working, tracking.Finished, tracking.Failed,
	}
	if !slices.Contains(statuses, v.Run.Status) {
		return unknownValueWait(v, "status", string(v.Run.Status))
	}

	wishes := []tracking.Wish{tracking.Go, tracking.Pause, tracking.Cancel}
	if !slices.Contains(wishes, v.Run.Wish) {
		return unknownValueWait(v, "wish", string(v.Run.Wish))
	}

	states := []tracking.State{
		tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting,
		tracking.Rejoining, tracking.Accepted, tracking.TurnFailed,
	}
	for _, turn := range v.Run.Turns {
		if !slices.Contains(states, turn.State) {
			wait := unknownValueWait(v, "state of "+turn.Member, string(turn.State))
			wait.Member = turn.Member
			wait.Since = turn.Since
			return wait
		}
	}
	return nil
}

// unknownValueWait returns the wait reason for a field of the run whose value this binary does not know.
func unknownValueWait(v *decide.View, field, value string) *tracking.Waiting {
	return &tracking.Waiting{
		Reason:  reasons.UnknownState,
		Since:   v.Run.Started,
		Because: []string{v.Self},
		Message: fmt.Sprintf("%s runs %s, which does not know the %s %q; a newer release has written it",
			v.Self, v.Local.Version, field, value),
		Do: "ask a member that runs the newer release; " +
			"if the run does not continue, install that release on " + v.Self + " manually",
	}
}
