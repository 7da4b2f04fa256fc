package scenariotest

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// The backup predates both the upgrade and its rollback, so only the members' journals know of them.
func TestRestoredRaftBackupReinstallsNoRolledBackRelease(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	play(t, three, nil, func(t *testing.T, s *scene) {
		s.policy(atOnce)
		backup := s.BackUp()
		var err error
		backup["feed"], _, err = s.Record.Load(s.Ctx, "feed")
		s.Must(err)

		s.site.Publish("1.1.0")
		s.after(poll)
		s.waits("1.1.0", reasons.UpToDate)
		s.RollsBack("m1", api.RollbackOptions{})
		s.Restore(backup)
		s.after(poll + 10*time.Minute)
		s.waits("1.0.0", reasons.TriedBefore)

		s.site.Publish("1.2.0")
		s.after(poll)
		s.waits("1.2.0", reasons.UpToDate)
	})
}
