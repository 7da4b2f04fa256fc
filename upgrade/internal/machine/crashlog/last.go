package crashlog

import "sync"

// Last holds the final output of the binary that failed on this member in one run. It is safe for concurrent use.
type Last struct {
	mu    sync.Mutex
	run   string
	lines []string
}

// Set stores the output lines of the given run, replacing any others. It does nothing if lines is empty.
func (l *Last) Set(run string, lines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(lines) > 0 {
		l.run, l.lines = run, lines
	}
}

// Get returns the stored lines and the ID of their run.
func (l *Last) Get() (run string, lines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.run, l.lines
}

// Retain discards the stored lines unless they belong to the given run.
func (l *Last) Retain(run string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.run != run {
		l.run, l.lines = "", nil
	}
}
