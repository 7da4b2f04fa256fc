package recovery

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func TestWatchdogRunsNoInitJobs(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "watchdog", "witness")
	for name, m := range map[string]machine{"watchdog": {}, "witness": {supervised: true}} {
		matrix.Run(name, func(t *testing.T) {
			s := m.upgrade(t, "INIT_JOB=1")
			s.watched()

			log := s.ServerLog()
			if starts := strings.Count(log, "job started in"); starts != 2 {
				t.Errorf("the job has started %d times for two versions", starts)
			}
			if strings.Contains(log, "has started a goroutine") {
				t.Error("the log names a job that does not exist")
			}
		})
	}
	matrix.Run("a package that is initialized earlier", func(t *testing.T) {
		machine{}.upgrade(t, "EARLY_JOB=1").AwaitLog("testapp/early.init.0 has started a goroutine")
	})
}

// An exec keeps the PID, so a server that checks its PID file takes itself for another one.
func TestServerChecksItsPIDFile(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "commands")
	matrix.Run("commands", func(t *testing.T) {
		s := oldApp{app: start(t, "PID_FILE="+both)}
		for _, step := range [][2]string{
			{restart, previous},
			{"--yes RELEASE", release},
			{restart, release},
			{"rollback --yes --watch", previous},
		} {
			s.losesNoRequest(func() { s.Run(step[0], 0) })
			s.Serves(step[1])
		}
		s.AwaitLog("app.pid names it")
	})
	matrix.Run("failed trial", func(t *testing.T) {
		s := start(t, "PID_FILE="+previous, shortConfirm)
		reached, _ := s.PauseAt(release + " boots")
		s.beginUpgrade()
		pid := reached(1)

		s.ServesInPlaceOf(previous, pid)
	})
	matrix.Run("the parent reaps late", func(t *testing.T) {
		s := install(t, "PID_FILE="+both, "FEARS_ZOMBIES="+both)
		server := s.Command("./app")
		log, err := os.Create(s.Path("server.log"))
		s.Must(err)
		defer log.Close()
		server.Stderr = log
		s.Must(server.Start())
		s.Serves(previous)

		s.Run("restart --yes --watch=false", 0)
		s.Await("the watchdog has found the PID file", func() bool {
			text, _ := os.ReadFile(log.Name())
			return strings.Contains(string(text), "app.pid names it")
		})
		time.Sleep(500 * time.Millisecond) // a start would have failed by now
		_ = server.Wait()
		s.ServesInPlaceOf(previous, server.Process.Pid)
	})
	matrix.Run("a start that keeps failing", func(t *testing.T) {
		s := start(t)
		s.Must(os.WriteFile(s.Path(previous+" boots"), []byte("exits"), 0o644))
		s.Run("restart --yes --watch=false", 0)

		s.AwaitLog("died during its restart")
		s.Await("all processes have exited", func() bool { return len(s.Processes()) == 0 })
		if starts := strings.Count(s.ServerLog(), previous+" boots"); starts != 2 {
			t.Errorf("the server was started %d times", starts)
		}
	})
}

// If a rollback does not pass the sockets on, the restored binary binds the address again. The watchdog, which stays
// until Run, must have closed its copy by then.
func TestRestoredBinaryBindsAgain(t *testing.T) {
	t.Parallel()
	hangAfterListen := func(t *testing.T, env ...string) (s app, pid int) {
		s = start(t, append(env, shortConfirm, "DROPS_SOCKETS="+release)...)
		reached, _ := s.PauseAt(release + " listens")
		s.beginUpgrade()
		return s, reached(1)
	}

	matrix := tiertest.NewMatrix(t, "in the same process")
	matrix.Run("in the same process", func(t *testing.T) {
		s, pid := hangAfterListen(t)

		if s.Serves(previous) != pid {
			t.Error("the server has another process")
		}
	})
	matrix.Run("with a PID file", func(t *testing.T) {
		s, pid := hangAfterListen(t, "PID_FILE="+previous)

		s.ServesInPlaceOf(previous, pid)
	})
}
