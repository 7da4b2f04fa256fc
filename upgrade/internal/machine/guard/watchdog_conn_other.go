//go:build !unix

package guard

// A WatchdogConn is the link of a server to the process that watches it. There are
// none here.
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
