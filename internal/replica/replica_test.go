package replica

import (
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var errRejected = errors.New("rejected")

// applied returns the results of a state machine that has applied the entries from..to, and rejected those in bad.
func applied(from, to uint64, bad func(uint64) bool) Rejections {
	o := New(nil, true)
	for i := from; i <= to; i++ {
		if bad(i) {
			o.Applied(i, errRejected)
		} else {
			o.Applied(i, "a reply")
		}
	}
	return o.Rejections()
}

func TestCompare(t *testing.T) {
	none, all := func(uint64) bool { return false }, func(uint64) bool { return true }
	seventh := func(i uint64) bool { return i == 7 }
	for name, c := range map[string]struct {
		own              Rejections
		others           []Rejections
		diverged, shared uint64
	}{
		"another applied it":       {applied(1, 9, seventh), []Rejections{applied(1, 9, none)}, 7, 0},
		"one of two rejected it":   {applied(1, 9, seventh), []Rejections{applied(1, 9, none), applied(1, 9, seventh)}, 0, 7},
		"another is behind":        {applied(1, 9, seventh), []Rejections{applied(1, 6, none)}, 0, 0},
		"another began later":      {applied(1, 9, seventh), []Rejections{applied(8, 9, none)}, 0, 0},
		"another has forgotten it": {applied(1, 9, seventh), []Rejections{applied(1, 5000, all)}, 0, 0},
		"more than are remembered": {applied(1, 5000, all), []Rejections{applied(1, 5000, none)}, 5000 - maxRejections + 1, 0},
		"only another rejected it": {applied(1, 9, none), []Rejections{applied(1, 9, seventh)}, 0, 0},
	} {
		if diverged, shared := c.own.Compare(c.others...); diverged != c.diverged || shared != c.shared {
			t.Errorf("%s: diverged %d and shared %d, want %d and %d", name, diverged, shared, c.diverged, c.shared)
		}
	}
}

// A reader that misses a rejected entry would report it as applied, and cause the rollback of a good release.
func TestReadersMissNothing(t *testing.T) {
	random, bad := rand.New(rand.NewPCG(1, 2)), make([]bool, 200_000)
	for i := range bad {
		bad[i] = random.IntN(3) > 0
	}
	o := New(nil, true)
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		for i := 1; i < len(bad); i++ {
			o.Applied(uint64(i), map[bool]any{true: errRejected}[bad[i]])
		}
	})
	for r := (Rejections{}); r.Last < uint64(len(bad)-1); {
		r = o.Rejections()
		want := 0
		for i := r.Since + 1; i <= r.Last; i++ {
			if bad[i] {
				want++
			}
		}
		if len(r.Indexes) != want {
			t.Fatalf("%d rejected in (%d, %d], want %d", len(r.Indexes), r.Since, r.Last, want)
		}
	}
}

func TestRestoreForgetsRejections(t *testing.T) {
	o := New(nil, false)
	o.Applied(3, errRejected)
	_ = o.Restore(nil, func(io.ReadCloser) error { return nil })
	o.Applied(9, nil)
	if r := o.Rejections(); r.Since != 8 || len(r.Indexes) != 0 || !o.Rebuilt() {
		t.Errorf("%+v, rebuilt: %v", r, o.Rebuilt())
	}
}

func TestSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := New(nil, true)
		if o.Snapshotted(0) || o.Snapshotting() != nil || !o.Snapshotted(0) {
			t.Fatal("the first snapshot was not noted")
		}
		o.Postpone(time.Now().Add(time.Minute))
		o.Applied(1, errRejected)
		if err := o.Snapshotting(); !errors.Is(err, ErrPostponed) || o.Snapshotted(1) {
			t.Errorf("while postponed: %v", err)
		}
		time.Sleep(time.Minute)
		if err := o.Snapshotting(); err != nil || !o.Snapshotted(1) {
			t.Errorf("afterwards: %v", err)
		}
	})
}

func TestTakeOneExemptsOneSnapshot(t *testing.T) {
	o := New(nil, true)
	o.Postpone(time.Now().Add(time.Hour))
	o.HasSnapshot = func() bool { return true }
	o.Take = func() error {
		if err := o.Snapshotting(); err != nil {
			t.Errorf("the requested snapshot: %v", err)
		}
		return o.Snapshotting()
	}
	if err := o.TakeOne(); !errors.Is(err, ErrPostponed) {
		t.Errorf("a second snapshot: %v", err)
	}
	o.Take = func() error { return errRejected } // raft declines before it asks the state machine
	if o.TakeOne() == nil || o.Snapshotting() == nil || o.Refusals() != 2 {
		t.Errorf("an unused exemption lasts; %d refusals", o.Refusals())
	}
}

func TestAppliedAllocatesNothing(t *testing.T) {
	o, index := New(nil, true), uint64(0)
	for _, result := range []any{nil, []byte("reply"), errRejected, &reply{}, reply{err: errRejected}} {
		if n := testing.AllocsPerRun(1000, func() { index++; o.Applied(index, result) }); n != 0 {
			t.Errorf("%v allocations for %T", n, result)
		}
	}
}

func BenchmarkApplied(b *testing.B) {
	for name, result := range map[string]any{"success": []byte("reply"), "error": errRejected} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			o := New(nil, true)
			for index := uint64(1); b.Loop(); index++ {
				o.Applied(index, result)
			}
		})
	}
}
