package upgrade

import (
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/watchdog"
)

// A Watch selects when an upgrade starts a watchdog: a process of the old binary that monitors the new binary until
// that is accepted. It protects servers that no supervisor restarts after a crash.
//
// If the new binary crashes or hangs, the watchdog restores the previous binary and executes it with the server's
// arguments, environment and working directory. The server then has a different PID. The watchdog holds the listeners
// and packet connections (restart.Method.Lend), so clients and datagrams wait instead of being refused.
//
// A first exit with status 0 or an unknown status may have been intended, so the new binary then gets a second start. A
// rolling restart also has a watchdog, which starts the binary once more if it exits before [Orchestrator.Run].
//
// The accepted binary starts a watchdog of its own, which restarts it after a crash for as long as it is observed:
// until ten minutes after the run, or the end of a longer [Config.BakeTime].
//
// The watchdog does nothing after a requested shutdown: [Started.AskedToEnd], SIGINT, SIGTERM or SIGHUP. A SIGHUP that
// the server survives is not such a request, nor is a terminal that closes because the server crashed. SIGINT and
// SIGTERM explain any exit within ten minutes, except a panic. See docs/reference/recovery.md.
//
// It releases each socket that the new binary closes, and all sockets before a requested shutdown completes, so that
// the server can be started again immediately.
//
// No watchdog runs on Windows, if [Config.StartLimit] is negative, or if the restart is not in place
// (restart.Method.InPlace), because another process can then act. After a hand-over, one runs only once the binary is
// accepted.
//
// On Linux, a server without a watchdog has a passive child process while it is observed outside a bake time, unless it
// is PID 1. That witness only notes how the server exits, so that the next start can tell a crash from a clean exit.
//
// Watchdog and witness take over before the init functions of any package that imports this one; see also [ProbeWith].
type Watch int

const (
	// WatchAuto, the default, starts a watchdog if the restart method detects no supervisor that would restart a
	// crashed server (restart.Method.Alone).
	WatchAuto Watch = iota
	// WatchAlways always starts a watchdog, a process that rolls back and restarts the server if its new binary
	// crashes. Use it, for example, under a supervisor that gives up after the first crash. If the supervisor does
	// restart the server, two servers will run.
	WatchAlways
	// WatchNever starts no process that could restart the server. Use it under a supervisor that the library cannot
	// detect. The passive witness described at [Watch] still runs.
	WatchNever
)

// validateWatch returns an error if c.Watch is invalid, or demands a watchdog where none can run.
func (c Config) validateWatch() error {
	switch {
	case c.Watch < WatchAuto || c.Watch > WatchNever:
		return fmt.Errorf("upgrade: Config.Watch is %d, which is not WatchAuto, WatchAlways or WatchNever", c.Watch)
	case c.Watch != WatchAlways:
		return nil
	case !watchdog.CanWatch:
		return fmt.Errorf("upgrade: Config.Watch is WatchAlways: no watchdog can run here: %w", errors.ErrUnsupported)
	case !c.Restart.InPlace:
		return fmt.Errorf("upgrade: Config.Watch is WatchAlways, and restart by %s does not happen in place: "+
			"there is nothing to watch; leave it at WatchAuto", c.Restart.Name)
	case c.StartLimit < 0:
		return errors.New("upgrade: Config.Watch is WatchAlways, but a negative StartLimit turns automatic rollback off")
	}
	return nil
}

// needsWatchdog returns a function that reports whether to start a watchdog, the helper process that rolls the next
// binary back if it crashes or hangs. By default, one is needed only if no supervisor would restart the server. A
// server with a custom Process.Start, as in a simulation, never gets one.
func (c Config) needsWatchdog(s *guard.Started) func() bool {
	restartsItself := c.Restart.InPlace || c.Restart.Overlaps
	possible := watchdog.CanWatch && restartsItself && c.StartLimit >= 0
	when := c.Watch
	unsupervised := c.Restart.Alone

	return func() bool {
		if !possible || s.Process.Start != nil {
			return false
		}
		if when == WatchAuto {
			return unsupervised != nil && unsupervised()
		}
		return when == WatchAlways
	}
}
