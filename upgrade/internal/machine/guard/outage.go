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

// total returns how long the shared record has been unreadable up to now, including an outage in progress. A long gap
// between reads counts as an outage; failures that are the binary's own fault do not.
func (o *outages) total(now time.Time) time.Duration {
	open := now.Sub(o.noted)
	if o.noted.IsZero() || o.atFault || !o.failing && open <= limits.RecordStalledAfter {
		return o.sum
	}
	return o.sum + max(0, open)
}

// note records an attempt to read the shared record, and updates the total outage time by which the trial is extended.
// atFault means that the binary itself caused the failure, which earns no extension.
func (o *outages) note(now time.Time, failing, atFault bool) {
	o.failing = o.failing || failing // count the outage from the last successful read
	o.sum = o.total(now)
	o.noted = now
	o.failing = failing
	o.atFault = atFault
}
