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
	k := &Link{
		fd: fd, File: os.NewFile(uintptr(fd), "watcher"), PID: watchdog,
		holds: make(chan []uint64, 1), Ready: make(chan struct{}), Ended: make(chan struct{}),
	}
	go k.readReplies()
	return k
}

// readReplies handles the watchdog's replies until the socket closes, and then reaps the process.
func (k *Link) readReplies() {
	defer close(k.Ended)
	ready := sync.OnceFunc(func() { close(k.Ready) })
	r := bufio.NewReader(k.File)
	for {
		b, err := r.ReadByte()
		if err != nil {
			break
		}
		switch b {
		case replyReady:
			ready()
		case ReplyHolds:
			line, _ := r.ReadString('\n')
			held := parseInodes(line)
			select {
			case k.holds <- held:
			default:
			}
			go k.reportClosed(held)
		}
	}
	for {
		if _, err := unix.Wait4(k.PID, &k.ExitStatus, 0, nil); !errors.Is(err, unix.EINTR) {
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

// reportClosed polls the sockets whose inodes are in all, until the watchdog exits, and reports each one that this
// process closes. The watchdog's copy would otherwise keep the address in use.
func (k *Link) reportClosed(all []uint64) {
	open := slices.Clone(all)
	v := SocketView{Process: "self"}
	ticker := time.NewTicker(PollInterval)
	defer ticker.Stop()
	for len(open) > 0 {
		select {
		case <-ticker.C: // wait first, so as not to slow down startup
		case <-k.Ended:
			return
		}
		closed, _ := v.Closed(open)
		for _, inode := range closed {
			k.Say(MsgClosed + Message(slices.Index(all, inode)))
		}
		open = slices.DeleteFunc(open, func(inode uint64) bool { return slices.Contains(closed, inode) })
	}
}

// awaitHolds waits for the watchdog's reply to MsgBooted, and returns the inodes of its sockets.
func (k *Link) awaitHolds() (held []uint64, replied bool) {
	select {
	case held = <-k.holds:
		return held, true
	case <-k.Ended:
	case <-time.After(replyTimeout):
	}
	return nil, false
}

// releaseMissing makes the watchdog close the sockets that this process has not inherited, so that their addresses can
// be bound again. It follows MsgBooted, and returns once they are closed. A watchdog that does not reply is dismissed.
func (l *WatchdogConn) releaseMissing() {
	k := l.Get()
	if k == nil {
		return
	}
	held, replied := k.awaitHolds()
	if !replied {
		l.Over()
		return
	}

	self := SocketView{Process: "self"}
	missing, known := self.Closed(held)
	if !known {
		missing = held
	}
	if len(missing) == 0 {
		return
	}

	for _, inode := range missing {
		k.Say(MsgClosed + Message(slices.Index(held, inode)))
	}
	k.Say(MsgBooted) // messages are handled in order, so the reply confirms the earlier ones
	if _, replied := k.awaitHolds(); !replied {
		l.Over()
	}
}

// awaitExit waits for a dismissed watchdog to exit, and kills it after a timeout.
func (k *Link) awaitExit() {
	select {
	case <-k.Ended:
	case <-time.After(watchdogExitTimeout):
		_ = unix.Kill(k.PID, unix.SIGKILL) // not reaped yet, so the PID cannot have been reused
		<-k.Ended
	}
}

// inherit adopts the link to the watchdog that was passed across the last exec, if any.
func (l *WatchdogConn) inherit() {
	fd, watchdog, ok := inheritedLink()
	startup.Unsetenv(WatchdogEnv)
	if ok {
		unix.CloseOnExec(fd)
		l.Set(NewLink(fd, watchdog))
	}
}

// inheritedLink parses WatchdogEnv and returns the socket and PID of the watchdog. ok is false unless the value is
// valid and meant for this process.
func inheritedLink() (fd, watchdog int, ok bool) {
	var n [3]int
	for i, s := range strings.SplitN(startup.Getenv(WatchdogEnv), ":", len(n)) {
		var err error
		if n[i], err = strconv.Atoi(s); err != nil {
			return 0, 0, false
		}
	}
	if n[2] != os.Getpid() || n[0] < 3 {
		return 0, 0, false
	}
	var st unix.Stat_t
	if unix.Fstat(n[0], &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFSOCK {
		return 0, 0, false
	}
	return n[0], n[1], true
}

// Set makes k the link to the current watchdog.
func (l *WatchdogConn) Set(k *Link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.link = k
}

// Get returns the link to the current watchdog, or nil.
func (l *WatchdogConn) Get() *Link {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.link
}

// Say sends w to the watchdog, if there is one.
func (l *WatchdogConn) Say(w Message) {
	if k := l.Get(); k != nil {
		k.Say(w)
	}
}

// Say sends w to the watchdog. It ignores errors, since the watchdog may have exited.
func (k *Link) Say(w Message) {
	k.File.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = k.File.Write([]byte{byte(w)})
}

// StartHeartbeats shows the watchdog that this process is not frozen, until the watchdog exits. It may be called again.
func (l *WatchdogConn) StartHeartbeats() {
	if k := l.Get(); k != nil {
		k.heartbeats.Do(func() { go k.beat() })
	}
}

// beat sends heartbeats until the watchdog exits.
func (k *Link) beat() {
	for k.Say(MsgHeartbeatsOn); ; k.Say(MsgHeartbeat) {
		select {
		case <-k.Ended:
			return
		case <-time.After(BeatInterval):
		}
	}
}

// Over dismisses the watchdog and waits for it to exit. Its sockets are then closed, so a restarted server can listen
// again.
func (l *WatchdogConn) Over() {
	l.mu.Lock()
	if l.link != nil {
		l.dismissed = l.link
		l.link = nil
	}
	k := l.dismissed
	l.mu.Unlock()
	if k == nil {
		return
	}
	k.Say(MsgDismiss)
	k.awaitExit()
	k.File.Close() // only now, so that the descriptor is not reused while it is being read
}

// Hand prepares for an exec: it gives the watchdog copies of the sockets, notifies it, and lets the next binary inherit
// the link. Call undo if the exec fails.
func (l *WatchdogConn) Hand() (undo func()) {
	k := l.Get()
	if k == nil {
		return func() {}
	}
	if k.Lend != nil {
		_ = k.Lend(k.PID, FirstSocketFD, k.lend) // on failure, clients are refused after a crash
	}
	k.Say(MsgExec)
	startup.Setenv(WatchdogEnv, fmt.Sprintf("%d:%d:%d", k.fd, k.PID, os.Getpid()))
	unix.FcntlInt(uintptr(k.fd), unix.F_SETFD, 0)
	return func() {
		unix.CloseOnExec(k.fd)
		startup.Unsetenv(WatchdogEnv)
	}
}

// lend sends the watchdog copies of socket descriptors, and the environment entry that describes them. The copies keep
// the ports open if the server crashes.
func (k *Link) lend(variable string, descriptors []int) error {
	c, err := k.File.SyscallConn()
	if err != nil {
		return err
	}
	text := append([]byte{byte(MsgSockets)}, variable+"\n"...)
	k.File.SetWriteDeadline(time.Now().Add(time.Second))
	n := 0
	sent := error(nil)
	err = c.Write(func(fd uintptr) bool {
		n, sent = unix.SendmsgN(int(fd), text, unix.UnixRights(descriptors...), nil, 0)
		return !errors.Is(sent, unix.EAGAIN)
	})
	if err = errors.Join(err, sent); err == nil && n < len(text) {
		_, err = k.File.Write(text[n:])
	}
	return err
}

// Watched reports whether a watchdog is running.
func (l *WatchdogConn) Watched() bool {
	k := l.Get()
	if k == nil {
		return false
	}
	select {
	case <-k.Ended:
		return false
	default:
		return true
	}
}

// Is reports whether the process pid is running as this server's watchdog.
func (l *WatchdogConn) Is(pid int) bool {
	k := l.Get()
	return k != nil && k.PID == pid && l.Watched()
}

// LendOnce uses lend, which may be nil, to give the watchdog copies of the sockets, unless it already has them. The
// copies keep the ports open if the server crashes. Unlike Hand, it is for a server that keeps running.
func (l *WatchdogConn) LendOnce(lend func(pid, first int, give func(variable string, descriptors []int) error) error) {
	if k := l.Get(); k != nil && lend != nil && !k.lent.Swap(true) {
		_ = lend(k.PID, FirstSocketFD, k.lend) // on failure, clients are refused after a crash
		k.Say(MsgReportsClosed)
		k.Say(MsgBooted)
	}
}
