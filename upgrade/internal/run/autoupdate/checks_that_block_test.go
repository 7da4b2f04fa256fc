package autoupdate

import (
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
)

// A unit's long pauses only make a failed start dearer, which is no reason to leave a server without updates.
func TestLongPausesStopNoAutomaticUpdate(t *testing.T) {
	warning := api.Check{ID: precheck.FailedStart, Severity: api.Warning, Result: api.Fail}
	if blocksUnattended(warning) {
		t.Error("the warning blocks an automatic update")
	}
}
