//go:build unix

package watchdog

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// A heldSockets is the listeners and packet connections of the server, for the program that this
// process may become: what arrives while nobody serves waits in their queues. As long as this
// process has a socket nobody else can listen there, so it goes with the server's own,
// and all go before a server ends that was asked to. A nil one is empty.
type heldSockets struct {
	variable string // for the environment of that program
	sockets  []lentSocket
	server   guard.SocketView
	unseen   int // looks in a row that showed nothing
}

type lentSocket struct {
	fd    int // -1 if it was let go
	inode uint64
}

// A receiver reads from the server, and keeps the descriptors that come with a message.
type receiver struct {
	file        *os.File
	descriptors []int
}

func (r *receiver) Read(b []byte) (n int, err error) {
	c, err := r.file.SyscallConn()
	if err != nil {
		return 0, err
	}
	oob := make([]byte, 4<<10) // more than any message carries
	var readErr error
	oobLen := 0
	err = c.Read(func(fd uintptr) bool {
		n, oobLen, _, _, readErr = unix.Recvmsg(int(fd), b, oob, 0)
		return !errors.Is(readErr, unix.EAGAIN) && !errors.Is(readErr, unix.EINTR)
	})
	if err = errors.Join(err, readErr); err != nil {
		return 0, err
	}
	messages, _ := unix.ParseSocketControlMessage(oob[:oobLen])
	for _, m := range messages {
		fds, _ := unix.ParseUnixRights(&m)
		r.descriptors = append(r.descriptors, fds...)
	}
	if n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

// takeSockets takes the sockets that were received, each by the number that variable has
// for it.
func (r *receiver) takeSockets(variable string, server int) *heldSockets {
	s := &heldSockets{variable: variable, server: guard.SocketView{Process: strconv.Itoa(server)}}
	for i, from := range r.descriptors {
		lent := lentSocket{fd: -1}
		fd, err := unix.FcntlInt(uintptr(from), unix.F_DUPFD_CLOEXEC, guard.FirstSocketFD+i)
		unix.Close(from)
		var st unix.Stat_t
		switch {
		case err != nil:
		case fd != guard.FirstSocketFD+i || unix.Fstat(fd, &st) != nil:
			unix.Close(fd)
		default:
			lent = lentSocket{fd, uint64(st.Ino)}
		}
		s.sockets = append(s.sockets, lent)
	}
	r.descriptors = nil
	return s
}

func (s *heldSockets) close(n int) {
	if s != nil && n < len(s.sockets) && s.sockets[n].fd >= 0 {
		unix.Close(s.sockets[n].fd)
		s.sockets[n].fd = -1
	}
}

func (s *heldSockets) release() {
	if s != nil {
		for n := range s.sockets {
			s.close(n)
		}
	}
}

// sendInodes tells the server which sockets these are.
func (s *heldSockets) sendInodes(server *os.File) {
	if s == nil {
		return
	}
	var b strings.Builder
	b.WriteByte(guard.ReplyHolds)
	for _, lent := range s.sockets {
		fmt.Fprintf(&b, " %d", lent.inode)
	}
	server.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = io.WriteString(server, b.String()+"\n")
}

// passOnExec has the program that replaces this one find the sockets, by the entries of the
// environment that it returns.
func (s *heldSockets) passOnExec() []string {
	if s == nil {
		return nil
	}
	for _, lent := range s.sockets {
		if lent.fd >= 0 {
			unix.FcntlInt(uintptr(lent.fd), unix.F_SETFD, 0)
		}
	}
	return []string{s.variable}
}

// maxUnseen is how many looks may show nothing before it is clear that they never will:
// a process that ends shows nothing for a moment.
const maxUnseen = 10

// releaseClosed lets go of the sockets that the next program has closed, if that does
// not tell by itself: one of an earlier version. If it cannot be seen what that has
// open, all are let go once it has come to Boot.
func (w *watchdog) releaseClosed() {
	s := w.lent
	if s == nil || !w.execed || w.reportsClosed {
		return
	}
	var held []uint64
	for _, lent := range s.sockets {
		if lent.fd >= 0 {
			held = append(held, lent.inode)
		}
	}
	if len(held) == 0 {
		return
	}
	closed, known := s.server.Closed(held)
	if s.unseen++; known {
		s.unseen = 0
	}
	for n, lent := range s.sockets {
		for _, inode := range closed {
			if lent.inode == inode {
				s.close(n)
			}
		}
	}
	if w.booted && s.unseen > maxUnseen {
		s.release()
	}
}
