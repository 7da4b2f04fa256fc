//go:build !unix

package guard

import "time"

// A WatchdogConn is a server's connection to its watchdog. This operating system has no watchdog, so its methods do
// nothing.
type WatchdogConn struct{}

// inherit does nothing, because only on Unix does the previous binary pass on a connection to a watchdog process.
func (*WatchdogConn) inherit() {}

// Say discards the message, because this platform has no watchdog process to receive it.
func (*WatchdogConn) Say(Message) {}

// startHeartbeats does nothing, because this platform has no watchdog process that checks for a frozen server.
func (*WatchdogConn) startHeartbeats(time.Duration) {}

// releaseMissing does nothing, because this platform has no watchdog process that holds sockets.
func (*WatchdogConn) releaseMissing() {}

// Over does nothing, because this platform has no watchdog process to dismiss.
func (*WatchdogConn) Over() {}

// Watched returns false, because no watchdog process monitors the server on this platform.
func (*WatchdogConn) Watched() bool { return false }

// Is returns false, because no process is a watchdog on this platform.
func (*WatchdogConn) Is(int) bool { return false }

// pid returns 0, because no process is a watchdog on this platform.
func (*WatchdogConn) pid() int { return 0 }

// Hand returns a no-op undo function, because this platform has no watchdog connection to pass to the next binary.
func (*WatchdogConn) Hand() func() { return func() {} }

// endProbeSignals does nothing, because upgrade.Probe installs its temporary handler for stop signals only on Unix.
func endProbeSignals() {}

// interceptStop returns a no-op. On Unix it keeps a stop signal during startup from counting as a crash.
func (*Started) interceptStop() func() { return func() {} }

// stopWatchdog does nothing, because this platform has no watchdog process.
func stopWatchdog(int) {}

// ShareSockets does nothing.
func (*WatchdogConn) ShareSockets() {}
