package replica

import (
	"encoding/json"
	"errors"
	"io"
	"slices"
	"testing"
)

// replay applies the entries up to last to o as its replay, and rejects those that rejects selects.
func replay(o *Observer, last uint64, rejects func(index uint64) bool) *Observer {
	o.Replays(last)
	for index := uint64(1); index <= last; index++ {
		var result error
		if rejects(index) {
			result = errors.New("rejected")
		}
		o.Applied(index, result)
	}
	return o
}

// restored returns an Observer whose state machine has restored a snapshot.
func restored(t *testing.T) *Observer {
	o := New(nil, true)
	if err := o.Restore(nil, func(io.ReadCloser) error { return nil }); err != nil {
		t.Fatal(err)
	}
	return o
}

func only(indexes ...uint64) func(uint64) bool {
	return func(index uint64) bool { return slices.Contains(indexes, index) }
}

func TestRejectedInReplay(t *testing.T) {
	const end = 10000
	witness := replay(New(nil, true), end, only(70, 700)).Results()

	for name, test := range map[string]struct {
		observer      *Observer
		rejects       func(uint64) bool
		wantIndex     uint64
		wantMayBeDisk bool
	}{
		"shared conflicts":    {observer: New(nil, true), rejects: only(70, 700)},
		"a new kind of entry": {observer: New(nil, true), rejects: only(70, 800), wantIndex: 800, wantMayBeDisk: true},
		"the application keeps its snapshots": {
			observer: New(nil, false), rejects: only(800),
			wantIndex: 800, wantMayBeDisk: true,
		},
		"more entries than are remembered": {
			observer: New(nil, true), rejects: func(uint64) bool { return true },
			wantIndex: end - maxResults + 1, wantMayBeDisk: true,
		},
		"after a restore": {observer: restored(t), rejects: only(70, 800), wantIndex: 800},
	} {
		index, mayBeOnDisk := replay(test.observer, end, test.rejects).RejectedInReplay(witness)
		if index != test.wantIndex || mayBeOnDisk != test.wantMayBeDisk {
			t.Errorf("%s: entry %d, on disk %v; want %d, %v", name, index, mayBeOnDisk, test.wantIndex, test.wantMayBeDisk)
		}
	}
}

// Without the key "exact", a rollback to library version 0.7.0 would only warn of lost writes.
func TestResultsForOlderLibraries(t *testing.T) {
	o := New(nil, true)
	o.Applied(3, nil)
	o.Applied(4, errRejected)
	o.Applied(5, reply{err: errRejected})

	got, err := json.Marshal(o.Results())
	want := `{"since":2,"last":5,"indexes":[4],"sees_fields":true,"in_fields":[5],"exact":3}`
	if err != nil || string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
