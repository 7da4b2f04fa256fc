package kernels

import (
	"encoding/json"
	"slices"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/testapp/report"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// awaitWatched waits until the new version has been healthy for long enough that its next exit is judged, and has a
// watchdog. Only the journal shows that.
func (s server) awaitWatched() {
	s.Helper()
	s.serves(newVersion)
	s.Await("a watchdog observes the healthy server", func() bool {
		var journal struct {
			Bake struct {
				Running, Recovering bool
				Restarted           string
				Watchdog            int `json:"watcher"`
			}
		}
		s.Must(json.Unmarshal(s.read(".app.upgrade.json"), &journal))
		healthy := journal.Bake.Running && !journal.Bake.Recovering && journal.Bake.Restarted == ""
		return healthy && slices.Contains(s.Processes(), journal.Bake.Watchdog)
	})
}

// crash makes the observed server call log.Fatal, and waits until version serves in another process.
func (s server) crash(version string) report.Process {
	s.Helper()
	s.awaitWatched()
	crashed := s.serves(newVersion)
	if _, err := s.Get("/fatal"); err == nil {
		s.Fatal("the server has survived log.Fatal")
	}

	next := s.serves(version)
	if next.PID == crashed.PID {
		s.Fatalf("process %d still serves after its crash", next.PID)
	}
	return next
}

// checkCrashes wants the observation to show that many crashes, and an alarm from the second on.
func (s server) checkCrashes(want int) {
	s.Helper()
	wantAlarm := want >= 2
	status := s.awaitStatus("the status shows the observation with its crashes", func(status *api.Status) bool {
		observation := status.Members[0].Observation
		counted := observation != nil && observation.Crashes >= want
		return counted && (!wantAlarm || len(status.Alarms) > 0)
	})
	if got := status.Members[0].Observation.Crashes; got != want {
		s.Fatalf("the status shows %d crashes, want %d", got, want)
	}

	code := upgradecmd.CodeOK
	if wantAlarm {
		code = upgradecmd.CodeAlarm
	}
	s.operate(code, "status", "--exit-code")
}

// Without a hook that vouches for the data, a release is restarted after every crash, and never rolled back. The server
// has capabilities, so /proc hides its exit status from the watchdog.
func lateCrashes(t *testing.T, files releases) {
	s := newServer(t, files, standaloneProduct)
	s.install()
	s.grantCapabilities()
	s.start()
	s.serves(oldVersion)
	s.upgrade()

	for crashes := 1; crashes <= 3; crashes++ {
		s.checkCapabilities(s.crash(newVersion))
		s.checkCrashes(crashes)
	}
	s.checkInstalled(newVersion)
}

// With a Readable hook, the third crash rolls the release back.
func lateRollback(t *testing.T, files releases) {
	s := startApp(t, files, "READABLE=always")
	s.upgrade()

	for crashes := 1; crashes <= 2; crashes++ {
		s.crash(newVersion)
		s.checkCrashes(crashes)
	}
	s.crash(oldVersion)
	s.checkInstalled(oldVersion)
}

func stopsByLibrary(t *testing.T, files releases)    { stopTenTimes(t, files, "") }
func stopsByAskedToEnd(t *testing.T, files releases) { stopTenTimes(t, files, "asks") }
func stopsByExit(t *testing.T, files releases)       { stopTenTimes(t, files, "0") }

// stopTenTimes stops and starts a good release in its observation. It must stay stopped each time, and get no blame.
// handler selects how the server reacts to SIGTERM: see handleSignals in package testapp.
func stopTenTimes(t *testing.T, files releases, handler string) {
	s := startApp(t, files, "READABLE=always", "ON_TERM="+handler)
	s.upgrade()
	for range 10 {
		s.awaitWatched()
		s.Must(syscall.Kill(s.serves(newVersion).PID, syscall.SIGTERM))
		s.Await("the server and its watchdog have exited", func() bool { return len(s.Processes()) == 0 })
		s.start()
	}
	s.awaitWatched()
	s.checkCrashes(0)

	// The observation was not blind: a real crash still counts.
	s.crash(newVersion)
	s.checkCrashes(1)
}
