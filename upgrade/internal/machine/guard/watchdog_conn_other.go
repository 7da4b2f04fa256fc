//go:build !unix

package guard

// A WatchdogConn is a server's connection to its watchdog. This operating system has no watchdog, so its methods do
// nothing.
type WatchdogConn struct{}

func (*WatchdogConn) inherit()         {}
func (*WatchdogConn) Say(Message)      {}
func (*WatchdogConn) StartHeartbeats() {}
func (*WatchdogConn) Over()            {}
func (*WatchdogConn) Watched() bool    { return false }
func (*WatchdogConn) Hand() func()     { return func() {} }

func endProbeSignals()                 {}
func (*Started) interceptStop() func() { return func() {} }
func stopWatchdog(int)                 {}
