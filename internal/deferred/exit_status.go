package deferred

import _ "unsafe" // for go:linkname

// panicOnExit0 sets whether os.Exit(0) panics, which ends the process with status 2 after the remaining deferred calls.
// Go has this switch for its test runners, and keeps it linkable from other packages (go.dev/issue/67401).
//
//go:linkname panicOnExit0 internal/testlog.SetPanicOnExit0
func panicOnExit0(on bool)
