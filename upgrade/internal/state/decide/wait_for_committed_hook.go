package decide

import (
	"time"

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

// waitForCommitHook makes the local member's turn wait, up to its timeout, until its Committed hook has returned.
func (v *View) waitForCommitHook() Step {
	if w := v.waitOf(v.Self); w != nil && w.Reason == reasons.Committing {
		return Step{Wait: time.Second}
	}
	return v.recordWait(v.commitWait())
}
