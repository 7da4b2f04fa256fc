package upgrade

import (
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/watchdog"
)

// A Watch says when a watcher is started. That is a process of the old program which
// stays beside the new one until that is accepted. It is for servers that nobody starts
// again after a crash.
//
// As long as all is well a watcher does nothing. If the new program dies or hangs, the
// watcher puts the previous program back and becomes it, with the arguments, environment
// and working directory of the server. The process then has another PID. The watcher also
// holds the listeners and packet connections (restart.Method.Lend), so clients and datagrams
// wait meanwhile and are not refused.
//
// It does nothing if the process was asked to end: by Started.AskedToEnd, or by SIGINT,
// SIGTERM or SIGHUP. A signal that the server survives does not count, nor does a terminal
// that closes because the server has crashed: see docs/recovery.md.
//
// It lets go of each socket that the new program closes, and of all sockets before a
// server ends that was asked to. So that server can be started again at once.
//
// There is no watcher if the restart is not made in place (restart.Method.InPlace), since
// then another process is left that can act; nor if StartLimit is negative; nor on
// Windows. After a hand-over there is one only in the bake time.
type Watch int

const (
	// WatchAuto starts a watcher if the Method sees nobody who would start the server
	// again (restart.Method.Alone).
	WatchAuto Watch = iota
	// WatchAlways always starts a watcher, for example for a supervisor that gives up at
	// the first crash. If your supervisor does start the server again, there will be two
	// servers.
	WatchAlways
	// WatchNever starts no watcher. Use it if somebody starts your server again who
	// cannot be seen.
	WatchNever
)

// validateWatch returns an error if c asks for a watcher that there cannot be.
func (c Config) validateWatch() error {
	switch {
	case c.Watch < WatchAuto || c.Watch > WatchNever:
		return fmt.Errorf("upgrade: Config.Watch is %d, which is not WatchAuto, WatchAlways or WatchNever", c.Watch)
	case c.Watch != WatchAlways:
		return nil
	case !watchdog.CanWatch:
		return fmt.Errorf("upgrade: Config.Watch is WatchAlways: no watchdog can run here: %w", errors.ErrUnsupported)
	case !c.Restart.InPlace:
		return fmt.Errorf("upgrade: Config.Watch is WatchAlways, and restart by %s does not happen in place: there is nothing to watch; leave it at WatchAuto", c.Restart.Name)
	case c.StartLimit < 0:
		return errors.New("upgrade: Config.Watch is WatchAlways, but a negative StartLimit turns automatic rollback off")
	}
	return nil
}

// needsWatchdog returns a function that reports whether a watchdog is to watch the process after s.
func (c Config) needsWatchdog(s *guard.Started) func() bool {
	possible := watchdog.CanWatch && (c.Restart.InPlace || c.Restart.Overlaps) && c.StartLimit >= 0
	when, unsupervised := c.Watch, c.Restart.Alone
	return func() bool {
		return possible && s.Process.Start == nil && (when == WatchAlways || when == WatchAuto && unsupervised != nil && unsupervised())
	}
}
