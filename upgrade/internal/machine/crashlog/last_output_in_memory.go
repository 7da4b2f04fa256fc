package crashlog

import "sync"

// Last holds the final output of the binary that failed on this member in one run. It is safe for concurrent use.
type Last struct {
	mu    sync.Mutex
	run   string
	lines []string
}

// Set stores the last output of the binary that failed in the given run, replacing any others. It does nothing if lines
// is empty.
func (l *Last) Set(run string, lines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(lines) > 0 {
		l.run = run
		l.lines = lines
	}
}

// Get returns the last output of the failed binary, and the ID of the run in which it failed.
func (l *Last) Get() (run string, lines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.run, l.lines
}

// Retain discards the stored output of a failed binary unless it belongs to the given run, so that the status shows no
// output of an earlier upgrade.
func (l *Last) Retain(run string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.run != run {
		l.run = ""
		l.lines = nil
	}
}
