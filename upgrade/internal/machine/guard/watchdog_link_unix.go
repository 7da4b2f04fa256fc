//go:build unix

package guard

import (
	"bufio"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/wait"
)

// replyTimeout limits the wait for a watchdog's reply.
const replyTimeout = 2 * time.Second

// A Link is the socket to a watchdog that is a child of this process.
type Link struct {
	fd   int
	File *os.File // wraps fd
	PID  int      // PID of the watchdog

	// Lend is restart.Method.Lend. It is nil if this binary inherited the watchdog.
	Lend func(pid, first int, give func(variable string, descriptors []int) error) error

	lent atomic.Bool // the watchdog has its copies of the sockets

	// closings is the result of socketcontrol.Control.Closings, once that is known.
	closings atomic.Pointer[<-chan struct{}]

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

// Say sends msg to the watchdog. It ignores errors, since the watchdog may have exited.
func (l *Link) Say(msg Message) {
	l.File.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = l.File.Write([]byte{byte(msg)})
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
			// The rest of the line lists the sockets of which the watchdog holds copies.
			line, _ := replies.ReadString('\n')
			held := parseInodes(line)
			select {
			case l.holds <- held:
			default: // an earlier list is still unread, and this loop must not block
			}

			// The watchdog must drop its copy whenever this process closes one of these sockets.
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

// reportClosed checks the sockets whose inodes are in held, until the watchdog exits, and reports each one that this
// process closes. The watchdog's copy would otherwise keep the address in use.
func (l *Link) reportClosed(held []uint64) {
	open := slices.Clone(held)
	self := SocketView{Process: "self"}

	for len(open) > 0 {
		// With the announcements, a poll is needed only for packet connections, whose Close nobody sees.
		var announced <-chan struct{}
		pause := PollInterval
		if closings := l.closings.Load(); closings != nil {
			announced = *closings
			pause = wait.UntilTick(wait.Routine)
		}

		select {
		case <-time.After(pause): // wait first, so as not to slow down startup
		case <-announced:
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

// awaitExit waits for a dismissed watchdog to exit, and kills it after a timeout.
func (l *Link) awaitExit() {
	select {
	case <-l.Ended:
	case <-time.After(watchdogExitTimeout):
		_ = unix.Kill(l.PID, unix.SIGKILL) // not reaped yet, so the PID cannot have been reused
		<-l.Ended
	}
}

// beat sends heartbeats until the watchdog exits.
func (l *Link) beat(interval time.Duration) {
	l.Say(MsgHeartbeatsOn)
	for {
		select {
		case <-l.Ended:
			return
		case <-time.After(wait.UntilTick(interval)):
			l.Say(MsgHeartbeat)
		}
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
