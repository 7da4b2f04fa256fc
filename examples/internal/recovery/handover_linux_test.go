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
		s.prints("--yes RELEASE", 0)
		s.prints("check", 0, "has opened tcp "+side.Addr().String()+" without the library")
		return s
	}
	matrix := tiertest.NewMatrix(t, "works")
	matrix.Run("works", func(t *testing.T) {
		s := deadEnd(t)
		s.prints("rollback --yes --watch", 0, "restarts by exec, because the hand-over failed")
		s.serves(previous)
	})
	matrix.Run("SIGTERM", func(t *testing.T) {
		s := deadEnd(t)
		reached, resume := s.pauseAt(release + " stops")
		s.prints("rollback --yes --watch=false", 0)
		s.signal(syscall.SIGTERM, reached(1))
		s.Await("the watchdog has exited", func() bool { return len(s.Processes()) == 1 })
		resume()
		s.staysStopped()
	})
	matrix.Run("the target crashes", func(t *testing.T) {
		s := deadEnd(t)
		s.WriteFile(previous+" boots", []byte("exits"), 0o644)
		s.prints("rollback --yes --watch", upgradecmd.CodeFailed)
		s.serves(release)
	})
}

func TestPutBackEndsARollbackByHandOver(t *testing.T) {
	s := start(t, "HAND_OVER="+release)
	s.prints("--yes RELEASE", 0)
	pid := s.serves(release)
	reached, _ := s.pauseAt(previous + " boots")
	s.prints("rollback --yes --watch=false", 0)
	reached(1)
	if s.prints("put-back --yes --program app", 0); s.serves(release) != pid {
		t.Error("the old process has not gone on")
	}
}

func TestKilledStandbyIsReported(t *testing.T) {
	s := start(t, longTrial, "HAND_OVER="+both)
	old := s.serves(previous)
	session, err := http.Get("http://" + s.Addr + "/session")
	s.Must(err)
	defer session.Body.Close()
	s.onTrial()
	s.signal(syscall.SIGKILL, old)
	s.awaitStatus("was killed before it had finished its work")
}

func TestOpenRCWarning(t *testing.T) {
	start(t, "HAND_OVER="+both, "RC_SVCNAME=app").prints("check", 0, "OpenRC tracks the service")
}
