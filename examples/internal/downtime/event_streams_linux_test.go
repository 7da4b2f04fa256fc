package downtime

import (
	"syscall"
	"testing"
)

// The stream would otherwise keep the old process, and with it the shutdown of the new one, for DrainBound.
func TestShutdownEndsTheStreamsOfAnOldProcess(t *testing.T) {
	s := start(t, append([]string{"HAND_OVER=1"}, endlessDrain...)...)
	finish := s.download("/events")
	s.run(upgradeCommand)

	s.Must(syscall.Kill(s.Serves(release), syscall.SIGTERM))
	s.Await("all processes have exited", func() bool { return len(s.Processes()) == 0 })
	s.Must(finish())
}
