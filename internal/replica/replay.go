package replica

import (
	"slices"
	"sync/atomic"
)

// allResults are the results of a process including those of its replay, which Rejections may omit.
type allResults struct {
	firstApplied, firstRejected atomic.Uint64 // 0 before

	count    atomic.Uint64
	rejected [maxRejections]atomic.Uint64 // the latest ones
}

func (a *allResults) add(index uint64, result any) {
	if _, failed := result.(error); !failed {
		if a.firstApplied.Load() == 0 {
			a.firstApplied.Store(index)
		}
		return
	}

	a.firstRejected.CompareAndSwap(0, index)
	a.rejected[a.count.Load()%maxRejections].Store(index)
	a.count.Add(1)
}

func (a *allResults) reset() {
	a.firstApplied.Store(0)
	a.firstRejected.Store(0)
	a.count.Store(0)
}

// RejectedInReplay returns an entry that this process has rejected and witness has applied, or 0.
//
// A state on disk may answer any replayed entry with an error. So the result is proof only if the entries from before
// the witness started were all replayed without one: the errors then begin with what its version wrote.
func (o *Observer) RejectedInReplay(witness Rejections) (index uint64, proof bool) {
	if !o.Rebuilt() {
		return 0, false
	}

	var own Rejections
	for i := range min(o.all.count.Load(), maxRejections) {
		own.Indexes = append(own.Indexes, o.all.rejected[i].Load())
	}
	slices.Sort(own.Indexes)

	index, _ = own.Compare(witness)

	applied := o.all.firstApplied.Load()
	replaysCleanly := applied != 0 && applied <= witness.Since && o.all.firstRejected.Load() > witness.Since
	return index, index > 0 && replaysCleanly
}
