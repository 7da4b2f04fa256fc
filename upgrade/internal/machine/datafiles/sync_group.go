package datafiles

import (
	"cmp"
	"sync"
)

// maxSyncs limits the syncs that are under way at once. Each holds a thread and a file descriptor.
const maxSyncs = 16

// A syncGroup syncs files in the background. A sync waits for the disk however small its file is, but syncs that are
// under way together share that wait. Call wait before relying on any of the files.
type syncGroup struct {
	slots   chan struct{}
	running sync.WaitGroup

	mu  sync.Mutex
	err error // of the first sync that has failed
}

func newSyncGroup() *syncGroup { return &syncGroup{slots: make(chan struct{}, maxSyncs)} }

// start calls syncFile in the background, once fewer than maxSyncs are under way. It returns the error of any sync that
// has failed so far, so that the caller can give up early.
func (g *syncGroup) start(syncFile func() error) error {
	g.slots <- struct{}{}
	g.running.Go(func() {
		err := syncFile()

		g.mu.Lock()
		g.err = cmp.Or(g.err, err)
		g.mu.Unlock()
		<-g.slots
	})

	g.mu.Lock()
	defer g.mu.Unlock()
	return g.err
}

// wait waits for all syncs, and returns the first error.
func (g *syncGroup) wait() error {
	g.running.Wait()
	return g.err
}
