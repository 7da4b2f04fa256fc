package main

import (
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/linktest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func TestMain(m *testing.M) {
	proctest.Guard()
	os.Exit(m.Run())
}

// A build holds the files that all cases share: the binaries of oldVersion and newVersion, the archive of newVersion,
// and its key.
type build struct{ binary, newBinary, archive, key []byte }

var buildOnce = sync.OnceValue(func() build {
	dir := must(os.MkdirTemp("", "raftapp-"))
	defer os.RemoveAll(dir)
	binary := must(must(linktest.Link(".", nil, "main.version")).Releases(dir, "raftapp",
		map[string]string{"main.version": oldVersion}, map[string]string{"main.version": newVersion}))
	read := func(name string) []byte { return must(os.ReadFile(filepath.Join(dir, name))) }
	newBinary := read(filepath.Join(newVersion, "bin", runtime.GOOS, runtime.GOARCH, "raftapp"))
	return build{must(os.ReadFile(binary)), newBinary, read(newVersion + ".zip"), read("release.pub")}
})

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
