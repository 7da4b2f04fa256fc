package main

import (
	"maps"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

var builds = &servertest.Builds{Product: "raftapp", Package: "."}

func TestMain(m *testing.M) { servertest.Main(m, runtime.GOMAXPROCS(0), builds) }

// slots limits the clusters that run at once. They mostly wait, so the limit is independent of the number of cores.
var slots = make(chan struct{}, 6)

type cases map[string]func(*testing.T)

// run runs the cases concurrently, as a matrix whose cases before a merge are inCI. The subtests do not call Parallel,
// which the flag -parallel would limit.
func (all cases) run(t *testing.T, inCI ...string) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, inCI...)
	var running sync.WaitGroup
	for _, name := range slices.Sorted(maps.Keys(all)) {
		begun := make(chan struct{}, 2)
		running.Go(func() {
			matrix.Run(name, func(t *testing.T) {
				slots <- struct{}{}
				t.Cleanup(func() { <-slots })
				begun <- struct{}{}
				all[name](t)
			})
			begun <- struct{}{} // for a case that is not selected
		})
		<-begun // a Matrix is not safe for concurrent use until the case has begun
	}
	running.Wait()
}
