package main

import (
	"flag"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

var seed = flag.Uint64("server.seed", 0, "choose other cells of the matrices, and other moments for power cuts")

// some returns the cells of a matrix that the selected tier runs, in their order. The quick tier
// runs n. The ci tier runs a small matrix whole and a third of a large one, so that three
// consecutive seeds cover it. The proof tier runs all.
func some[T any](t *testing.T, n int, cells []T) []T {
	t.Helper()
	const small, stride = 6, 3
	var chosen []int
	switch {
	case n < len(cells) && !tiertest.Runs(t, tiertest.CI):
		chosen = seeded(t).Perm(len(cells))[:n]
		slices.Sort(chosen)
	case len(cells) > small && !tiertest.Runs(t, tiertest.Proof):
		t.Logf("cells chosen by -server.seed=%d", *seed)
		for i := range cells {
			if (uint64(i+i/stride)+*seed)%stride == 0 { // a diagonal, to reach every row and column
				chosen = append(chosen, i)
			}
		}
	default:
		return cells
	}
	var few []T
	for _, i := range chosen {
		few = append(few, cells[i])
	}
	return few
}

// seeded returns a generator that depends only on -server.seed and the name of the test. A failed test logs how to
// repeat it.
func seeded(t *testing.T) *rand.Rand {
	t.Helper()
	t.Logf("to repeat, in the same tier: go test ./examples/server -server.seed=%d -run '^%s$'", *seed, t.Name())
	name := fnv.New64()
	name.Write([]byte(t.Name()))
	return rand.New(rand.NewPCG(*seed, name.Sum64()))
}
