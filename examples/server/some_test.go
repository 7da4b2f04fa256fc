package main

import (
	"flag"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"testing"
)

var (
	full = flag.Bool("server.full", false, "run the long tests, and every cell of every matrix: "+
		"go test ./examples/server -server.full -timeout 30m")
	seed = flag.Uint64("server.seed", 0, "choose other cells of the matrices, and other moments for power cuts")
)

// some returns n cells of a matrix, in their order: each is a server that meets
// something else, and all of them take minutes. They are the same in every run with the
// same -server.seed. With -server.full it returns all.
func some[T any](t *testing.T, n int, cells []T) []T {
	t.Helper()
	if *full || n >= len(cells) {
		return cells
	}
	chosen := seeded(t).Perm(len(cells))[:n]
	slices.Sort(chosen)
	var few []T
	for _, i := range chosen {
		few = append(few, cells[i])
	}
	return few
}

// long skips a test that takes many seconds, unless -server.full or -run asks for it.
func long(t *testing.T) {
	t.Helper()
	if !*full && flag.Lookup("test.run").Value.String() == "" {
		t.Skip("takes many seconds: name it by -run, or try -server.full")
	}
}

// seeded returns a generator that depends only on -server.seed and the name of the test.
// The log of a failure says how to repeat it.
func seeded(t *testing.T) *rand.Rand {
	t.Helper()
	t.Logf("to repeat: go test ./examples/server -server.full=%t -server.seed=%d -run '^%s$'", *full, *seed, t.Name())
	name := fnv.New64()
	name.Write([]byte(t.Name()))
	return rand.New(rand.NewPCG(*seed, name.Sum64()))
}
