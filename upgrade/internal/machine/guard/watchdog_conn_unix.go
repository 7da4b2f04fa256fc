//go:build unix

package guard

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/startup"
)

// replyTimeout limits the wait for a watchdog's reply.
const replyTimeout = 2 * time.Second

// A WatchdogConn is a server's connection to its watchdog, if it has one. The connection is passed across an exec, but
// never to another process.
type WatchdogConn struct {
	mu        sync.Mutex
	link      *Link // nil if there is no watchdog, or it was dismissed
	dismissed *Link // the last watchdog that was asked to exit
}

// A Link is the socket to a watchdog that is a child of this process.
type Link struct {
	fd   int
	File *os.File // wraps fd
	PID  int      // PID of the watchdog

	// Lend is restart.Method.Lend. It is nil if this binary inherited the watchdog.
	Lend func(pid, first int, give func(variable string, descriptors []int) error) error

	lent atomic.Bool // set by LendOnce

	heartbeats sync.Once
	holds      chan []uint64 // the inodes of a ReplyHolds

	Ready      chan struct{}   // closed when the watchdog has started monitoring
	Ended      chan struct{}   // closed when the watchdog has exited and been reaped
	ExitStatus unix.WaitStatus // the watchdog's exit status; valid once Ended is closed
}

// NewLink takes ownership of fd, the socket to the watchdog with the given PID. It reaps that process once it closes
// its end.
func NewLink(fd, watchdog int) *Link {
	unix.SetNonblock(fd, true) // so that deadlines work
	link := &Link{
		fd:    fd,
		File:  os.NewFile(uintptr(fd), "watcher"),
		PID:   watchdog,
		holds: make(chan []uint64, 1),
		Ready: make(chan struct{}),
		Ended: make(chan struct{}),
	}
	go link.readReplies()
	return link
}

// readReplies handles the watchdog's replies until the socket closes, and then reaps the process.
func (l *Link) readReplies() {
	defer close(l.Ended)

	markReady := sync.OnceFunc(func() { close(l.Ready) })
	replies := bufio.NewReader(l.File)
	for {
		reply, err := replies.ReadByte()
		if err != nil {
			l.reap()
			return
		}

		switch reply {
		case replyReady:
			markReady()
		case ReplyHolds:
			line, _ := replies.ReadString('\n')
			held := parseInodes(line)
			select {
			case l.holds <- held:
			default: // nobody has waited for the last such reply
			}
			go l.reportClosed(held)
		}
	}
}

// reap waits for the watchdog to exit, and stores its exit status.
func (l *Link) reap() {
	for {
		_, err := unix.Wait4(l.PID, &l.ExitStatus, 0, nil)
		if !errors.Is(err, unix.EINTR) {
			return
		}
	}
}

// parseInodes parses the line of a ReplyHolds.
func parseInodes(line string) []uint64 {
	var inodes []uint64
	for text := range strings.FieldsSeq(line) {
		inode, _ := strconv.ParseUint(text, 10, 64)
		inodes = append(inodes, inode)
	}
	return inodes
}

// reportClosed polls the sockets whose inodes are in held, until the watchdog exits, and reports each one that this
// process closes. The watchdog's copy would otherwise keep the address in use.
func (l *Link) reportClosed(held []uint64) {
	open := slices.Clone(held)
	self := SocketView{Process: "self"}
	ticker := time.NewTicker(PollInterval)
	defer ticker.Stop()

	for len(open) > 0 {
		select {
		case <-ticker.C: // wait first, so as not to slow down startup
		case <-l.Ended:
			return
		}

		closed, _ := self.Closed(open)
		l.sayClosed(closed, held)
		open = slices.DeleteFunc(open, func(inode uint64) bool { return slices.Contains(closed, inode) })
	}
}

// sayClosed asks the watchdog to close its copies of the closed sockets. It names each by its position in held, the
// watchdog's list of inodes.
func (l *Link) sayClosed(closed, held []uint64) {
	for _, inode := range closed {
		l.Say(MsgClosed + Message(slices.Index(held, inode)))
	}
}

// awaitHolds waits for the watchdog's reply to MsgBooted, and returns the inodes of its sockets.
func (l *Link) awaitHolds() (held []uint64, replied bool) {
	select {
	case held = <-l.holds:
		return held, true
	case <-l.Ended:
	case <-time.After(replyTimeout):
	}
	return nil, false
}

// releaseMissing makes the watchdog close the sockets that this process has not inherited, so that their addresses can
// be bound again. It follows MsgBooted, and returns once they are closed. A watchdog that does not reply is dismissed.
func (c *WatchdogConn) releaseMissing() {
	link := c.Get()
	if link == nil {
		return
	}
	held, replied := link.awaitHolds()
	if !replied {
		c.Over()
		return
	}

	self := SocketView{Process: "self"}
	missing, known := self.Closed(held)
	if !known {
		missing = held // a copy that stays open could keep its address in use
	}
	if len(missing) == 0 {
		return
	}

	link.sayClosed(missing, held)
	link.Say(MsgBooted) // messages are handled in order, so the reply confirms the earlier ones
	if _, replied := link.awaitHolds(); !replied {
		c.Over()
	}
}

// awaitExit waits for a dismissed watchdog to exit, and kills it after a timeout.
func (l *Link) awaitExit() {
	select {
	case <-l.Ended:
	case <-time.After(watchdogExitTimeout):
		_ = unix.Kill(l.PID, unix.SIGKILL) // not reaped yet, so the PID cannot have been reused
		<-l.Ended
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

// Say sends msg to the watchdog. It ignores errors, since the watchdog may have exited.
func (l *Link) Say(msg Message) {
	l.File.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = l.File.Write([]byte{byte(msg)})
}

// StartHeartbeats shows the watchdog that this process is not frozen, until the watchdog exits. It may be called again.
func (c *WatchdogConn) StartHeartbeats() {
	if link := c.Get(); link != nil {
		link.heartbeats.Do(func() { go link.beat() })
	}
}

// beat sends heartbeats until the watchdog exits.
func (l *Link) beat() {
	l.Say(MsgHeartbeatsOn)
	for {
		select {
		case <-l.Ended:
			return
		case <-time.After(BeatInterval):
			l.Say(MsgHeartbeat)
		}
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

// Hand prepares for an exec: it gives the watchdog copies of the sockets, notifies it, and lets the next binary inherit
// the link. Call undo if the exec fails.
func (c *WatchdogConn) Hand() (undo func()) {
	link := c.Get()
	if link == nil {
		return func() {}
	}

	if link.Lend != nil {
		_ = link.Lend(link.PID, FirstSocketFD, link.lend) // on failure, clients are refused after a crash
	}
	link.Say(MsgExec)

	startup.Setenv(WatchdogEnv, fmt.Sprintf("%d:%d:%d", link.fd, link.PID, os.Getpid()))
	unix.FcntlInt(uintptr(link.fd), unix.F_SETFD, 0) // clear close-on-exec
	return func() {
		unix.CloseOnExec(link.fd)
		startup.Unsetenv(WatchdogEnv)
	}
}

// lend sends the watchdog copies of socket descriptors, and the environment entry that describes them. The copies keep
// the ports open if the server crashes.
func (l *Link) lend(variable string, descriptors []int) error {
	conn, err := l.File.SyscallConn()
	if err != nil {
		return err
	}
	message := append([]byte{byte(MsgSockets)}, variable+"\n"...)
	rights := unix.UnixRights(descriptors...)

	var sent int
	var sendErr error
	l.File.SetWriteDeadline(time.Now().Add(time.Second))
	waitErr := conn.Write(func(fd uintptr) (done bool) {
		sent, sendErr = unix.SendmsgN(int(fd), message, rights, nil, 0)
		return !errors.Is(sendErr, unix.EAGAIN)
	})
	if err := errors.Join(waitErr, sendErr); err != nil {
		return err
	}

	// The descriptors have gone with the first byte, so an ordinary write can send the rest.
	if sent < len(message) {
		_, err = l.File.Write(message[sent:])
	}
	return err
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
