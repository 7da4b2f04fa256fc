//go:build unix

package watchdog

import (
	"os"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// run is the watchdog's event loop, which handles messages, signals, timeouts and the server's death. A recovery ends
// in an exec, so run returns an exit status only if none was needed or possible.
func (w *watchdog) run(messages <-chan message) int {
	interval := w.tickInterval()
	ticker := time.NewTicker(interval)
	defer ticker.Stop()

	w.allow(w.Stop + w.Confirm + w.margin()) // the first deadline covers the shutdown and the new binary's start
	for {
		select {
		case msg, ok := <-messages:
			if !ok {
				// The server has died, or has exec'ed a binary that does not know the link and has closed it.
				messages = nil
				w.beats = false
				continue
			}
			if over := w.handleMessage(msg); over {
				return 0
			}
			if !w.Bake {
				continue
			}

			// In the observation, a message stands in for a tick, so only the heartbeats of a healthy server wake this
			// process.
			if msg.Message == guard.MsgHeartbeat && !w.bakeActive() {
				return 0
			}
			interval = w.tickInterval()
			ticker.Reset(interval)

		case sig := <-w.signals.c:
			if over := w.handleSignal(sig); over {
				return 0
			}

		case <-ticker.C:
			if status, over := w.handleTick(interval); over {
				return status
			}

		case <-w.server.gone:
			return w.handleDeath(messages)
		}
	}
}

// tickInterval returns the time between two calls of handleTick.
func (w *watchdog) tickInterval() time.Duration {
	switch {
	case !w.Bake:
		return guard.PollInterval
	case w.beats || w.Witness:
		return guard.BeatInterval(w.Confirm) * 3 / 2
	}
	return time.Second // the server is starting, and may close sockets without a report
}

// handleTick does the watchdog's periodic work after interval has passed, and recovers a server that hangs. It reports
// whether the watchdog should exit, and with which status.
func (w *watchdog) handleTick(interval time.Duration) (status int, over bool) {
	w.releaseClosed()
	if w.Bake && !w.bakeActive() { // the observation has ended
		return 0, true
	}
	if !w.overdue(interval) {
		return 0, false
	}

	// The server seems to hang, but a put-back command may merely have suspended it. Once the command has killed or
	// resumed the server, the clock starts again.
	if w.awaitPutBack() {
		w.left = w.frozenLimit()
		return 0, false
	}

	if w.Bake {
		return w.killFrozen(), true
	}
	return w.handleTimeout(), true
}

// handleSignal processes a signal that this process has received, and reports whether the watchdog should exit.
func (w *watchdog) handleSignal(sig os.Signal) (over bool) {
	if w.Witness && w.server.exiting() { // a supervisor cleans up after the exit
		return false
	}

	w.signals.add(sig, w.server)
	if !isStopSignal(sig) {
		return false
	}

	w.lent.release()
	if w.Bake { // a server that survives the signal starts another watchdog
		w.noteExit(crashlog.ExitClean)
		return true
	}
	return false
}

// handleDeath recovers from the server's exit, unless the exit was intended. If handleDeath returns, the result is the
// watchdog's exit status.
func (w *watchdog) handleDeath(messages <-chan message) int {
	w.noteDeath()
	if w.Witness { // something else restarts the server, and the next start only needs to know how it has exited
		w.noteExit(classify(w.exitStatus))
		return 0
	}

	// The server may have dismissed the watchdog in a message that is still unread. drainMessages then returns false.
	intended := w.stoppedOnRequest() || !w.drainMessages(messages)
	if intended {
		w.noteExit(crashlog.ExitClean)
		w.reportDoubtfulStop()
		return 0
	}

	const killed = false
	if w.Bake {
		return w.restart(w.describeExit(), killed)
	}
	return w.recoverServer(w.exitFailure(w.exitStatus), killed)
}

// allow gives the server d from now before the watchdog treats it as hung. It has no effect in the observation, where
// only heartbeats count.
func (w *watchdog) allow(d time.Duration) {
	if !w.Bake {
		w.left = d
	}
}

// overdue deducts one tick from the server's remaining time, and reports whether that time has run out. A ticker drops
// the ticks of a process that is stopped, so Ctrl-Z and a suspended machine do not count. Nor does time in a debugger.
func (w *watchdog) overdue(tick time.Duration) bool {
	debugged, seen := w.server.debugged()
	if debugged {
		return false
	}

	// In the observation, the clock runs only if the server has announced heartbeats and a debugger can be ruled out.
	expectsHeartbeats := w.beats && seen
	if w.Bake && !expectsHeartbeats {
		return false
	}

	w.left -= tick
	return w.left < 0
}

// handleMessage processes one message from the server, and reports whether the watchdog should exit.
func (w *watchdog) handleMessage(m message) (over bool) {
	switch m.Message {
	case guard.MsgSockets: // the server lends its sockets, which replace any earlier ones
		w.lent.release()
		w.lent = m.lent

	case guard.MsgExec:
		w.handleExecMessage()

	case guard.MsgReportsClosed:
		w.reportsClosed = true

	case guard.MsgBooted:
		w.booted = true
		if w.reportsClosed { // the server needs to know which sockets to report
			w.lent.sendInodes(w.link)
		}
		w.allow(w.Confirm + w.margin()) // the margin lets the binary roll itself back first

	case guard.MsgExtend:
		w.allow(w.Confirm + w.margin())

	case guard.MsgRollingBack:
		w.allow(guard.RollbackTimeout)

	case guard.MsgHeartbeatsOn, guard.MsgHeartbeat:
		w.handleHeartbeat(m)

	case guard.MsgDismiss:
		w.lent.release() // first, because the server may exit as soon as the link closes
		return true

	default:
		// The message MsgClosed+n reports that the server has closed socket number n.
		if m.Message >= guard.MsgClosed {
			w.lent.close(int(m.Message - guard.MsgClosed))
		}
	}
	return false
}

// handleExecMessage notes that the server switches to the new binary, and forgets what the old one has announced.
func (w *watchdog) handleExecMessage() {
	w.execed = true
	w.booted = false
	w.reportsClosed = false
	w.beats = false

	w.followServer()

	// Restart the deadline. It needs no margin for the new binary to roll itself back, which requires Boot.
	w.allow(w.Confirm)
}

// handleHeartbeat handles m, a heartbeat or the announcement of heartbeats. They matter only to a watchdog that
// restarts an observed server.
func (w *watchdog) handleHeartbeat(m message) {
	if !w.Bake || w.Witness {
		return
	}
	if m.Message == guard.MsgHeartbeatsOn {
		w.beats = true
	}
	w.left = w.frozenLimit() // the time until the next heartbeat is overdue
}

// drainMessages processes the messages that the server sent before it died, and returns false if one dismisses the
// watchdog. It waits at most a second, since a child of the server may keep the link open.
func (w *watchdog) drainMessages(messages <-chan message) bool {
	timeout := time.After(time.Second)
	for messages != nil {
		select {
		case s, ok := <-messages:
			if !ok {
				return true
			}
			if w.handleMessage(s) {
				return false
			}
		case <-timeout:
			return true
		}
	}
	return true
}
