package autoupdate_test

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
)

// The binaries report a leading v that the feed does not have.
func TestLeadingV(t *testing.T) {
	play(t, one, nil, func(t *testing.T, s *scene) {
		s.site.Prefix = "v"
		s.begins(atOnce)
		s.waits("v1.1.0", "UpToDate")
		s.RollsBack("m1", upgrade.RollbackOptions{By: "jane"})
		s.after(25 * time.Hour)
		s.waits("1.0.0", "TriedBefore")
	})
}
