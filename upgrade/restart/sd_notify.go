package restart

import (
	"net"

	"github.com/leaderlast/leaderlast/internal/startup"
)

// The variable and the messages of sd_notify(3).
const (
	notifySocket = "NOTIFY_SOCKET"

	notifyReady     = "READY=1"
	notifyReloading = "RELOADING=1"
	notifyWatchdog  = "WATCHDOG=1"
)

// sdNotify sends state to the service manager. sent is false if there is none, or after an error. It works even if the
// application has unset NOTIFY_SOCKET, as many do after reporting readiness.
func sdNotify(state string) (sent bool, err error) {
	if startup.Getenv(notifySocket) == "" {
		return false, nil
	}
	c, err := dialManager()
	if err != nil {
		return false, err
	}
	defer c.Close()
	_, err = c.Write([]byte(state))
	return err == nil, err
}

// dialManager connects to the service manager's notification socket.
func dialManager() (net.Conn, error) { return net.Dial("unixgram", startup.Getenv(notifySocket)) }
