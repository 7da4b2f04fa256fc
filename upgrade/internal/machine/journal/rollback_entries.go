package journal

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// A Rollback is what the newer binary passes to the one that a rollback run restores.
type Rollback struct {
	Run      string         `json:"run"`  // runstate.Run.Chain
	From     archive.Digest `json:"from"` // the newer binary
	Analysis Analysis       `json:"analysis,omitzero"`

	Compares bool            `json:"compares,omitempty"` // the replica is compared with those of the newer version
	Results  json.RawMessage `json:"results,omitempty"`  // the replica.Results of From, if Compares is set

	// NoReturn is why the member must not return to From. From decides that, because it knows its alarms and the
	// operator's options. The restored binary may crash before it reaches the record.
	NoReturn reversal.Obstacle `json:"no_return,omitempty"`
}

// A LocalRollback is a rollback that this machine has performed without a run.
type LocalRollback struct {
	Run    string    `json:"run"` // the last run before it
	From   string    `json:"from"`
	To     string    `json:"to"`
	Why    string    `json:"why"`
	At     time.Time `json:"at"`
	Manual bool      `json:"manual,omitempty"` // an operator has run put-back
	Undone bool      `json:"undone,omitempty"` // it is the return from a local rollback to From
}

// An Observer is a version that has had a turn here, and would observe a rollback to it.
type Observer struct {
	Version string   `json:"version"`
	Routes  []string `json:"routes,omitempty"` // hashes of the routes that it has served, here or as the leader
}

const (
	maxObservers = 8   // exceeds the number of binaries that are kept
	maxRoutes    = 256 // for each Observer: the routes of one follower and one leader
)

// Observer returns the entry of version in j.Observers, or nil.
func (j Journal) Observer(version string) *Observer {
	i := slices.IndexFunc(j.Observers, func(o Observer) bool { return o.Version == version })
	if i < 0 {
		return nil
	}
	return &j.Observers[i]
}

// NoteObserver records that version observes a rollback to it, and that it has served routes.
func (j *Journal) NoteObserver(version string, routes []string) {
	next := Observer{Version: version, Routes: slices.Clone(routes)}

	// Keep the routes that the version has served earlier, as far as they fit.
	if earlier := j.Observer(version); earlier != nil {
		for _, route := range earlier.Routes {
			if len(next.Routes) < maxRoutes && !slices.Contains(next.Routes, route) {
				next.Routes = append(next.Routes, route)
			}
		}
	}

	others := slices.DeleteFunc(slices.Clone(j.Observers), func(o Observer) bool { return o.Version == version })
	j.Observers = append(lastN(others, maxObservers-1), next)
}
