// Package early starts a job in its init function. It does not import the library, so Go initializes it first.
package early

import "os"

func init() {
	if os.Getenv("EARLY_JOB") != "" {
		go func() { select {} }()
	}
}
