package journal

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// A Rollback is what the newer binary passes to the one that a rollback run restores. It has its own field, because
// older library versions would judge a Journal.Analysis like an upgrade's, and might undo the rollback.
type Rollback struct {
	Run      string         `json:"run"`  // tracking.Run.Chain
	From     archive.Digest `json:"from"` // the newer binary
	Analysis Analysis       `json:"analysis,omitzero"`

	Compares bool              `json:"compares,omitempty"`  // the replica is compared with those of the newer version
	NoReturn reversal.Obstacle `json:"no_return,omitempty"` // why the member must not return to From
}

// A LocalRollback is a rollback that this machine has performed without a run.
type LocalRollback struct {
	Run    string    `json:"run"` // the last run before it
	From   string    `json:"from"`
	To     string    `json:"to"`
	Why    string    `json:"why"`
	At     time.Time `json:"at"`
	Manual bool      `json:"manual,omitempty"` // an operator has run put-back
}

// maxObservers limits the length of Journal.Observers. It exceeds the number of binaries that are ever kept.
const maxObservers = 8

// NoteObserver records that version observes a rollback to it.
func (j *Journal) NoteObserver(version string) {
	others := slices.DeleteFunc(slices.Clone(j.Observers), func(other string) bool { return other == version })
	j.Observers = append(others[max(0, len(others)-maxObservers+1):], version)
}
