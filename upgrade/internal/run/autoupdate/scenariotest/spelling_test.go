package scenariotest

import (
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// The binaries report a leading v that the feed does not have.
func TestLeadingV(t *testing.T) {
	play(t, one, nil, func(t *testing.T, s *scene) {
		s.site.Prefix = "v"
		s.begins(atOnce)
		s.waits("v1.1.0", "UpToDate")
		s.RollsBack("m1", api.RollbackOptions{By: "jane"})
		s.nextDay(poll)
		s.waits("1.0.0", "TriedBefore")
	})
}
