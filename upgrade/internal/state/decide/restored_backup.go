package decide

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// restored reports whether the record was restored from a backup: its run is under way, although the local journal
// shows that the run has ended.
func (v *View) restored() bool { return v.Local.RunEndedInJournal && UnderWay(&v.Run) }

// endRestored fails a run that reappeared from a backup, and drops any pending pause, cancellation or rollback. Any
// member that notices does this, because the coordinator may be a new machine. The message lists no versions, since the
// reports are as old as the run.
func (v *View) endRestored() Step {
	run := v.Draft()
	run.Status = tracking.Failed
	run.Phase = ""
	run.Reason = reasons.RecordRestored
	run.Ended = v.Now
	run.Turns = nil
	run.Wish = tracking.Go
	run.Back = runstate.Back{}

	run.LastState = fmt.Sprintf("run %s reappeared when a backup of the record was restored; "+
		"the journal of %s shows that it had ended, so it does not continue", run.ID, v.Self)
	run.FinalState = "failed: " + run.LastState +
		". Next: check what each member runs; then remove this run with unstage."
	run.Add(v.Now, v.Self, "run.failed", run.FinalState)
	return writeRun(run)
}
