package sched

import (
	"bytes"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestYieldingKeepsTheBytes(t *testing.T) {
	content := bytes.Repeat([]byte("leader last "), 100)
	if err := iotest.TestReader(Yielding(bytes.NewReader(content)), content); err != nil {
		t.Error(err)
	}
}

// The length of each time slice depends on the duration of the preceding yield. Times are in milliseconds.
func TestYieldingSharesTheTime(t *testing.T) {
	for name, c := range map[string]struct{ turns, slices []int }{
		"idle host":       {[]int{0, 0, 0}, []int{1, 1, 1}},
		"four more loops": {[]int{4, 4, 4}, []int{1, 1, 1}},
		"many requests":   {[]int{8, 8, 8}, []int{2, 2, 2}},
		"single stalls":   {[]int{40, 0, 40, 0}, []int{20, 1, 20, 1}},
		"host that computes, and then rests": {
			[]int{20, 20, 20, 20, 20, 20, 20, 1},
			[]int{10, 20, 40, 80, 160, 320, 320, 1}},
	} {
		synctest.Test(t, func(t *testing.T) {
			worked := []int{0} // before the first turn, and after each
			r := newReader(bytes.NewReader(nil), func() {
				turn := c.turns[(len(worked)-1)%len(c.turns)]
				time.Sleep(time.Duration(turn) * time.Millisecond)
				worked = append(worked, 0)
			})
			for range 2000 {
				r.Read(nil)
				time.Sleep(time.Millisecond)
				worked[len(worked)-1]++
			}
			want := append([]int{1}, c.slices...)
			if diff := cmp.Diff(want, worked[:min(len(want), len(worked))]); diff != "" {
				t.Errorf("%s (-want +got):\n%s", name, diff)
			}
		})
	}
}
