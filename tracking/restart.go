package tracking

import "time"

// A Restart is a rolling restart: the members start their running binary again, one at a time. It is stored beside the
// last run, whose other fields it does not change. Its size does not depend on the number of members.
type Restart struct {
	ID      string    `json:"id"`
	Status  Status    `json:"status"`         // Working, Finished or Failed
	Wish    Wish      `json:"wish,omitempty"` // Go or Cancel
	By      string    `json:"by,omitempty"`
	Note    Note      `json:"note,omitzero"`
	Started time.Time `json:"started_at"`
	Ended   time.Time `json:"ended_at,omitzero"`

	CancelledBy string `json:"cancelled_by,omitempty"`

	Rules     Rules    `json:"rules"`
	Overrides []string `json:"overrides,omitempty"` // IDs of the checks that are skipped
	Named     []string `json:"named,omitempty"`     // the members that the request names; empty if it is for all

	// Pending are the next members, including the one that has the turn. If there are too many to list, the members
	// whose IDs sort after After are pending too.
	Pending []string `json:"pending,omitempty"`
	After   string   `json:"after,omitempty"`

	Done  int `json:"done"`  // members that were restarted
	Total int `json:"total"` // members that are done or pending

	// Turn passes through Granted, Prepared (drained, and requesting its restart), Restarting, Rejoining and Accepted.
	// After a failure it is the turn that has failed, if any.
	Turn    *Turn    `json:"turn,omitempty"`
	Waiting *Waiting `json:"waiting,omitempty"`

	Reason string   `json:"reason,omitempty"` // why it failed, in CamelCase; "Cancelled" after a cancellation
	Result string   `json:"result,omitempty"` // how it ended, for the operator
	Do     string   `json:"do,omitempty"`     // what the operator should do after a failure
	Cut    *CutWork `json:"cut,omitempty"`    // requests, connections and jobs that it has aborted

	Extra Extra `json:"-"`
}

// InProgress reports whether r has begun and not ended. r may be nil.
func (r *Restart) InProgress() bool { return r != nil && r.Status == Working }
