package recovery

import (
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

func TestFrozenInBakeTime(t *testing.T) {
	s := start(t, shortConfirm)
	pid := s.baking()
	for range 2 { // the second process has inherited its watchdog
		s.signal(syscall.SIGSTOP, pid)
		pid = s.ServesInPlaceOf(release, pid)
	}
	s.AwaitLog("sent no heartbeat for 15s")
	s.fault("panic") // the third crash
	s.Serves(previous)
}

// Each pause in the bake time outlasts ConfirmTimeout.
func TestPausesDoNotCount(t *testing.T) {
	t.Parallel()
	const pause = confirm + 10*time.Second
	pauses := map[string]func(s app, pid int){
		"none": func(app, int) { time.Sleep(pause) },
		"Ctrl-Z": func(s app, pid int) {
			s.signal(syscall.SIGSTOP, s.Processes()...)
			time.Sleep(pause)
			for _, other := range s.Processes() { // the watchdog goes on first
				if other != pid {
					s.signal(syscall.SIGCONT, other)
				}
			}
			time.Sleep(2 * time.Second)
			s.signal(syscall.SIGCONT, pid)
		},
		"debugger": func(s app, pid int) {
			runtime.LockOSThread() // the thread is the tracer
			defer runtime.UnlockOSThread()
			hosttest.Needs(s, unix.PtraceSeize(pid) == nil, "to trace a process")
			s.Must(unix.PtraceInterrupt(pid))
			s.signal(syscall.SIGSTOP, pid) // for its other threads
			time.Sleep(pause)
			s.Must(unix.PtraceDetach(pid))
			s.signal(syscall.SIGCONT, pid)
		},
	}
	matrix := tiertest.NewMatrix(t, "Ctrl-Z", "debugger")
	for name, during := range pauses {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, shortConfirm)
			pid := s.baking()
			if during(s, pid); s.Serves(release) != pid {
				t.Error("the server was killed")
			}
		})
	}
}

func TestPutBackWaitsForAnAnswer(t *testing.T) {
	t.Parallel()
	const command = "put-back --yes --program app"
	matrix := tiertest.NewMatrix(t, "frozen watchdog")
	for name, handOver := range map[string]string{"frozen watchdog": "", "frozen old process": both} {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, longTrial, "HAND_OVER="+handOver)
			s.onTrial()
			s.signal(syscall.SIGSTOP, s.Processes()...)
			s.Run(command, 0)
			s.Run("status", 0, previous)
		})
	}
	for name, dir := range map[string]string{"hanging start": "app-upgrades", "hanging start, no endpoint": "elsewhere"} {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, longTrial)
			s.onTrial()
			s.PauseAt(previous + " boots")
			s.Env = append(s.Env, "APP_DIR="+dir)
			out := s.Run(command, upgradecmd.CodeNeedsHands, "does not answer")
			if strings.Contains(out, "has started it") {
				t.Error(out)
			}
		})
	}
}
