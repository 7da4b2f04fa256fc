package tracking

import "time"

// A Restart is a rolling restart: the members start the binary at their path, one at a time. A drain is a Restart of one
// member that someone else stops. It is stored beside the last run, and changes no other field of it but Superseded. Its
// size does not depend on the number of members.
type Restart struct {
	// ID uniquely identifies the rolling restart.
	ID string `json:"id"`

	// Status is [Working], [Finished] or [Failed].
	Status Status `json:"status"`

	// Wish is the desired state: [Go] to continue, or [Cancel].
	Wish Wish `json:"wish,omitempty"`

	// By identifies the caller that requested the restart.
	By string `json:"by,omitempty"`

	// Note is the comment of the caller that requested the restart.
	Note Note `json:"note,omitzero"`

	// Started is when the rolling restart began.
	Started time.Time `json:"started_at"`

	// Ended is when the rolling restart finished or failed.
	Ended time.Time `json:"ended_at,omitzero"`

	// CancelledBy identifies the caller that cancelled the restart, if any.
	CancelledBy string `json:"cancelled_by,omitempty"`

	// Rules holds the limits and options of the restart.
	Rules Rules `json:"rules"`

	// Overrides lists the IDs of the checks that are skipped.
	Overrides []string `json:"overrides,omitempty"`

	// Named lists the members that the caller asked to restart. It is empty if all members restart.
	Named []string `json:"named,omitempty"`

	// Pending lists the members that have yet to restart, including the current one. See also After.
	Pending []string `json:"pending,omitempty"`

	// After is set if too many members are pending to list them. Those whose IDs sort after it are then pending too.
	After string `json:"after,omitempty"`

	// Done is the number of members that have restarted.
	Done int `json:"done"`

	// Total is the number of members that have restarted or are pending.
	Total int `json:"total"`

	// Turn is the progress of the member that is restarting. It passes through Granted, Prepared (drained, and
	// requesting its restart), Restarting, Rejoining and Accepted. After a failure it is the failed turn, if any.
	Turn *Turn `json:"turn,omitempty"`

	// Waiting explains why the restart is not progressing, or is nil.
	Waiting *Waiting `json:"waiting,omitempty"`

	// Reason is a CamelCase code for the cause of a failure, or "Cancelled" after a cancellation.
	Reason string `json:"reason,omitempty"`

	// Result describes how the restart ended, for the operator.
	Result string `json:"result,omitempty"`

	// Do advises the operator what to do after a failure.
	Do string `json:"do,omitempty"`

	// Cut lists the requests, connections and jobs that the restart has aborted, or is nil.
	Cut *CutWork `json:"cut,omitempty"`

	// Series is the ID of the first in a sequence of restarts, of which each began after the one before had finished
	// without a cancellation. It shows the success of a restart that a later one has replaced.
	Series string `json:"series,omitempty"`

	// Installed means that the members start the file at their path, even if that is another binary. Turn.Digest is then
	// the digest of that file, and Turn.From the version that it replaces.
	Installed bool `json:"installed,omitempty"`

	// AllowDowngrade lets that file have an older version.
	AllowDowngrade bool `json:"allow_downgrade,omitempty"`

	// NoWayBack is the digest of the latest such file that has made the data unusable for older versions.
	NoWayBack string `json:"no_way_back,omitempty"`

	// Skipped is how many of Done already ran their file, and were not restarted.
	Skipped int `json:"skipped,omitempty"`

	// Stagger is the time between the end of one member's restart and the next member's turn.
	Stagger time.Duration `json:"stagger_ns,omitempty"`

	// Drain means that the one member in Named does not restart itself. It leaves service, and someone else stops it.
	Drain bool `json:"drain,omitempty"`

	// Reserved is when that member was permitted to stop, or zero before. From then on, the drain ends only with a
	// healthy new process or a cancellation.
	Reserved time.Time `json:"reserved_at,omitzero"`

	// RollbackWaits means that this drain was in the way of a rollback, which goes before the next drain.
	RollbackWaits bool `json:"rollback_waits,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

// InProgress reports whether r has begun and not ended. r may be nil.
func (r *Restart) InProgress() bool { return r != nil && r.Status == Working }
