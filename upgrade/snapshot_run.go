package upgrade

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A SnapshotRun is an upgrade or rollback as a [Snapshot] shows it.
type SnapshotRun struct {
	// ID identifies the run.
	ID string
	// Kind is [tracking.KindUpgrade] or [tracking.KindRollback].
	Kind string
	// Status is the overall state of the run.
	Status tracking.Status
	// From is the version before the run.
	From string
	// To is the version that the run installs.
	To string
	// Reason is the machine-readable cause of a failure or cancellation.
	Reason string

	// Started is when the run started, or zero before that.
	Started time.Time
	// Ended is when the run ended with any result, or zero before that.
	Ended time.Time
	// PausedAt is when the run was paused. It is zero unless the run is paused now.
	PausedAt time.Time
	// Waiting is the most significant reason why the run is not progressing, or nil.
	Waiting *tracking.Waiting

	// Turns holds the progress of the members that are upgrading now, each with its own wait.
	Turns []tracking.Turn
	// MemberTimeout is the time limit of each turn.
	MemberTimeout time.Duration
	// Wave is the progress of a run that upgrades members in batches, or nil.
	Wave *SnapshotWave

	// Analyzed reports that canary analysis has judged a member of this run.
	Analyzed bool
	// Log holds the newest events of the run, oldest first.
	Log []tracking.Line
}

// A SnapshotWave is the progress of a [SnapshotRun] that upgrades members in batches.
type SnapshotWave struct {
	// Number is the number of the most recent wave, from 1. It is 0 before the first member begins.
	Number int
	// Failed is the number of failed members that the run has tolerated, in all waves.
	Failed int
}

// A SnapshotTurn is the result of a member's last upgrade or rollback, as a [Snapshot] shows it.
type SnapshotTurn struct {
	// Run is the ID of the run that the turn belonged to.
	Run string
	// State is [tracking.Done], [tracking.Skipped] or [tracking.TurnFailed].
	State tracking.State
	// Took is the duration of the turn.
	Took time.Duration
	// Away is how long clients could not reach the member during its restart.
	Away time.Duration
}

// snapshotOfRun returns what a Snapshot shows of run.
func snapshotOfRun(run *runstate.Run) SnapshotRun {
	s := SnapshotRun{
		ID:            run.ID,
		Kind:          run.Kind,
		Status:        run.Status,
		From:          run.From,
		To:            run.Archive.Version,
		Reason:        run.Reason,
		Started:       run.Started,
		Ended:         run.Ended,
		Waiting:       run.WaitsFor(),
		Turns:         slices.Clone(run.Turns),
		MemberTimeout: run.Rules.MemberTimeout,
		Analyzed:      run.Analyzed().Evidence != nil,
		Log:           run.Log,
	}
	if run.Wish == tracking.Pause {
		s.PausedAt = run.PausedAt
	}
	if run.Wave.Of != "" {
		s.Wave = &SnapshotWave{Number: run.Wave.Number, Failed: len(run.Wave.Failed)}
	}

	// While only one member is upgrading, the record keeps its wait in the run.
	for i, turn := range s.Turns {
		if run.Waiting != nil && run.Waiting.Member == turn.Member {
			s.Turns[i].Waiting = run.Waiting
		}
	}
	return s
}
