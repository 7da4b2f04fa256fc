package supervisor

import (
	"fmt"
	"strings"
)

// A PolicyError reports that the supervisor does not restart the server after every exit. A failing new binary may then
// stay down, and is rolled back only at a later start.
type PolicyError struct {
	Unit    string // the name of the systemd unit
	User    bool   // whether the unit belongs to a user's service manager (systemctl --user)
	Restart string // the value of the unit's Restart= setting

	// CleanOnly is true if the server is restarted after a crash, but not after exit status 0. If it is false, the
	// server is not restarted after a crash either.
	CleanOnly bool

	// Seen, Todo and Command describe any problem other than systemd's Restart= setting; Unit, User and Restart are
	// then zero. Seen is the supervisor's observed configuration, Todo is a sentence with the remedy, and Command is
	// the shell command for that remedy, if there is one.
	Seen, Todo, Command string

	// Doubtful is true if the problem is not certain: the supervisor restarts the server for now, or its policy cannot
	// be read.
	Doubtful bool
}

// Error describes the restart policy and how to correct it.
func (e *PolicyError) Error() string {
	if e.Seen != "" {
		return e.Seen + ": " + strings.ToLower(e.Todo[:1]) + strings.TrimSuffix(e.Todo[1:], ".")
	}
	when := "dies"
	if e.CleanOnly {
		when = "exits with status 0"
	}
	return fmt.Sprintf("%s has Restart=%s, and is not started again when the server %s: set Restart=always in the unit",
		e.Unit, e.Restart, when)
}
