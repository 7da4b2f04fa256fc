package datafiles

import (
	"io"
	"slices"
	"sync"
	"time"
)

// An openFile is a regular file that this process has open for writing.
type openFile struct {
	path string

	// content reads through the application's own descriptor. Closing another would drop the locks of SQLite.
	content io.ReaderAt
}

// A Finder finds the SQLite and bbolt databases that this process has open for writing. It remembers each for as long
// as its file exists, because a pool closes its idle connections. The zero value is ready for concurrent use.
type Finder struct {
	mu       sync.Mutex
	found    map[string]fileKind // by path
	nextScan time.Time
}

// restFactor is how many times the duration of a scan must pass before Refresh scans again. A scan visits every
// descriptor, and a server may have a million.
const restFactor = 1000

// Scan looks at the descriptors of this process.
func (f *Finder) Scan() {
	f.mu.Lock()
	defer f.mu.Unlock()

	began := time.Now()
	if f.found == nil {
		f.found = map[string]fileKind{}
	}
	for _, file := range filesOpenForWriting() {
		if kind := identify(file); kind != noDatabase {
			f.found[file.path] = kind
		}
	}
	f.nextScan = time.Now().Add(restFactor * time.Since(began))
}

// Refresh is like Scan, for callers that poll. It does nothing if the last scan is recent for what it has cost.
func (f *Finder) Refresh() {
	f.mu.Lock()
	due := time.Now().After(f.nextScan)
	f.mu.Unlock()
	if due {
		f.Scan()
	}
}

// Databases returns the sorted paths of the databases found so far, without the stores of raft. replicated says
// whether the server's cluster replicates its data.
func (f *Finder) Databases(replicated bool) []string {
	f.mu.Lock()
	defer f.mu.Unlock()

	var paths []string
	for path, kind := range f.found {
		ofRaft := kind == raftStore || (kind == likeRaftStore && replicated)
		if !ofRaft && exists(path) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

// OpenDatabase returns the path of a database in the data that this process has open for writing now, or "". Such data
// can be neither copied nor restored.
func (s *Set) OpenDatabase() string {
	l := s.layout()
	for _, file := range filesOpenForWriting() {
		if within(l.path, file.path) && !l.excludes(file.path) && identify(file) != noDatabase {
			return file.path
		}
	}
	return ""
}

// Covers reports whether the file at path is part of the data, or of a copy that a hook may open.
func (s *Set) Covers(path string) bool {
	l := s.layout()
	isInCopy := func(kept keptCopy) bool { return within(kept.path, path) }
	return within(l.path, path) || slices.ContainsFunc(l.keptCopies(), isInCopy)
}

// Contains reports whether the data is a directory that contains the file at path.
func (s *Set) Contains(path string) bool { return below(s.layout().path, path) }

// excludes reports whether the file at path is skipped, by itself or with its directory.
func (l layout) excludes(path string) bool {
	return slices.ContainsFunc(l.skip, func(skip string) bool { return within(skip, path) })
}

// within reports whether path is root, or lies below it.
func within(root, path string) bool { return path == root || below(root, path) }
