package guard

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// WaitsEnv informs the new process of a hand-over that the old one stands by until it is confirmed, and takes over if
// it fails: "<pid>:<boot id>". pid is the parent of the intended recipient: the old process, or systemd if both are its
// children.
const WaitsEnv = "LEADERLAST_WAITS"

// hasStandby reports whether the old process of a hand-over is still alive and waiting to take over again. If so, a
// failing binary only has to exit, and that process rolls back.
func (s *Started) hasStandby(j journal.Journal) bool {
	parentPID, bootID, _ := strings.Cut(s.waits, ":")
	if j.Waits == "" || bootID != j.Waits {
		return false // this turn's old process has not started this one
	}
	return parentPID == strconv.Itoa(s.Parent()) // a process gets another parent when its own exits
}

// yieldToStandby records the failure in the journal, stops the application and exits. The old process of the hand-over
// sees the exit and performs the rollback.
func (s *Started) yieldToStandby(why journal.Failure) error {
	recordFailure := func(j *journal.Journal) { j.Failure = why }
	err := s.Journal.Seal(recordFailure)
	if s.lacksDescriptors(err) { // the exit is enough, and the log has the reason
		err = s.Journal.SealInMemory(recordFailure)
	}
	if err != nil {
		return fmt.Errorf("upgrade: %s, and the previous process could not be notified: %w",
			s.describeFailure(why), err)
	}

	if _, err := s.stopApplication(why); err != nil {
		return fmt.Errorf("upgrade: %s: %w", s.describeFailure(why), err)
	}

	s.Trial.End()
	s.Exit(1) // returns only in tests
	return fmt.Errorf("upgrade: %s; the previous process takes over again", s.describeFailure(why))
}
