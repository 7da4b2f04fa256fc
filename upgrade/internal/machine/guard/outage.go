package guard

import "time"

// stalledAfter is how long Run may go without reading the record until that counts as an
// outage, although no read has failed: a store may block instead. It is longer than the
// Ready hook can hold Run up, which is the fault of the program.
const stalledAfter = 10 * time.Second

// outages adds up the time for which a program on trial could not read the record through
// no fault of its own. That time counts toward none of its limits.
type outages struct {
	sum     time.Duration // until noted
	noted   time.Time     // of the latest read, or attempt; zero before Run
	failing bool          // that attempt has failed
	atFault bool          // and others could read the record meanwhile
}

// total is the sum until now.
func (o *outages) total(now time.Time) time.Duration {
	open := now.Sub(o.noted)
	if o.noted.IsZero() || o.atFault || !o.failing && open <= stalledAfter {
		return o.sum
	}
	return o.sum + max(0, open)
}

// note records how an attempt to read the record has ended.
func (o *outages) note(now time.Time, failing, atFault bool) {
	o.failing = o.failing || failing // it has begun some time after the last good read
	o.sum = o.total(now)
	o.noted, o.failing, o.atFault = now, failing, atFault
}
