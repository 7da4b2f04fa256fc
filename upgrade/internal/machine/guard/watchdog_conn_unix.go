//go:build unix

package guard

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/startup"
)

// A WatchdogConn is a server's connection to its watchdog, if it has one. The connection is passed across an exec, but
// never to another process.
type WatchdogConn struct {
	mu        sync.Mutex
	link      *Link // nil if there is no watchdog, or it was dismissed
	dismissed *Link // the last watchdog that was asked to exit
}

// releaseMissing makes the watchdog close the sockets that this process has not inherited, so that their addresses can
// be bound again. It returns once they are closed. The caller must have sent MsgBooted.
func (c *WatchdogConn) releaseMissing() {
	link := c.Get()
	if link == nil {
		return
	}

	// The watchdog answers MsgBooted with the sockets that it holds.
	held, replied := link.awaitHolds()
	if !replied {
		c.Over() // dismissing the silent watchdog closes all its sockets
		return
	}

	self := SocketView{Process: "self"}
	missing, known := self.Closed(held)
	if !known {
		missing = held // any of the watchdog's sockets might block an address, so all must go
	}
	if len(missing) == 0 {
		return
	}

	link.sayClosed(missing, held)

	// The watchdog handles messages in order, so its answer to another MsgBooted proves that it has closed the sockets.
	link.Say(MsgBooted)
	if _, replied := link.awaitHolds(); !replied {
		c.Over()
	}
}

// inherit adopts the link to the watchdog that was passed across the last exec, if any.
func (c *WatchdogConn) inherit() {
	fd, watchdog, ok := inheritedLink()
	startup.Unsetenv(WatchdogEnv)
	if ok {
		unix.CloseOnExec(fd)
		c.Set(NewLink(fd, watchdog))
	}
}

// inheritedLink parses WatchdogEnv and returns the socket and PID of the watchdog. ok is false unless the value is
// valid and meant for this process.
func inheritedLink() (fd, watchdog int, ok bool) {
	fields := strings.SplitN(startup.Getenv(WatchdogEnv), ":", 3)
	if len(fields) != 3 {
		return 0, 0, false
	}
	fd, fdErr := strconv.Atoi(fields[0])
	watchdog, watchdogErr := strconv.Atoi(fields[1])
	server, serverErr := strconv.Atoi(fields[2])
	if fdErr != nil || watchdogErr != nil || serverErr != nil {
		return 0, 0, false
	}

	if server != os.Getpid() {
		return 0, 0, false // the variable was meant for another process
	}
	if fd <= unix.Stderr || !isSocket(fd) {
		return 0, 0, false
	}
	return fd, watchdog, true
}

// isSocket reports whether the descriptor fd is an open socket.
func isSocket(fd int) bool {
	var stat unix.Stat_t
	err := unix.Fstat(fd, &stat)
	return err == nil && stat.Mode&unix.S_IFMT == unix.S_IFSOCK
}

// Set makes link the link to the current watchdog.
func (c *WatchdogConn) Set(link *Link) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.link = link
}

// Get returns the link to the current watchdog, or nil.
func (c *WatchdogConn) Get() *Link {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.link
}

// Say sends msg to the watchdog, if there is one.
func (c *WatchdogConn) Say(msg Message) {
	if link := c.Get(); link != nil {
		link.Say(msg)
	}
}

// startHeartbeats implements [Started.StartHeartbeats].
func (c *WatchdogConn) startHeartbeats(interval time.Duration) {
	if link := c.Get(); link != nil {
		link.heartbeats.Do(func() { go link.beat(interval) })
	}
}

// Over dismisses the watchdog and waits for it to exit. Its sockets are then closed, so a restarted server can listen
// again.
func (c *WatchdogConn) Over() {
	// Remember the link, so that a concurrent call waits for the exit too.
	c.mu.Lock()
	if c.link != nil {
		c.dismissed = c.link
		c.link = nil
	}
	link := c.dismissed
	c.mu.Unlock()
	if link == nil {
		return
	}

	link.Say(MsgDismiss)
	link.awaitExit()
	link.File.Close() // only now, so that the descriptor is not reused while it is being read
}

// ShareSockets gives the watchdog, if there is one, copies of the sockets. It does so only once, because a watchdog
// holds them at fixed descriptors, and would lose both sets.
func (c *WatchdogConn) ShareSockets() {
	link := c.Get()
	if link == nil || link.Lend == nil {
		return
	}
	if alreadyLent := link.lent.Swap(true); !alreadyLent {
		_ = link.Lend(link.PID, FirstSocketFD, link.lend) // on failure, clients are refused after a crash
	}
}

// Hand prepares for an exec: it gives the watchdog copies of the sockets, notifies it, and lets the next binary inherit
// the link. Call undo if the exec fails.
func (c *WatchdogConn) Hand() (undo func()) {
	link := c.Get()
	if link == nil {
		return func() {}
	}

	c.ShareSockets()
	link.Say(MsgExec)

	startup.Setenv(WatchdogEnv, fmt.Sprintf("%d:%d:%d", link.fd, link.PID, os.Getpid()))
	unix.FcntlInt(uintptr(link.fd), unix.F_SETFD, 0) // clear close-on-exec
	return func() {
		unix.CloseOnExec(link.fd)
		startup.Unsetenv(WatchdogEnv)
	}
}

// Watched reports whether a watchdog is running.
func (c *WatchdogConn) Watched() bool {
	link := c.Get()
	if link == nil {
		return false
	}
	select {
	case <-link.Ended:
		return false
	default:
		return true
	}
}

// Is reports whether the process pid is running as this server's watchdog.
func (c *WatchdogConn) Is(pid int) bool {
	link := c.Get()
	return link != nil && link.PID == pid && c.Watched()
}

// pid returns the PID of the current watchdog, or 0.
func (c *WatchdogConn) pid() int {
	if link := c.Get(); link != nil {
		return link.PID
	}
	return 0
}

// FollowClosings lets the watchdog learn of closed sockets through closings, a result of
// socketcontrol.Control.Closings, instead of through frequent polls.
func (c *WatchdogConn) FollowClosings(closings <-chan struct{}) {
	if link := c.Get(); link != nil {
		link.closings.Store(&closings)
	}
}

// LendOnce uses lend, which may be nil, to give the watchdog copies of the sockets, unless it already has them. The
// copies keep the ports open if the server crashes. Unlike Hand, it is for a server that keeps running.
func (c *WatchdogConn) LendOnce(lend func(pid, first int, give func(variable string, descriptors []int) error) error) {
	link := c.Get()
	if link == nil || lend == nil {
		return
	}
	if alreadyLent := link.lent.Swap(true); alreadyLent {
		return
	}

	_ = lend(link.PID, FirstSocketFD, link.lend) // on failure, clients are refused after a crash
	link.Say(MsgReportsClosed)
	link.Say(MsgBooted)
}
