package restart

import (
	"os"
	"strconv"

	"github.com/leaderlast/leaderlast/internal/startup"
)

// Variables of systemd that name the main process, sd_watchdog_enabled(3) and
// systemd.exec(5).
const (
	watchdogUsec = "WATCHDOG_USEC"
	watchdogPID  = "WATCHDOG_PID"
	execPID      = "SYSTEMD_EXEC_PID"
)

// checkWatchdog logs a warning if WATCHDOG_PID names another process, because the application then sends no keep-alives
// to systemd.
func (s *Sockets) checkWatchdog() {
	pid := startup.Getenv(watchdogPID)
	if startup.Getenv(watchdogUsec) != "" && pid != "" && pid != strconv.Itoa(os.Getpid()) {
		s.config().Logger.Warn("restart: the watchdog of the service manager is for another process, "+
			"and this one sends it no keep-alives; if a script starts the server, use exec", watchdogPID, pid)
	}
}

// takeOverVariables sets systemd's PID variables to this process, which replaces the old one as the main process.
func takeOverVariables() {
	pid := strconv.Itoa(os.Getpid())
	if startup.Getenv(watchdogUsec) != "" {
		startup.Setenv(watchdogPID, pid)
	}
	if startup.Getenv(execPID) != "" {
		startup.Setenv(execPID, pid)
	}
}
