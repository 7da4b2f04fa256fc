package replica

import (
	"cmp"
	"slices"

	"github.com/leaderlast/leaderlast/internal/limits"
)

// A state on disk may answer any replayed entry with an error, while a state that is rebuilt from the log repeats its
// first results. A replay of the second kind is called exact. Only an upgrade can tell the two apart, because the other
// members then still know their first results.

// Results are like Rejections, but reach further back, and include the replay.
type Results struct {
	Rejections

	Replayed uint64 `json:"replayed,omitempty"` // up to this index, a state on disk may have answered
	Exact    uint64 `json:"exact,omitempty"`    // the member's result of [Observer.ExactReplay] in its last upgrade
}

// Results returns the results of this process. The caller sets Exact.
func (o *Observer) Results() Results {
	return Results{Rejections: o.all.after(0), Replayed: o.ignored.Load()}
}

// ExactReplay returns the index at which the replay of this process ended, or 0 if that replay is not known to be exact.
// witnesses are the first results of other replicas.
//
// earlier is the result of the previous upgrade. It stays while the log has that entry, since a rollback may go back
// several releases.
func (o *Observer) ExactReplay(earlier uint64, witnesses []Rejections) uint64 {
	own := o.Results()
	if own.Replayed == 0 { // a restore has replaced any state on disk
		return o.backlog.Load()
	}

	first := o.all.first.Load()
	if first == 0 || first > own.Replayed { // nothing was replayed
		return 0
	}
	if earlier < first || earlier > own.Replayed {
		earlier = 0
	}

	unexplained := slices.DeleteFunc(own.Indexes, func(index uint64) bool { return index <= earlier || index > own.Replayed })
	if !areConflicts(unexplained, witnesses) {
		return 0
	}
	return cmp.Or(earlier, own.Replayed)
}

// areConflicts reports whether witnesses have rejected enough of those entries too, and have applied none.
func areConflicts(rejected []uint64, witnesses []Rejections) bool {
	confirmed := 0
	for _, index := range rejected {
		diverged, shared := Rejections{Indexes: []uint64{index}}.Compare(witnesses...)
		if diverged > 0 {
			return false
		}
		if shared > 0 {
			confirmed++
		}
	}
	return confirmed >= min(len(rejected), limits.ConfirmedConflicts)
}

// RejectedInReplay returns the first entry that this process has rejected and witness has applied, or 0. proof is false
// if a state on disk could explain that.
func (o *Observer) RejectedInReplay(witness Results) (index uint64, proof bool) {
	if !o.Rebuilt() {
		return 0, false
	}

	own := o.Results()
	index, _ = own.Compare(witness.Rejections)
	if index == 0 {
		return 0, false
	}

	witnessCounts := index > witness.Replayed || witness.Exact > 0
	ownCounts := index > own.Replayed || o.agreesBeforeUpgrade(own, witness, index)
	return index, witnessCounts && ownCounts
}

// agreesBeforeUpgrade reports whether this process has replayed the entries from before the witness's upgrade exactly.
// diverged is the first entry on which the two are known to differ.
func (o *Observer) agreesBeforeUpgrade(own, witness Results, diverged uint64) bool {
	upgrade := witness.Exact
	if upgrade == 0 || o.all.first.Load() > upgrade || diverged <= upgrade {
		return false
	}

	noErrors := o.all.firstRejected.Load() > upgrade
	compared := own.Since < upgrade && witness.Since < upgrade
	return noErrors || compared
}
