package restart

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// An application's deferred calls often remove the file of its Unix socket. They also run at a restart, when the next
// binary needs that file. A second link keeps it meanwhile.

// protectSocketFiles implements socketcontrol.Control.ProtectSocketFiles. It protects whichever socket is at each path,
// because the successor of a hand-over may have bound its own there.
func (s *Sockets) protectSocketFiles() (end func()) {
	var paths []string
	for _, path := range s.socketPaths() {
		os.Remove(spareLink(path)) // may be left over from a process that was killed
		if os.Link(path, spareLink(path)) == nil {
			paths = append(paths, path)
		}
	}

	// Clients cannot connect while a file is missing, so it must not wait for the remaining calls.
	ctx, stopWatching := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() {
		for len(paths) > 0 && sleepContext(ctx, 2*time.Millisecond) == nil {
			paths = slices.DeleteFunc(paths, relink)
		}
	})

	return func() {
		stopWatching()
		watching.Wait()
		for _, path := range paths {
			endProtection(path)
		}
	}
}

// socketPaths returns the paths of the Unix sockets that the application has opened.
func (s *Sockets) socketPaths() (paths []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range s.held {
		if h.file != nil {
			paths = append(paths, h.file.path)
		}
	}
	return paths
}

func spareLink(path string) string {
	return filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".restart")
}

// relink moves the spare link to path if that is missing, and reports whether it has.
func relink(path string) bool {
	if os.Link(spareLink(path), path) != nil {
		return false
	}
	os.Remove(spareLink(path))
	return true
}

// endProtection restores the file at path if it is missing, and removes its spare link. The next process calls it too,
// because a deferred call may have exited.
func endProtection(path string) {
	if !relink(path) {
		os.Remove(spareLink(path))
	}
}
