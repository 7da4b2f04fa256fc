package recovery

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/oldkerneltest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// An oldApp is an installation whose server and commands find the system calls of an older kernel.
type oldApp struct {
	app
	wrapper []string
}

// startOn starts the previous version on an imitated kernel.
func startOn(t *testing.T, kernel oldkerneltest.Kernel, env ...string) oldApp {
	s := oldApp{app: install(t, env...), wrapper: kernel.Wrapper(t)}

	script := fmt.Sprintf("#!/bin/sh\nexec %s %s \"$@\"\n", strings.Join(s.wrapper, " "), s.Tool)
	s.Tool = filepath.Join(s.Root, "tool")
	s.WriteFile(s.Tool, []byte(script), 0o755)

	command := slices.Concat(s.wrapper, []string{"./app"})
	s.Start(s.Command(command[0], command[1:]...))
	s.Serves(previous)
	return s
}

// losesNoRequest runs action while a client opens a new connection for each request.
func (s oldApp) losesNoRequest(action func()) {
	s.Helper()
	stop := s.StartTraffic(func() error {
		_, err := s.Get("/setting")
		return err
	})

	action()
	if seen := stop(); seen.Failed > 0 || seen.Sent < 2 {
		s.Errorf("the client has seen %+v", seen)
	}
}

// TestOldKernels has the mechanisms that use newer system calls if they can.
func TestOldKernels(t *testing.T) {
	t.Parallel()
	cases := map[string]func(*testing.T, oldkerneltest.Kernel){
		"upgrade":                    testUpgradeOn,
		"hand-over":                  testHandOverOn,
		"failed trial":               testFailedTrialOn,
		"failed hand-over":           testFailedHandOverOn,
		"put-back":                   testPutBackOn,
		"put-back in a hand-over":    testPutBackInHandOverOn,
		"put-back after the upgrade": testPutBackAcceptedOn,
	}
	matrix := tiertest.NewMatrix(t, "4.18 upgrade", "4.18 hand-over", "4.18 failed trial", "4.18 put-back")
	for _, kernel := range []oldkerneltest.Kernel{oldkerneltest.Linux4_18, oldkerneltest.Linux6_1} {
		for name, test := range cases {
			matrix.Run(string(kernel)+" "+name, func(t *testing.T) { test(t, kernel) })
		}
	}
}

func testUpgradeOn(t *testing.T, kernel oldkerneltest.Kernel) {
	s := startOn(t, kernel)
	pid := s.Serves(previous)

	s.losesNoRequest(func() { s.Run("--yes RELEASE", 0) })
	if s.Serves(release) != pid {
		t.Error("the server has not kept its PID")
	}

	s.losesNoRequest(func() { s.Run("rollback --yes --watch", 0) })
	s.Serves(previous)
}

func testHandOverOn(t *testing.T, kernel oldkerneltest.Kernel) {
	s := startOn(t, kernel, "HAND_OVER="+both)
	old := s.Serves(previous)

	s.losesNoRequest(func() {
		s.Run("--yes RELEASE", 0)
		s.Await("the old process has exited", func() bool { return !slices.Contains(s.Processes(), old) })
	})
	s.ServesInPlaceOf(release, old)
}

// The release exits without a panic, so nothing but its exit shows the failure to the watchdog.
func testFailedTrialOn(t *testing.T, kernel oldkerneltest.Kernel) {
	s := startOn(t, kernel)
	s.WriteFile(release+" boots", []byte("exits"), 0o644)

	s.Run("--yes RELEASE", upgradecmd.CodeFailed)
	s.Serves(previous)
}

func testFailedHandOverOn(t *testing.T, kernel oldkerneltest.Kernel) {
	s := startOn(t, kernel, "HAND_OVER="+both)
	old := s.Serves(previous)
	s.WriteFile(release+" boots", []byte("exits"), 0o644)

	s.losesNoRequest(func() { s.Run("--yes RELEASE", upgradecmd.CodeFailed) })
	if s.Serves(previous) != old {
		t.Error("the old process has not gone on")
	}
}

func testPutBackOn(t *testing.T, kernel oldkerneltest.Kernel) {
	s := startOn(t, kernel, longTrial)
	pid := s.onTrial()

	s.Run("put-back --yes --program app", 0)
	s.ServesInPlaceOf(previous, pid)
	s.Run("status", 0, previous)
}

func testPutBackInHandOverOn(t *testing.T, kernel oldkerneltest.Kernel) {
	s := startOn(t, kernel, longTrial, "HAND_OVER="+both)
	old := s.Serves(previous)
	s.onTrial()

	s.Run("put-back --yes --program app", 0)
	if s.Serves(previous) != old {
		t.Error("the old process has not gone on")
	}
}

// Without a watchdog, the command itself starts the previous binary.
func testPutBackAcceptedOn(t *testing.T, kernel oldkerneltest.Kernel) {
	s := startOn(t, kernel, "UNWATCHED="+both)
	s.Run("--yes RELEASE", 0)
	pid := s.Serves(release)
	s.signal(syscall.SIGSTOP, pid)

	s.Run("put-back --yes --program app", 0)
	s.ServesInPlaceOf(previous, pid)
}
