package replica

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"
)

func restore(o *Observer, result error) {
	_ = o.Restore(io.NopCloser(strings.NewReader("state")), func(r io.ReadCloser) error {
		_, _ = io.ReadAll(r)
		return result
	})
}

// A state machine that has kept its state may answer replayed entries with errors.
func TestReplayIsEvidenceOnlyAfterARestore(t *testing.T) {
	for _, tc := range []struct {
		machine  Checksummer
		restored bool
		want     []uint64
	}{{nil, false, []uint64{6}}, {nil, true, []uint64{5, 6}}, {summing{}, true, []uint64{6}}} {
		o := New(tc.machine, false)
		if tc.restored {
			restore(o, nil)
		}
		o.Replays(5)
		o.Applied(5, errRejected)
		o.Applied(6, errRejected)
		if got := o.Rejections().Indexes; !slices.Equal(got, tc.want) {
			t.Errorf("%+v: rejected %v", tc, got)
		}
	}
}

func TestSnapshotsArePostponedFromTheReplay(t *testing.T) {
	PostponeFromReplay(time.Hour)
	defer PostponeFromReplay(0)
	o := New(nil, true)
	recovery := o.Snapshotting()
	o.Replays(5)
	if replay := o.Snapshotting(); recovery != nil || replay != ErrPostponed {
		t.Errorf("a snapshot before the replay: %v; during it: %v", recovery, replay)
	}
}

type summing struct{}

func (summing) Checksum() (string, []byte, error) { return "none", nil, nil }

func TestOnlyTheStartAdvances(t *testing.T) {
	o := New(nil, true)
	expect := func(what string, want bool, do func()) {
		t.Helper()
		process.advanced.Store(0)
		if do(); Advancing() != want {
			t.Errorf("%s counts as progress: %t", what, !want)
		}
	}
	expect("a restore", true, func() { restore(o, nil) })
	o.Replays(5)
	expect("a replayed entry", true, func() { o.Applied(5, nil) })
	expect("a new entry", false, func() { o.Applied(6, nil) })
	done := o.CatchesUp(8)
	expect("an entry that the leader was ahead by", true, func() { o.Applied(8, nil) })
	done()
	o.CatchesUp(9)
	expect("an entry after the start", false, func() { o.Applied(9, nil) })
	expect("a restore after the start", false, func() { restore(o, nil) })
}

func TestRestored(t *testing.T) {
	o := New(nil, true)
	var got []string
	for _, result := range []error{nil, errRejected, nil} {
		got = append(got, o.Restored())
		restore(o, result)
	}
	if got, want := append(got, o.Restored()), []string{"", RestoreOK, RestoreFailed, RestoreFailed}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A wrapper is like the reader that raft passes to Restore.
type wrapper struct{ io.ReadCloser }

func (w wrapper) WrappedReadCloser() io.ReadCloser { return w.ReadCloser }

func TestRestoreKeepsTheReadersMethods(t *testing.T) {
	source := io.NopCloser(strings.NewReader("state"))
	_ = New(nil, true).Restore(wrapper{source}, func(r io.ReadCloser) error {
		_, _ = io.ReadAll(r)
		if got := r.(*snapshotReader); got.WrappedReadCloser() != source || got.Count() != 5 {
			t.Errorf("it wraps %v, and has counted %d bytes", got.WrappedReadCloser(), got.Count())
		}
		return nil
	})
}
