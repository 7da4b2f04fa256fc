package journal

import (
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// Found holds all the facts that determine what a starting process does.
type Found struct {
	Runs      swap.Origin // the installed binary
	Phase     phase
	Confirmed bool        // the new binary is confirmed
	Spent     bool        // the new binary has used up its allowed starts
	Unfit     bool        // this process has the wrong version or lacks capabilities
	Beside    bool        // another process of the new binary is running
	NoWayBack bool        // the new binary has forbidden a rollback
	Previous  swap.Origin // the file kept as the previous binary
}

// A recovery is the action that a starting process takes before the application opens anything.
type recovery string

const (
	StartServes     recovery = "serve"              // start normally
	StartOnTrial    recovery = "serve, on trial"    // count this start
	StartDuplicate  recovery = "duplicate"          // another process of the same binary is on trial
	StartRollsBack  recovery = "roll back"          // restore the previous binary and start it
	StartRolledBack recovery = "serve, rolled back" // report the finished rollback to application and cluster
	StartStuck      recovery = "serve, stuck"       // the new binary has failed, but cannot be rolled back
)

// Recovery decides what a starting process must do: serve, continue a trial, roll back, and so on. It depends only on
// f. The package documentation shows it as a table.
func (f Found) Recovery() recovery {
	rollbackBegun := f.Phase == PhaseReturning
	if rollbackBegun && f.Runs == swap.OldBinary {
		return StartRolledBack // the rollback has already restored the old binary
	}

	if f.Runs != swap.NewBinary {
		return StartServes // only the new binary is judged
	}
	installed := f.Phase == PhaseReplacing || f.Phase == PhaseRunning
	onTrial := installed && !f.Confirmed
	if !onTrial && !rollbackBegun {
		return StartServes // the new binary has no trial or rollback to finish
	}

	// A start beside a running process is no evidence of failure.
	if f.Beside {
		return StartDuplicate
	}

	// The new binary has failed if its rollback has begun, it has spent its allowed starts, or this process is unfit
	// (has the wrong version or lacks capabilities).
	failed := rollbackBegun || f.Spent || f.Unfit
	if !failed {
		return StartOnTrial
	}

	failure := consequence.Case{
		Finding:    consequence.KeepsCrashing,
		Phase:      consequence.Trial,
		Reversible: f.Reversal().Allows(),
	}
	if failure.Action() != consequence.RollBack {
		return StartStuck // the previous binary is gone, or cannot read the data any more
	}
	return StartRollsBack
}

// WhyNoRollback returns a message that explains why a rollback is impossible.
func (f Found) WhyNoRollback() string {
	switch {
	case f.Reversal().Reason == reversal.Migrated:
		return "the previous binary cannot read its data any more"
	case f.Previous == swap.Missing:
		return "no previous binary is kept to roll back to"
	}
	return "the file kept next to it is not the previous binary"
}
