package replica

// Results are like Rejections, but reach further back, and include the replay.
type Results struct {
	Rejections

	// First is the first entry that the process has applied. A restored binary of library version 0.7.0 holds its
	// rollback only for later entries, and not at all without this field.
	First uint64 `json:"exact,omitempty"`
}

// Results returns the results of this process.
func (o *Observer) Results() Results {
	return Results{Rejections: o.all.after(0), First: o.all.first.Load()}
}

// RejectedInReplay returns the first entry that this process has rejected and witness has applied, or 0. mayBeOnDisk
// reports that the process may have found the entry's effect in a state on disk, and have rejected it for that reason.
func (o *Observer) RejectedInReplay(witness Results) (index uint64, mayBeOnDisk bool) {
	index, _ = o.Results().Compare(witness.Rejections)
	return index, index > 0 && index <= o.ignored.Load()
}
