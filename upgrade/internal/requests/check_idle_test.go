package requests

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// The remedy for a blocking run depends on its state.
func TestRunInTheWay(t *testing.T) {
	for status, want := range map[tracking.Status]string{
		tracking.Staging: "wait until it is staged",
		tracking.Staged:  "start it",
		tracking.Working: "cancel it",
	} {
		k := checkIdle(&decide.View{Run: runstate.Run{Status: status}}, api.CheckOptions{Head: new(archive.Head)}, nil)
		if k.Result != api.Fail || !strings.Contains(k.Fix.Text, want) {
			t.Errorf("%s: %+v, want %q", status, k, want)
		}
	}
}
