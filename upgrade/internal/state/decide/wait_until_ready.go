package decide

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// waitUntilReady makes the local member's turn wait, up to its timeout, until the application is ready. The checks at
// the start of the run may be long past, and an existing fault would be mistaken for a fault of the release.
func (v *View) waitUntilReady() Step {
	return v.recordOwnWaitOnce(&tracking.Waiting{
		Reason:  reasons.ServerNotReady,
		Member:  v.Self,
		Message: fmt.Sprintf("%s is not upgraded while it is not ready: %s", v.Self, v.Local.NotReadyReason),
		Do:      "fix the reported error; the upgrade then continues automatically",
	})
}
