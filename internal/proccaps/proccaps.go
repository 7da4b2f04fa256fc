// Package proccaps reads the Linux capabilities of this process.
package proccaps

import (
	"github.com/leaderlast/leaderlast/capabilities"
)

// A Process describes the Linux capabilities that a process has, and those that it can gain by executing a file.
type Process struct {
	// Permitted is the set of capabilities that the process may use.
	Permitted capabilities.Set

	// Bounding limits the capabilities that the process can gain by executing a file.
	Bounding capabilities.Set

	// NoGain reports that executing a file grants no capabilities, because the process has the no_new_privs flag or is
	// being traced.
	NoGain bool
}
