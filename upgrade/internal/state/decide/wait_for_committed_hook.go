package decide

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// The application's Committed hook may be migrating its data, which a restart would interrupt. So a member begins no
// upgrade, restart, drain or catch-up while that hook runs. Unlike a busy application, it cannot be overruled.

// commitWait returns the wait reason of the local member while its Committed hook runs.
func (v *View) commitWait() *tracking.Waiting {
	return &tracking.Waiting{
		Reason:  reasons.Committing,
		Member:  v.Self,
		Message: v.Self + " waits until its Committed hook returns",
		Do:      "nothing; if the hook hangs, restart that server through its supervisor, which interrupts it",
	}
}
