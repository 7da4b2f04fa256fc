package decide

import (
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// A newer library version may write states that this one does not know. This member leaves them unchanged, and its
// status explains why it does not act.

// Unknown returns a wait reason if the run has a status, desired state or turn state that this binary does not know,
// and otherwise nil.
func (v *View) Unknown() *tracking.Waiting {
	statuses := []tracking.Status{tracking.None, tracking.Staging, tracking.Staged, tracking.Working, tracking.Finished, tracking.Failed}
	wishes := []tracking.Wish{tracking.Go, tracking.Pause, tracking.Cancel}
	states := []tracking.State{
		tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting,
		tracking.Rejoining, tracking.Accepted, tracking.TurnFailed,
	}
	w := &tracking.Waiting{
		Reason: reasons.UnknownState, Since: v.Run.Started, Because: []string{v.Self},
		Do: "ask a member that runs the newer release; if the run does not continue, install that release on " + v.Self + " manually",
	}
	unknown := func(what, value string) *tracking.Waiting {
		w.Message = fmt.Sprintf("%s runs %s, which does not know the %s %q; a newer release has written it", v.Self, v.Local.Version, what, value)
		return w
	}
	if !slices.Contains(statuses, v.Run.Status) {
		return unknown("status", string(v.Run.Status))
	}
	if !slices.Contains(wishes, v.Run.Wish) {
		return unknown("wish", string(v.Run.Wish))
	}
	for _, t := range v.Run.Turns {
		if !slices.Contains(states, t.State) {
			w.Member = t.Member
			w.Since = t.Since
			return unknown("state of "+t.Member, string(t.State))
		}
	}
	return nil
}
