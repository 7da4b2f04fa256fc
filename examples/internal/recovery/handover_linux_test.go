package recovery

import (
	"net/http"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// The release turns the hand-over on, and both versions open a port without the library.
func TestRollbackByExec(t *testing.T) {
	t.Parallel()
	deadEnd := func(t *testing.T) app {
		side := proctest.Listen(t)
		s := install(t, "HAND_OVER="+release, "SIDE_PORT="+both, "SIDE="+side.Addr().String())
		s.Must(freeport.Release(side))
		s.startAfter("true")
		s.Run("--yes RELEASE", 0)
		s.Run("check", 0, "has opened tcp "+side.Addr().String()+" without the library")
		return s
	}
	matrix := tiertest.NewMatrix(t, "works")
	matrix.Run("works", func(t *testing.T) {
		s := deadEnd(t)
		s.Run("rollback --yes --watch", 0, "restarts by exec, because the hand-over failed")
		s.Serves(previous)
	})
	matrix.Run("SIGTERM", func(t *testing.T) {
		s := deadEnd(t)
		reached, resume := s.PauseAt(release + " stops")
		s.Run("rollback --yes --watch=false", 0)
		s.signal(syscall.SIGTERM, reached(1))
		s.Await("the watchdog has exited", func() bool { return len(s.Processes()) == 1 })
		resume()
		s.staysStopped()
	})
	matrix.Run("the target crashes", func(t *testing.T) {
		s := deadEnd(t)
		s.WriteFile(previous+" boots", []byte("exits"), 0o644)
		s.Run("rollback --yes --watch", upgradecmd.CodeFailed)
		s.Serves(release)
	})
}

func TestPutBackEndsARollbackByHandOver(t *testing.T) {
	s := start(t, "HAND_OVER="+release)
	s.Run("--yes RELEASE", 0)
	pid := s.Serves(release)
	reached, _ := s.PauseAt(previous + " boots")
	s.Run("rollback --yes --watch=false", 0)
	reached(1)
	if s.Run("put-back --yes --program app", 0); s.Serves(release) != pid {
		t.Error("the old process has not gone on")
	}
}

func TestKilledStandbyIsReported(t *testing.T) {
	s := start(t, longTrial, "HAND_OVER="+both)
	old := s.Serves(previous)
	session, err := http.Get("http://" + s.Addr + "/stream")
	s.Must(err)
	defer session.Body.Close()
	s.onTrial()
	s.signal(syscall.SIGKILL, old)
	s.awaitStatus("was killed before it had finished its work")
}

func TestOpenRCWarning(t *testing.T) {
	start(t, "HAND_OVER="+both, "RC_SVCNAME=app").Run("check", 0, "OpenRC tracks the service")
}
