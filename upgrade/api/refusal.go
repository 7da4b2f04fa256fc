package api

import (
	"fmt"
	"time"
)

// A Kind is the category of a [Refusal]. It determines the exit code of the commands and the status code in the HTTP
// API, although some reasons have a status code of their own.
type Kind string

// These are the categories of a [Refusal].
const (
	Invalid     Kind = "Invalid"     // the archive or request is not acceptable
	Short       Kind = "Short"       // the request body ended early
	Untrusted   Kind = "Untrusted"   // the archive or feed fails the signature or validity checks
	Forbidden   Kind = "Forbidden"   // the caller lacks permission
	NotFound    Kind = "NotFound"    // nothing is staged, or there is no such run
	Conflict    Kind = "Conflict"    // the request is not possible in the current state
	NotReady    Kind = "NotReady"    // a prerequisite or safety condition is not met
	TooLarge    Kind = "TooLarge"    // a size limit is exceeded
	NoSpace     Kind = "NoSpace"     // the disk is full
	Busy        Kind = "Busy"        // other requests are in progress; try again
	Unavailable Kind = "Unavailable" // the record or a member cannot be reached
	Unsupported Kind = "Unsupported" // this server does not support the request
)

// A Refusal is the error for a rejected request. It has a machine-readable reason, a message and a suggested remedy.
// The call that returned it has changed nothing, unless Message states otherwise.
type Refusal struct {
	// Kind is the category of the refusal.
	Kind Kind
	// Reason is the stable, machine-readable cause in CamelCase, such as "AlreadyStaged". docs/reference/reasons.md
	// lists all reasons.
	Reason string
	// Message describes what happened and where, in one sentence.
	Message string
	// Remedy suggests what to do next, as a sentence or a command. It may be empty.
	Remedy string
	// Member is the ID of the member that the refusal concerns, if any.
	Member string
	// Gate names the safety gate that refused, if any: "A" before a member's upgrade (admission), "B" before its
	// restart, or "C" before its new binary is accepted (health).
	Gate string
	// Until is the time at which the obstacle is expected to end, so that a retry may succeed. It is zero if unknown.
	Until time.Time
	// Checks lists the failed prerequisites, if they are the cause.
	Checks []Check
	// Err is the underlying error, if any. Message does not repeat it.
	Err error
}

// Error returns the reason and the message, followed by the underlying error if there is one.
func (r *Refusal) Error() string {
	if r.Err != nil {
		return fmt.Sprintf("%s: %s: %v", r.Reason, r.Message, r.Err)
	}
	return r.Reason + ": " + r.Message
}

// Unwrap returns the underlying error, which may be nil.
func (r *Refusal) Unwrap() error { return r.Err }
