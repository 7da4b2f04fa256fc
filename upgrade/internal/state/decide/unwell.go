package decide

import (
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// waitUntilReady has the turn of the local member wait until its server is ready, before
// anything of it is touched. Whoever looked at it at the start may have done so long
// ago.
func (v View) waitUntilReady() Step {
	// Words that change with each try are not worth a write.
	if w := v.waitOf(v.Self); w != nil && w.Reason == reasons.ServerNotReady {
		return Step{Wait: time.Second}
	}
	return v.recordWait(&tracking.Waiting{
		Reason: reasons.ServerNotReady, Member: v.Self,
		Message: fmt.Sprintf("%s is not upgraded while it is not ready: %s", v.Self, v.Local.Unwell),
		Do:      "fix the reported error; the upgrade then continues automatically",
	})
}
