package journal

import (
	"cmp"
	"time"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// A Guard is what a new program has to keep to until it is confirmed. The program
// that it takes the place of writes it down: the new one may be configured
// otherwise, or not come to read its configuration.
type Guard struct {
	Limit      int           `json:"limit"`       // of starts that do not last
	Lasts      time.Duration `json:"lasts"`       // a start that has lived so long
	Confirm    time.Duration `json:"confirm"`     // from a start to its confirmation
	MinHealthy time.Duration `json:"min_healthy"` // for which it must have been well to be left alone
	Companions []string      `json:"companions,omitempty"`

	// ArgsSum tells the arguments of the server: a start of the program with others is
	// none of it. Args are the words themselves, which may have a password among them:
	// they are here only for a program of an earlier version, which knows no sum.
	ArgsSum string   `json:"args_sum,omitempty"`
	Args    []string `json:"args,omitempty"`

	// Dir and Umask are those of the start of the server, for who starts it again from
	// outside: the process shows only what it has made of them since.
	Dir   []byte `json:"dir,omitempty"`
	Umask *int   `json:"umask,omitempty"`

	// Capabilities are those that its process has to have from its file.
	Capabilities capabilities.Set `json:"capabilities,omitempty"`

	// Took is how long the program before took from its start until it was ready; 0
	// if that is not known.
	Took time.Duration `json:"took,omitempty"`

	// Others are the addresses, host and port, of the other voters of the cluster.
	Others []string `json:"others,omitempty"`
}

// ConfirmTimeout is that of the current trial, or else of the last one; 0 if that had no automatic rollback.
func (j Journal) ConfirmTimeout() time.Duration {
	return cmp.Or(j.Guard, j.LastGuard, &Guard{}).Confirm
}

// Found is all that decides what becomes of a start.
type Found struct {
	Runs      swap.Origin // lies at the path of the program
	Phase     phase
	Confirmed bool        // new is
	Spent     bool        // as many starts of new did not last as are allowed
	Unfit     bool        // this start of new is no good, however long it lasts
	Beside    bool        // another process of new is alive
	NoWayBack bool        // by the word of new
	Previous  swap.Origin // lies where the previous program is kept
}

// A recovery is what a start does before anything is opened.
type recovery string

const (
	StartServes     recovery = "serve"              // nothing of ours is in its way
	StartOnTrial    recovery = "serve, on trial"    // count it; it lasts, is confirmed, or counts as one that did not last
	StartDuplicate  recovery = "stay out"           // another process of the same program is on trial
	StartRollsBack  recovery = "put back"           // put the previous program back and start it
	StartRolledBack recovery = "serve, and tell"    // the previous program is back: tell the host and the cluster
	StartStuck      recovery = "serve, no way back" // new is no good, and there is nothing to put back
)

// Recovery is what is to be done: a function of the program at the path, what its
// process is, the journal and the previous program, and of nothing else. The package
// comment has it as a table.
func (f Found) Recovery() recovery {
	onTrial := f.Runs == swap.NewBinary && !f.Confirmed && (f.Phase == PhaseReplacing || f.Phase == PhaseRunning)
	switch {
	case f.Phase == PhaseReturning && f.Runs == swap.OldBinary:
		return StartRolledBack
	case f.Beside && (onTrial || f.Phase == PhaseReturning && f.Runs == swap.NewBinary):
		return StartDuplicate
	case f.Phase == PhaseReturning && f.Runs == swap.NewBinary, onTrial && (f.Spent || f.Unfit):
		if f.NoWayBack || f.Previous != swap.OldBinary {
			return StartStuck
		}
		return StartRollsBack
	case onTrial:
		return StartOnTrial
	}
	return StartServes
}

// NoWay says why nothing is put back.
func (f Found) NoWay() string {
	switch {
	case f.NoWayBack:
		return "the previous binary cannot read its data any more"
	case f.Previous == swap.Missing:
		return "no previous binary is kept to roll back to"
	}
	return "the file kept next to it is not the previous binary"
}
