package departure

import (
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// A Lease is a request for permission to restart, and limits how long that permission holds. The zero value is none.
type Lease struct {
	Nonce  string
	Sent   time.Time
	length time.Duration
}

// NewLease returns a lease that begins now. Call it before the request is written.
func NewLease(length time.Duration) Lease { return Lease{guard.NewID(8), time.Now(), length} }

// Age returns the time since the request, by the faster of two clocks: the monotonic one stops while the machine
// sleeps, and the wall clock can be stepped. A wall clock that is behind the request could hide a sleep, so it uses up
// the lease.
func (l Lease) Age() time.Duration {
	if l.Nonce == "" {
		return 0
	}
	wall := time.Since(l.Sent.Round(0))
	if wall < 0 {
		wall = l.length
	}
	return max(time.Since(l.Sent), wall)
}

// Expired reports whether there is a request, and any permission for it has lapsed.
func (l Lease) Expired() bool { return l.Nonce != "" && l.Age() >= l.length }

// Hold makes l the current lease, until Undo.
func (d *Departure) Hold(l Lease) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lease = l
}

// Lease returns the current lease.
func (d *Departure) Lease() Lease {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.lease
}
