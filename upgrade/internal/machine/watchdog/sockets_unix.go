//go:build unix

package watchdog

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/procstat"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// heldSockets are the watchdog's copies of the server's listeners and packet connections, in which traffic queues until
// the watchdog restarts the server. A copy keeps its address in use, so it is closed when the server closes its own,
// and all are closed before a requested stop. A nil *heldSockets is empty.
type heldSockets struct {
	variable string // environment entry that describes the sockets to the next binary
	sockets  []lentSocket
	server   guard.SocketView
	unseen   int // consecutive failures to inspect the server's sockets
}

type lentSocket struct {
	fd    int // -1 once closed
	inode uint64
}

// A receiver reads from the server, and keeps the descriptors that come with a message.
type receiver struct {
	file        *os.File
	descriptors []int
}

// Read reads from the socket to the server, and collects any file descriptors passed with the data in r.descriptors.
func (r *receiver) Read(b []byte) (n int, err error) {
	conn, err := r.file.SyscallConn()
	if err != nil {
		return 0, err
	}

	oob := make([]byte, 4<<10) // more than any message carries
	var readErr error
	oobLen := 0
	waitErr := conn.Read(func(fd uintptr) (done bool) {
		n, oobLen, _, _, readErr = unix.Recvmsg(int(fd), b, oob, 0)
		return !errors.Is(readErr, unix.EAGAIN) && !errors.Is(readErr, unix.EINTR)
	})
	if err := errors.Join(waitErr, readErr); err != nil {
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

// takeSockets takes ownership of the socket copies that the server has sent, which keep its ports open after a crash.
// It renumbers them to match variable, the environment entry that describes them to a restarted server. server is the
// server's PID.
func (r *receiver) takeSockets(variable string, server int) *heldSockets {
	s := &heldSockets{variable: variable, server: guard.SocketView{Process: strconv.Itoa(server)}}
	for i, from := range r.descriptors {
		s.sockets = append(s.sockets, moveSocket(from, guard.FirstSocketFD+i))
	}
	r.descriptors = nil
	return s
}

// moveSocket renumbers a descriptor. If that fails or the new number is taken, it closes the socket.
func moveSocket(from, to int) lentSocket {
	fd, err := unix.FcntlInt(uintptr(from), unix.F_DUPFD_CLOEXEC, to)
	unix.Close(from)
	if err != nil {
		return lentSocket{fd: -1}
	}

	var stat unix.Stat_t
	if fd != to || unix.Fstat(fd, &stat) != nil {
		unix.Close(fd)
		return lentSocket{fd: -1}
	}
	return lentSocket{fd: fd, inode: uint64(stat.Ino)}
}

// close closes socket number n, if it is still open.
func (s *heldSockets) close(n int) {
	if s != nil && n < len(s.sockets) && s.sockets[n].fd >= 0 {
		unix.Close(s.sockets[n].fd)
		s.sockets[n].fd = -1
	}
}

// release closes the watchdog's copies of the server's sockets, so that they no longer keep the addresses in use.
func (s *heldSockets) release() {
	if s != nil {
		for n := range s.sockets {
			s.close(n)
		}
	}
}

// sendInodes sends the server the inodes of the held sockets, so that it can report which of them it closes.
func (s *heldSockets) sendInodes(server *os.File) {
	var b strings.Builder
	b.WriteByte(guard.ReplyHolds)
	if s != nil {
		for _, lent := range s.sockets {
			fmt.Fprintf(&b, " %d", lent.inode)
		}
	}

	server.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = io.WriteString(server, b.String()+"\n")
}

// passOnExec lets the next binary inherit the sockets, and returns the environment entries that describe them.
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

// lendOn passes the held sockets to the next watchdog, the process pid, by calling give. It implements guard.Link.Lend.
func (s *heldSockets) lendOn(pid, _ int, give func(variable string, descriptors []int) error) error {
	if s == nil {
		return nil
	}

	variable, err := s.variableFor(pid)
	if err != nil {
		return err
	}
	return give(variable, s.descriptorsByPosition())
}

// variableFor returns the environment entry that describes the sockets, addressed to the process pid. The entry holds a
// JSON object of package restart, which names the one process that may use the sockets.
func (s *heldSockets) variableFor(pid int) (string, error) {
	name, value, _ := strings.Cut(s.variable, "=")
	var fields map[string]json.RawMessage
	if err := json.Unmarshal([]byte(value), &fields); err != nil {
		return "", err
	}

	fields["pid"] = json.RawMessage(strconv.Itoa(pid))
	fields["started"] = json.RawMessage(strconv.Quote(procstat.Of(pid).StartTime))
	readdressed, err := json.Marshal(fields)
	if err != nil {
		return "", err
	}
	return name + "=" + string(readdressed), nil
}

// descriptorsByPosition returns a descriptor for every socket. Sockets are identified by their position, so stderr
// stands in for a closed one (fd -1). The next watchdog closes that placeholder when reportClosed tells it to.
func (s *heldSockets) descriptorsByPosition() (descriptors []int) {
	for _, lent := range s.sockets {
		descriptors = append(descriptors, max(lent.fd, unix.Stderr))
	}
	return descriptors
}

// reportClosed tells the watchdog next which of the sockets from lendOn are closed.
func (s *heldSockets) reportClosed(next *guard.Link) {
	if s == nil {
		return
	}
	for n, lent := range s.sockets {
		if lent.fd < 0 {
			next.Say(guard.MsgClosed + guard.Message(n))
		}
	}
}

// maxUnseen is how often inspecting the server's sockets may fail before the failure counts as permanent. It also fails
// briefly while a process exits.
const maxUnseen = 10

// releaseClosed closes the watchdog's copies of the sockets that the new binary has closed. It finds those by
// inspecting the server, which reports them only once it has reached Boot.
func (w *watchdog) releaseClosed() {
	copies := w.lent

	// The inspection is needless without copies, before the new binary runs, or if that binary sends reports.
	if copies == nil || !w.execed || w.reportsClosed {
		return
	}

	heldInodes := copies.openInodes()
	if len(heldInodes) == 0 {
		return
	}

	closedInodes, inspected := copies.server.Closed(heldInodes)
	if inspected {
		copies.unseen = 0
	} else {
		copies.unseen++ // counts the consecutive failures to inspect the server
	}

	for n, lent := range copies.sockets {
		if slices.Contains(closedInodes, lent.inode) {
			copies.close(n)
		}
	}

	// If the inspection keeps failing once the server has reached Boot, close all copies. Any of them might block an
	// address that the server has given up.
	if w.booted && copies.unseen > maxUnseen {
		copies.release()
	}
}

// openInodes returns the inodes of the sockets whose copies are still open.
func (s *heldSockets) openInodes() (inodes []uint64) {
	for _, lent := range s.sockets {
		if lent.fd >= 0 {
			inodes = append(inodes, lent.inode)
		}
	}
	return inodes
}
