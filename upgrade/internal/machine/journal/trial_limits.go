package journal

import (
	"time"

	"github.com/leaderlast/leaderlast/capabilities"
)

// A Guard holds the limits that a new binary must meet until it is confirmed. The old binary writes them, because the
// new one may be configured differently or fail before reading its configuration.
type Guard struct {
	Limit      int           `json:"limit"`             // number of short-lived starts that causes a rollback
	Lasts      time.Duration `json:"lasts"`             // a start that lives this long is not short-lived
	Confirm    time.Duration `json:"confirm"`           // time allowed from a start to its confirmation
	MinHealthy time.Duration `json:"min_healthy"`       // time for which the binary must stay healthy
	Longest    time.Duration `json:"longest,omitempty"` // limit for a start whose restore or replay advances
	Companions []string      `json:"companions,omitempty"`

	// ArgsSum identifies the server's command line; a start with other arguments is not the server.
	ArgsSum string `json:"args_sum,omitempty"`

	// Dir and Umask are the server's working directory and umask at startup, for restarting it from outside. The
	// process may have changed both since.
	Dir   []byte `json:"dir,omitempty"`
	Umask *int   `json:"umask,omitempty"`

	// Capabilities are the file capabilities that the new process must have.
	Capabilities capabilities.Set `json:"capabilities,omitempty"`

	// Took is the time that the old binary needed to become ready, or 0 if unknown.
	Took time.Duration `json:"took,omitempty"`

	// Others are the addresses, host and port, of the other voters of the cluster.
	Others []string `json:"others,omitempty"`
}

// ConfirmTimeout returns the time limit of the current trial, or else of the last one. It is 0 if that trial had no
// automatic rollback.
func (j Journal) ConfirmTimeout() time.Duration {
	return j.latestGuard().Confirm
}

// latestGuard returns the Guard of the current turn, or else of the last one. Without either, the result is empty.
func (j *Journal) latestGuard() *Guard {
	switch {
	case j.Guard != nil:
		return j.Guard
	case j.LastGuard != nil:
		return j.LastGuard
	default:
		return &Guard{}
	}
}
