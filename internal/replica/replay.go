package replica

import "sync/atomic"

// firstResults are the earliest results of a process, including those of its replay, which Rejections may omit.
type firstResults struct {
	applied  atomic.Uint64 // the first index that succeeded; 0 before
	count    atomic.Uint64
	rejected [maxRejections]atomic.Uint64
}

func (f *firstResults) add(index uint64, result any) {
	if _, failed := result.(error); !failed {
		if f.applied.Load() == 0 {
			f.applied.Store(index)
		}
		return
	}
	if n := f.count.Load(); n < maxRejections {
		f.rejected[n].Store(index)
		f.count.Store(n + 1)
	}
}

// RejectedInReplay returns the first entry that this process has rejected and witness has applied, or 0.
//
// A state on disk may answer any replayed entry with an error. So the result is 0 unless the replay of the entries from
// before the witness started has succeeded entirely: the errors then begin with what its version wrote.
func (o *Observer) RejectedInReplay(witness Rejections) uint64 {
	var own Rejections
	for i := range o.first.count.Load() {
		own.Indexes = append(own.Indexes, o.first.rejected[i].Load())
	}
	if len(own.Indexes) == 0 || !o.Rebuilt() {
		return 0
	}

	applied := o.first.applied.Load()
	replaysCleanly := applied != 0 && applied <= witness.Since && own.Indexes[0] > witness.Since
	if !replaysCleanly {
		return 0
	}
	diverged, _ := own.Compare(witness)
	return diverged
}
