package replica

import (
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

func everyTenth(index uint64) bool { return index%10 == 0 }

// firstResults returns the results of a replica that has rejected the entries in (since, last] that rejects selects.
func firstResults(since, last uint64, rejects func(index uint64) bool) Rejections {
	r := Rejections{Since: since, Last: last}
	for index := since + 1; index <= last; index++ {
		if rejects(index) {
			r.Indexes = append(r.Indexes, index)
		}
	}
	return r
}

func TestExactReplay(t *testing.T) {
	const end = 1000
	for name, test := range map[string]struct {
		rejects func(uint64) bool
		witness Rejections
		earlier uint64
		want    uint64
	}{
		"no errors need no witness":  {rejects: only(), want: end},
		"all errors are confirmed":   {rejects: only(7), witness: firstResults(0, end, only(7)), want: end},
		"enough are confirmed":       {rejects: everyTenth, witness: firstResults(800, end, everyTenth), want: end},
		"too few are confirmed":      {rejects: everyTenth, witness: firstResults(810, end, everyTenth), want: 0},
		"a witness has applied one":  {rejects: only(7, 8), witness: firstResults(0, end, only(7)), want: 0},
		"an earlier upgrade stands":  {rejects: only(7), earlier: 500, want: 500},
		"but not after a new error":  {rejects: only(7, 600), earlier: 500, want: 0},
		"nor if the log was renewed": {rejects: only(), earlier: 5000, want: end},
	} {
		o := replay(New(nil, true), end, test.rejects)
		if got := o.ExactReplay(test.earlier, []Rejections{test.witness}); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}

func TestReplayAfterARestoreIsExact(t *testing.T) {
	if got := replay(restored(t), 1000, everyTenth).ExactReplay(0, nil); got != 1000 {
		t.Errorf("got %d, want 1000", got)
	}
}

func TestRejectedInReplay(t *testing.T) {
	const upgrade, end = 500, 10000
	results := firstResults(0, end, only(70, 700))
	exact := Results{Rejections: results, Replayed: upgrade, Exact: upgrade}
	inexact := Results{Rejections: results, Replayed: upgrade}
	after := func(first uint64) func(uint64) bool {
		return func(index uint64) bool { return index >= first }
	}
	const firstRemembered = end - maxResults + 1

	for name, test := range map[string]struct {
		observer  *Observer
		rejects   func(uint64) bool
		witness   Results
		wantIndex uint64
		wantProof bool
	}{
		"shared conflicts":    {rejects: only(70, 700), witness: exact},
		"a new kind of entry": {rejects: only(70, 700, 800), witness: exact, wantIndex: 800, wantProof: true},
		"the witness has restarted since": {
			rejects: only(70, 700, 800), witness: Results{Rejections: results, Replayed: 900, Exact: upgrade},
			wantIndex: 800, wantProof: true,
		},
		"more new entries than are remembered": {
			rejects: after(800), witness: exact,
			wantIndex: firstRemembered, wantProof: true,
		},
		"after a restore": {
			observer: restored(t), rejects: only(70, 800), witness: inexact,
			wantIndex: 800, wantProof: true,
		},

		"the state is known to be on disk":  {observer: New(nil, false), rejects: only(800), witness: exact},
		"the witness's replay is not exact": {rejects: only(70, 700, 800), witness: inexact, wantIndex: 800},
		"an error before the upgrade":       {rejects: only(70, 71, 800), witness: exact, wantIndex: 71},
		"errors before the upgrade are forgotten": {
			rejects: after(1), witness: exact,
			wantIndex: firstRemembered,
		},
		"the witness may have skipped a conflict": {
			observer: restored(t), rejects: only(80), witness: inexact,
			wantIndex: 80,
		},
	} {
		o := test.observer
		if o == nil {
			o = New(nil, true)
		}

		index, proof := replay(o, end, test.rejects).RejectedInReplay(test.witness)
		if index != test.wantIndex || proof != test.wantProof {
			t.Errorf("%s: entry %d, proof %v; want %d, %v", name, index, proof, test.wantIndex, test.wantProof)
		}
	}
}
