package guard

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
)

// outages adds up the time for which a binary on trial could not read the record through no fault of its own. That time
// counts toward none of its limits.
type outages struct {
	sum     time.Duration // total up to the time noted
	noted   time.Time     // time of the latest read attempt; zero before Run
	failing bool          // the latest attempt failed
	atFault bool          // other members could read the record at that time
}

// total returns how long the shared record has been unreadable up to now, including an outage in progress.
func (o *outages) total(now time.Time) time.Duration {
	if o.noted.IsZero() {
		return o.sum // no read has been attempted yet
	}
	if o.atFault {
		return o.sum // the binary's own failures are no outage
	}

	// A long gap between reads counts as an outage too.
	sinceAttempt := now.Sub(o.noted)
	if o.failing || sinceAttempt > limits.RecordStalledAfter {
		return o.sum + max(0, sinceAttempt)
	}
	return o.sum
}

// noteSuccess records a successful read of the shared record, which ends any outage.
func (o *outages) noteSuccess(now time.Time) {
	o.sum = o.total(now)
	o.noted = now
	o.failing = false
	o.atFault = false
}

// noteFailure records a failed read of the shared record, which extends the trial. atFault means that the binary itself
// caused the failure, which earns no extension.
func (o *outages) noteFailure(now time.Time, atFault bool) {
	o.failing = true // set first, so that the outage counts from the last successful read
	o.sum = o.total(now)
	o.noted = now
	o.atFault = atFault
}
