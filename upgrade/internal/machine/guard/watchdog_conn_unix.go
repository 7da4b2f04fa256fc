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

	"github.com/leaderlast/leaderlast/internal/startup"
)

// A WatchdogConn is the link of a server to the process that watches it, if there is
// one. It goes on in the next program of the same process, and in no other.
type WatchdogConn struct {
	mu        sync.Mutex
	link      *Link // nil if there is no watcher, or its time is over
	dismissed *Link // that was told so
}

// A Link is one to a watcher that is a child of this process.
type Link struct {
	fd      int
	File    *os.File // of fd
	Watcher int      // its PID

	// Lend is restart.Method.Lend, nil in a program that has not started the watcher.
	Lend func(pid, first int, give func(variable string, descriptors []int) error) error

	lent atomic.Bool // by LendOnce

	heartbeats sync.Once

	Ready chan struct{}   // closed when the watcher says that it watches
	Ended chan struct{}   // closed when it has ended and was waited for
	Fate  unix.WaitStatus // of the watcher, once ended
}

// NewLink takes fd, and waits for the watcher when it closes its end: it has ended
// then, or is about to.
func NewLink(fd, watchdog int) *Link {
	unix.SetNonblock(fd, true) // so that deadlines work
	k := &Link{
		fd: fd, File: os.NewFile(uintptr(fd), "watcher"), Watcher: watchdog,
		Ready: make(chan struct{}), Ended: make(chan struct{}),
	}
	go k.readReplies()
	return k
}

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
			go k.reportClosed(strings.Fields(line))
		}
	}
	for {
		if _, err := unix.Wait4(k.Watcher, &k.Fate, 0, nil); !errors.Is(err, unix.EINTR) {
			return
		}
	}
}

// reportClosed tells the watcher which of the sockets with these inodes this program has
// closed, until the watcher ends: nobody else could listen there as long as it has them.
func (k *Link) reportClosed(texts []string) {
	var all []uint64
	for _, text := range texts {
		inode, _ := strconv.ParseUint(text, 10, 64)
		all = append(all, inode)
	}
	open, v := slices.Clone(all), SocketView{Process: "self"}
	ticker := time.NewTicker(PollInterval)
	defer ticker.Stop()
	for len(open) > 0 {
		select {
		case <-ticker.C: // not at once: the program is starting, and its clients wait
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

// awaitExit waits for a watcher that was told that its time is over.
func (k *Link) awaitExit() {
	t := time.NewTimer(watchdogExitTimeout)
	defer t.Stop()
	select {
	case <-k.Ended:
		return
	case <-t.C:
	}
	_ = unix.Kill(k.Watcher, unix.SIGKILL) // nobody has waited for it: it is still that process
	<-k.Ended
}

// inherit takes over what the program before has passed on.
func (l *WatchdogConn) inherit() {
	fd, watchdog, ok := inheritedLink()
	startup.Unsetenv(LifeEnv)
	if ok {
		unix.CloseOnExec(fd)
		l.Set(NewLink(fd, watchdog))
	}
}

// inheritedLink returns what LifeEnv says, if that is meant for this process.
func inheritedLink() (fd, watchdog int, ok bool) {
	var n [3]int
	for i, s := range strings.SplitN(startup.Getenv(LifeEnv), ":", len(n)) {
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

func (l *WatchdogConn) Set(k *Link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.link = k
}

func (l *WatchdogConn) Get() *Link {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.link
}

// Say tells the watcher how far this process is. One that has ended need not know.
func (l *WatchdogConn) Say(w Message) {
	if k := l.Get(); k != nil {
		k.Say(w)
	}
}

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

func (k *Link) beat() {
	for k.Say(MsgHeartbeatsOn); ; k.Say(MsgHeartbeat) {
		select {
		case <-k.Ended:
			return
		case <-time.After(BeatInterval):
		}
	}
}

// Over tells the watcher that its time is over, and returns when it has ended: it has
// let go of the sockets then, and who starts the server again can listen.
func (l *WatchdogConn) Over() {
	l.mu.Lock()
	if l.link != nil {
		l.dismissed, l.link = l.link, nil
	}
	k := l.dismissed
	l.mu.Unlock()
	if k == nil {
		return
	}
	k.Say(WordOver)
	k.awaitExit()
	k.File.Close() // not before: the link keeps its number until nobody reads from it
}

// Hand passes the link on to the next program of this process; undo is for when
// there is none.
func (l *WatchdogConn) Hand() (undo func()) {
	k := l.Get()
	if k == nil {
		return func() {}
	}
	if k.Lend != nil {
		_ = k.Lend(k.Watcher, FirstSocketFD, k.lend) // else clients are refused while nobody listens
	}
	k.Say(MsgExec)
	startup.Setenv(LifeEnv, strings.Join([]string{strconv.Itoa(k.fd), strconv.Itoa(k.Watcher), strconv.Itoa(os.Getpid())}, ":"))
	unix.FcntlInt(uintptr(k.fd), unix.F_SETFD, 0)
	return func() {
		unix.CloseOnExec(k.fd)
		startup.Unsetenv(LifeEnv)
	}
}

// lend gives the watcher copies of sockets, and the variable that goes with them.
func (k *Link) lend(variable string, descriptors []int) error {
	c, err := k.File.SyscallConn()
	if err != nil {
		return err
	}
	text := append([]byte{byte(MsgSockets)}, variable+"\n"...)
	k.File.SetWriteDeadline(time.Now().Add(time.Second))
	n, sent := 0, error(nil)
	err = c.Write(func(fd uintptr) bool {
		n, sent = unix.SendmsgN(int(fd), text, unix.UnixRights(descriptors...), nil, 0)
		return !errors.Is(sent, unix.EAGAIN)
	})
	if err = errors.Join(err, sent); err == nil && n < len(text) {
		_, err = k.File.Write(text[n:])
	}
	return err
}

// Watched reports whether there is a watcher that has not ended.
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

// LendOnce gives the watcher copies of the sockets by lend, which may be nil, unless it has them. It is for a server
// that goes on serving.
func (l *WatchdogConn) LendOnce(lend func(pid, first int, give func(variable string, descriptors []int) error) error) {
	if k := l.Get(); k != nil && lend != nil && !k.lent.Swap(true) {
		_ = lend(k.Watcher, FirstSocketFD, k.lend) // else clients are refused while nobody listens
		k.Say(MsgReportsClosed)
		k.Say(MsgBooted)
	}
}
