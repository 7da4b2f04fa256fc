package recovery

import (
	"encoding/json"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/oldkerneltest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

const journalName = ".app.upgrade.json"

// An observation is the part of the journal that counts the exits of an accepted binary.
type observation struct {
	Running, Recovering, Vouched bool
	Watcher, Witness, Crashes    int
}

func (s app) observation() observation {
	s.Helper()
	var journal struct{ Bake observation }
	text, err := os.ReadFile(s.Path(journalName))
	s.Must(err)
	s.Must(json.Unmarshal(text, &journal))
	return journal.Bake
}

// A machine hides the exit status of a server from the library.
type machine struct {
	kernel     oldkerneltest.Kernel // "" for this machine's
	supervised bool                 // the test restarts the server, and first kills what it has left
	container  bool                 // the server is PID 1
}

func machines() map[string]machine {
	return map[string]machine{
		"4.18":           {kernel: oldkerneltest.Linux4_18},
		"6.1":            {kernel: oldkerneltest.Linux6_1},
		"killed witness": {supervised: true},
		"PID 1":          {supervised: true, container: true},
	}
}

// An observedApp has an accepted release.
type observedApp struct {
	oldApp
	machine
}

func (m machine) upgrade(t *testing.T, env ...string) observedApp {
	if m.supervised {
		env = append(env, "UNWATCHED="+both)
	}
	s := observedApp{oldApp{app: install(t, env...)}, m}
	if m.kernel != "" {
		s.wrapper = m.kernel.Wrapper(t)
	}
	if m.container {
		hosttest.Needs(t, os.Geteuid() == 0, "root")
		s.wrapper = []string{"unshare", "--pid", "--mount-proc", "--fork", "--kill-child"}
	}

	s.start()
	s.Serves(previous)
	s.Run("--yes RELEASE", 0)
	return s
}

func (s observedApp) start() {
	command := slices.Concat(s.wrapper, []string{"./app"})
	s.Start(s.Command(command[0], command[1:]...))
}

// watched waits until an exit of the release counts, and returns its process. A witness cannot note that exit.
func (s observedApp) watched() (pid int) {
	s.Helper()
	pid = s.Serves(release)
	s.Await("the release is observed", func() bool {
		o, processes := s.observation(), s.Processes()
		hasChild := slices.Contains(processes, o.Watcher+o.Witness)
		return o.Running && !o.Recovering && o.Vouched && (hasChild || s.container)
	})

	if s.container {
		return s.Processes()[0]
	}
	if s.supervised {
		s.signal(syscall.SIGSTOP, s.observation().Witness)
	}
	return pid
}

// crash makes the release exit with status 1, and has the watchdog or the supervisor start the next process.
func (s observedApp) crash() {
	s.Helper()
	pid := s.watched()
	s.fault("exit1")
	s.AwaitExit(pid)
	if s.supervised {
		s.Kill()
		s.start()
	}
}

func TestCrashesCountWithoutAnExitStatus(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "4.18", "killed witness")
	for name, m := range machines() {
		matrix.Run(name, func(t *testing.T) {
			s := m.upgrade(t)
			s.crash()
			s.watched()
			s.Run("status --exit-code", 0)

			s.crash()
			s.awaitStatus("has crashed 2 times")
			s.Run("status --exit-code", upgradecmd.CodeAlarm)

			s.crash()
			s.Serves(previous)
			if !s.supervised { // the watchdog sometimes reads the status before the server is reaped
				return
			}
			s.awaitStatus("(3 exits had an unknown cause; if an exit is intended, the application must call AskedToEnd")
			s.Run("--yes RELEASE", 0)
		})
	}
}

func TestStopsAreNoCrashes(t *testing.T) {
	t.Parallel()
	stops := 2
	if tiertest.Runs(t, tiertest.Proof) {
		stops = 100
	}

	matrix := tiertest.NewMatrix(t, "4.18, status 1", "PID 1, status 0")
	for name, m := range machines() {
		for _, status := range []string{"0", "1"} {
			matrix.Run(name+", status "+status, func(t *testing.T) {
				s := m.upgrade(t, "ON_TERM="+status)
				for range stops {
					s.stop()
				}

				if s.watched(); s.observation().Crashes > 0 {
					t.Errorf("%d of %d stops were taken for crashes", s.observation().Crashes, stops)
				}
			})
		}
	}
}

// stop sends SIGTERM to the server alone, and starts it again once nothing else would.
func (s observedApp) stop() {
	s.Helper()
	pid := s.watched()
	s.signal(syscall.SIGTERM, pid)
	s.AwaitExit(pid)
	if s.supervised {
		s.Kill()
	}
	s.staysStopped()
	s.start()
}

func TestStopInABakeTimeIsNoCrash(t *testing.T) {
	s := observedApp{oldApp: oldApp{app: start(t, "ON_TERM=1", "UNWATCHED="+both)}}
	pid := s.baking()
	s.signal(syscall.SIGTERM, pid)
	s.staysStopped()

	s.start()
	if s.Serves(release); s.observation().Crashes > 0 {
		t.Error("the stop was taken for a crash")
	}
}

func TestStopBeforeBootIsNoCrash(t *testing.T) {
	t.Parallel()
	const stage = "reads its settings"

	matrix := tiertest.NewMatrix(t, "bake time")
	matrix.Run("trial", func(t *testing.T) {
		start(t, longTrial, "ON_TERM_EARLY=1").stopInTrial(stage)
	})
	matrix.Run("bake time", func(t *testing.T) {
		start(t, "ON_TERM_EARLY=1", "UNWATCHED="+both).stopInBakeTime(stage)
	})
}

// The application's signal.Ignore removes the handler that marks a stop. The library must restore that handler before
// the server answers, although the engine starts only later.
func TestStopAfterSignalIgnoreIsNoCrash(t *testing.T) {
	t.Parallel()
	const stage = "begins to serve"
	const ignores = "IGNORES_TERM_FIRST=" + both

	matrix := tiertest.NewMatrix(t, "trial")
	matrix.Run("trial", func(t *testing.T) {
		startOn(t, oldkerneltest.Linux4_18, longTrial, ignores, "ON_TERM=0").stopInTrial(stage)
	})
	matrix.Run("trial of a daemon", func(t *testing.T) {
		startOn(t, oldkerneltest.Linux4_18, longTrial, ignores, "ON_TERM=0", "HABITS=daemon").stopInTrial(stage)
	})
	matrix.Run("bake time", func(t *testing.T) {
		start(t, ignores, "ON_TERM=1", "UNWATCHED="+both).stopInBakeTime(stage)
	})
}

// Nothing announces a signal.Ignore in a running server, so the library must look for it again and again.
func TestStopAfterALateSignalIgnoreIsNoCrash(t *testing.T) {
	s := machines()["killed witness"].upgrade(t, "ON_TERM=1")
	s.watched()
	s.fault("ignore-sigterm")
	s.AwaitLog(release + " has its earlier handler")

	s.stop()
	if s.watched(); s.observation().Crashes > 0 {
		t.Error("the stop was taken for a crash")
	}
}

// stopInTrial upgrades the server, and stops the release at a stage of its start. It wants the server to stay stopped.
func (s app) stopInTrial(stage string) {
	s.Helper()
	reached, _ := s.PauseAt(release + " " + stage)
	s.beginUpgrade()
	s.signal(syscall.SIGTERM, reached(1))
	s.staysStopped()
}

// stopInBakeTime stops an accepted release three times at a stage of its start. It wants no stop to count as a crash.
func (s app) stopInBakeTime(stage string) {
	s.Helper()
	s.baking()
	s.Stop()

	reached, resume := s.PauseAt(release + " " + stage)
	for n := 1; n <= 3; n++ {
		s.Start(s.Command("./app"))
		s.signal(syscall.SIGTERM, reached(n))
		s.staysStopped()
	}

	resume()
	s.Start(s.Command("./app"))
	s.Await("the server answers", func() bool { return s.get("/ping") != "" })
	if crashes := s.observation().Crashes; crashes > 0 {
		s.Errorf("%d stops were taken for crashes", crashes)
	}
}

// The application is still shutting down when its release is accepted.
func TestStopOutlastsTheTrial(t *testing.T) {
	s := start(t, "OWN_SIGNALS="+release)
	reached, resume := s.PauseAt(release + " boots")
	s.beginUpgrade()
	pid := reached(1)
	s.signal(syscall.SIGTERM, pid)
	s.AwaitLog("begins to shut down")

	resume()
	s.Await("the release has a watchdog", func() bool { return s.observation().Watcher != 0 })
	s.fault("exit1")
	s.staysStopped()
	s.AwaitLog("it has ended after SIGTERM or SIGINT (exit status 1)")
}

func TestPowerCutIsNoCrash(t *testing.T) {
	s := machines()["killed witness"].upgrade(t)
	s.watched()
	s.Kill()
	journal, err := os.ReadFile(s.Path(journalName))
	s.Must(err)
	bootID := regexp.MustCompile(`("process":"\d+ \d+) [^"]+`)
	s.WriteFile(journalName, bootID.ReplaceAll(journal, []byte("$1 an-earlier-boot")), 0o600)

	s.start()
	if s.watched(); s.observation().Crashes > 0 {
		t.Error("the power cut was taken for a crash")
	}
}

// The old process of a hand-over lives on, and a signal to it says nothing about its successor.
func TestSignalToAnOldProcessHidesNoCrash(t *testing.T) {
	s := machines()["6.1"].upgrade(t, "HAND_OVER="+both, "LINGER=10m")
	old := s.watched()
	session, err := http.Get("http://" + s.Addr + "/stream")
	s.Must(err)
	defer session.Body.Close()

	s.Run(restart, 0)
	s.ServesInPlaceOf(release, old)
	s.signal(syscall.SIGTERM, old)
	s.AwaitExit(old)

	s.crash()
	if s.watched(); s.observation().Crashes != 1 {
		t.Errorf("%d crashes were counted", s.observation().Crashes)
	}
}

func TestExitInATrial(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "status 0", "own handler", "hand-over")
	matrix.Run("status 0", func(t *testing.T) {
		s := start(t, longTrial)
		pid := s.onTrial()
		s.fault("exit0")
		s.ServesInPlaceOf(release, pid)

		reached, resume := s.PauseAt(previous + " boots")
		s.fault("exit0")
		reached(1)
		waiting, err := net.Dial("tcp", s.Addr) // the second watchdog has kept the socket open
		s.Must(err)
		defer waiting.Close()

		resume()
		s.Serves(previous)
		s.awaitStatus("AskedToEnd")
	})
	matrix.Run("unknown status", func(t *testing.T) {
		// The watchdog may not read the status of a server that forbids core dumps.
		hosttest.Needs(t, os.Geteuid() == 0, "root")
		s := install(t, longTrial, "NO_DUMPS="+both)
		command := slices.Concat(oldkerneltest.Linux6_1.Wrapper(t), []string{"setpriv", "--bounding-set=-sys_ptrace", "./app"})
		s.Start(s.Command(command[0], command[1:]...))
		pid := s.onTrial()
		s.fault("exit0")
		s.ServesInPlaceOf(release, pid)

		s.fault("exit0")
		s.Serves(previous)
		s.awaitStatus("its exit status is unknown")
		s.onTrial()
	})
	matrix.Run("own handler", func(t *testing.T) {
		s := startOn(t, oldkerneltest.Linux4_18, longTrial, "ON_TERM=0")
		s.signal(syscall.SIGTERM, s.onTrial())
		s.staysStopped()
	})
	matrix.Run("own handler, supervised", func(t *testing.T) {
		s := start(t, longTrial, "ON_TERM=0", "UNWATCHED="+both)
		s.onTrial()
		for strings.HasPrefix(s.get("/ping"), release) {
			s.Stop()
			s.Start(s.Command("./app"))
			s.Await("the server answers", func() bool { return s.get("/ping") != "" })
		}

		s.awaitStatus("the last exit followed a stop signal")
		s.onTrial()
	})
	matrix.Run("hand-over", func(t *testing.T) {
		s := start(t, longTrial, "HAND_OVER="+both, "ON_TERM=0")
		s.signal(syscall.SIGTERM, s.onTrial())
		s.Serves(previous)
		s.awaitStatus("was stopped by a signal")
		s.Await("the run has failed", func() bool {
			_, code := s.Begin(s.Upgrade("status", "--exit-code"))()
			return code == upgradecmd.CodeFailed
		})
		s.onTrial()
	})
}
