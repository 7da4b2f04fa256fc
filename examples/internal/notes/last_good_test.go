//go:build linux

package notes

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// crash crashes the observed server, and waits until it has been restarted.
func (s *operator) crash() {
	s.Helper()
	opened := strings.Count(s.ServerLog(), "opened by")
	s.get("crash=1")
	s.Await("the server has restarted", func() bool { return strings.Count(s.ServerLog(), "opened by") > opened })
	s.answers()
}

// Both the bad release and its fix migrate the data, so the last good release needs the copy from two upgrades ago.
func TestLastGoodReleaseWithItsData(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	s := newOperator(t, "notes.db", "check format")
	s.install(s.current("1.0.0"))
	first := s.add()

	s.describe("1.1.0", 2, "")
	s.ok("--yes", s.archive(1))
	s.add()
	s.crash()
	s.Await("the alarm is raised", func() bool { return len(s.status().Alarms) > 0 })

	s.describe("1.2.0", 3, "")
	s.ok("--yes", s.archive(2))
	s.ends(upgradecmd.CodeRefused, []string{"rollback", "--to", "1.0.0", "--yes", "--watch"}, "--to 1.0.0 --restore-data")
	s.ok("rollback", "--to", "1.0.0", "--restore-data", "--yes", "--watch")
	s.serves("1.0.0 " + first)

	// The newer version would find the restored data, so crashes do not bring it back.
	for crashes := 1; crashes <= 4; crashes++ {
		s.Await("the server is observed", func() bool { return s.status().Members[0].Observation != nil })
		s.crash()
	}
	s.serves("1.0.0 " + first)
	s.ends(upgradecmd.CodeAlarm, []string{"status", "--exit-code"}, "1.0.0 has crashed")
}
