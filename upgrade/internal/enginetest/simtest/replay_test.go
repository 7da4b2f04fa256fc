package simtest

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// The same seed repeats the same calls in the same order, and another does not.
func TestSeedRepeats(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	var traces []uint64
	last := uint64(8)
	if tiertest.Runs(t, tiertest.Proof) {
		last = 14
	}
	for i := uint64(14); i <= 2*last+1; i++ { // each twice
		seed := i / 2
		out := Sim{Seed: seed, Members: 3}.run(t)
		traces = append(traces, out.trace)
	}
	for i := 0; i < len(traces); i += 2 {
		if traces[i] != traces[i+1] {
			t.Errorf("pair %d: %x, then %x", i, traces[i], traces[i+1])
		}
	}
	if traces[0] == traces[2] {
		t.Error("two seeds give the same simulation")
	}
}
