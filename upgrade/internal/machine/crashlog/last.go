package crashlog

import "sync"

// Last holds the lines of the program that has failed on this member in one run. It is safe for concurrent use.
type Last struct {
	mu    sync.Mutex
	run   string
	lines []string
}

// Set replaces what is held, unless there are no lines.
func (l *Last) Set(run string, lines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(lines) > 0 {
		l.run, l.lines = run, lines
	}
}

// Get returns what is held, and the ID of its run.
func (l *Last) Get() (run string, lines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.run, l.lines
}

// Retain drops what is held unless it is of that run.
func (l *Last) Retain(run string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.run != run {
		l.run, l.lines = "", nil
	}
}
