package turn

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// ListLocalRollback adds this machine's last rollback to the history, unless a run reports it. After an error, the next
// call tries again.
func (t *Turn) ListLocalRollback(ctx context.Context, v *decide.View) {
	saved := t.journal()
	local := saved.Unlisted
	run := &v.Run
	if local.At.IsZero() || run.ID == "" {
		return // no rollback waits to be listed, or the record has no run yet
	}

	inRun := run.ID == local.Run
	if inRun && t.mayStillReportRollback(run, &saved.Bake) {
		return // the run may yet report the rollback, so a later call decides
	}

	reportedByRun := inRun && run.FailedMember == t.Self && run.Reason == reasons.PutBack
	if !reportedByRun {
		if err := t.Record.AddLocalRollback(ctx, run, t.endingOf(local, v)); err != nil {
			t.Log.Warn("cannot add a local rollback to the history", "error", err)
			return
		}
	}

	// If this write fails, a later process merely repeats the entry under the same ID.
	_ = t.Started.Journal.Note(func(j *journal.Journal) { j.Unlisted = journal.LocalRollback{} })
}

// mayStillReportRollback reports whether run, in which this machine has rolled back, may yet report that itself. bake
// is the journal's entry for the observed binary.
func (t *Turn) mayStillReportRollback(run *runstate.Run, bake *journal.Bake) bool {
	if run.Status == tracking.Working {
		return true
	}

	// A finished rollback run is about to fail if the binary that it restored has failed here, so that this member has
	// returned to the one it had left. The exception is a failure that the run tolerates.
	returned := bake.Restored && bake.Failed != ""
	tolerated := slices.ContainsFunc(run.Wave.Failed, func(f runstate.Failure) bool { return f.Member == t.Self })
	return run.Status == tracking.Finished && returned && !tolerated
}

// endingOf returns the entry of the history for a local rollback.
func (t *Turn) endingOf(local journal.LocalRollback, v *decide.View) tracking.Ending {
	sum := sha256.Sum256(fmt.Append(nil, t.rollbackIdentity(local, v.Fleet)))

	// The reason may go on to quote the application, which not every reader of the history may see.
	why, _, _ := strings.Cut(local.Why, ": ")
	ending := tracking.Ending{
		ID:      decide.RunID([8]byte(sum[:])),
		Product: t.Started.Identity.Product,
		Kind:    tracking.KindRollback,
		By:      decide.ByAnalysis,
		Member:  t.Self,
		From:    local.From,
		To:      local.To,
		Started: local.At,
		Ended:   local.At,
		Result:  tracking.EndFinished,
		Text:    fmt.Sprintf("%s rolled back to %s: %s %s", t.Self, local.To, local.From, why),
	}
	if local.Manual {
		ending.By = "put-back"
	}
	if data := t.Data.outcome(v); data.SetAside {
		ending.Data = data
		ending.Data.Run = ending.ID
	}

	// The machine has returned from a restored binary, so the entry is about the rollback that has failed.
	if local.Undone {
		ending.From = local.To
		ending.To = local.From
		ending.Result = tracking.EndFailed
		ending.Reason = reasons.PutBack
		ending.FailedMember = t.Self
		ending.Text = fmt.Sprintf("failed: %s returned to %s: %s %s", t.Self, local.To, local.From, why)
	}
	return ending
}

// rollbackIdentity returns the values that determine the ID of a local rollback in the history. Fleet members that roll
// back from the same release share one entry, or their entries would displace all runs from the history.
func (t *Turn) rollbackIdentity(local journal.LocalRollback, inFleet bool) []string {
	identity := []string{local.Run, local.From, local.To}
	if !inFleet {
		identity = append(identity, t.Self, local.At.Format(time.RFC3339Nano))
	}
	return identity
}
