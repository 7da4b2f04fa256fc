// Package report has the types in which the test server describes itself to the tests.
package report

// A Process is the answer to /process/ping, and with the setting DESCRIBES to every request.
type Process struct {
	Version      string
	PID, UID     int
	Capabilities uint64 // the permitted set
	Path         string // path of the request
	Value        string // set by a habit, for the test to check
	Start        Start
}

// A Start is the initial state of a process. Its strings are quoted, so that JSON preserves every byte.
type Start struct {
	Args, Env []string
	Dir       string
	Umask     int
	Timers    int // number of armed interval timers
}
