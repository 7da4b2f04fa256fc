package journal

import (
	"time"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// A Guard holds the limits that a new binary must meet until it is confirmed. The old binary writes them, because the
// new one may be configured differently or fail before reading its configuration.
type Guard struct {
	Limit      int           `json:"limit"`             // number of short-lived starts that causes a rollback
	Lasts      time.Duration `json:"lasts"`             // a start that lives this long is not short-lived
	Confirm    time.Duration `json:"confirm"`           // time allowed from a start to its confirmation
	MinHealthy time.Duration `json:"min_healthy"`       // time for which the binary must stay healthy
	Longest    time.Duration `json:"longest,omitempty"` // limit for a start whose restore or replay advances
	Companions []string      `json:"companions,omitempty"`

	// ArgsSum identifies the server's command line; a start with other arguments is not the server. Args holds the
	// arguments themselves, which may include a password, and is set only for older library versions that lack ArgsSum.
	ArgsSum string   `json:"args_sum,omitempty"`
	Args    []string `json:"args,omitempty"`

	// Dir and Umask are the server's working directory and umask at startup, for restarting it from outside. The
	// process may have changed both since.
	Dir   []byte `json:"dir,omitempty"`
	Umask *int   `json:"umask,omitempty"`

	// Capabilities are the file capabilities that the new process must have.
	Capabilities capabilities.Set `json:"capabilities,omitempty"`

	// Took is the time that the old binary needed to become ready, or 0 if unknown.
	Took time.Duration `json:"took,omitempty"`

	// Others are the addresses, host and port, of the other voters of the cluster.
	Others []string `json:"others,omitempty"`
}

// ConfirmTimeout returns the time limit of the current trial, or else of the last one. It is 0 if that trial had no
// automatic rollback.
func (j Journal) ConfirmTimeout() time.Duration {
	return j.latestGuard().Confirm
}

// latestGuard returns the Guard of the current turn, or else of the last one. Without either, the result is empty.
func (j *Journal) latestGuard() *Guard {
	switch {
	case j.Guard != nil:
		return j.Guard
	case j.LastGuard != nil:
		return j.LastGuard
	default:
		return &Guard{}
	}
}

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
	returning := f.Phase == PhaseReturning
	if returning && f.Runs == swap.OldBinary {
		return StartRolledBack
	}

	// Only the new binary is judged, and only during its trial or an unfinished rollback.
	if f.Runs != swap.NewBinary {
		return StartServes
	}
	installed := f.Phase == PhaseReplacing || f.Phase == PhaseRunning
	onTrial := installed && !f.Confirmed
	if !onTrial && !returning {
		return StartServes
	}

	// A start beside a running process is no evidence of failure.
	if f.Beside {
		return StartDuplicate
	}

	failed := returning || f.Spent || f.Unfit
	if !failed {
		return StartOnTrial
	}
	if !f.Reversal().Allows() {
		return StartStuck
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
