//go:build unix

package restart

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/startup"
)

const (
	// killGrace is the time between SIGTERM and SIGKILL when a successor is stopped.
	killGrace = 5 * time.Second
	// killTimeout limits the wait for its exit after SIGKILL.
	killTimeout = 30 * time.Second
)

// A successor is the new process of a hand-over, as seen from the old process.
type successor struct {
	process *os.Process
	sibling *sibling // nil if the successor is a child of this process
	began   time.Time
	link    *os.File

	oomScore string   // the oom_score_adj that it inherited, restored once it is confirmed
	oomFile  *os.File // from raiseOOMScore

	started          chan struct{} // closed when the successor sends msgAside or msgReady
	ready, confirmed chan struct{} // closed when it sends msgReady and msgConfirmed
	linkClosed       chan struct{} // closed when no more messages can arrive
	exited           chan struct{} // closed when the successor has exited, after status is set
	status           syscall.WaitStatus
	statusKnown      bool // status is valid

	mu      sync.Mutex
	aside   bool          // its latest message about the clients is msgAside
	message chan struct{} // closed and replaced at each message
}

// spawn starts the binary at path as the new process of a hand-over. That process inherits the sockets and files, and
// gets the statistics of this restart from stats. It becomes a child of this process, or of systemd.
func (s *Sockets) spawn(ctx context.Context, path string, stats predecessor) (*successor, error) {
	dir, err := s.start.WorkDir()
	if err != nil {
		return nil, err
	}

	nonce := rand.Text()
	ours, theirs, err := openLink(nonce)
	if err != nil {
		return nil, err
	}
	defer unix.Close(theirs)

	stats.OOMScore = oomScore(os.Getpid())
	env, files, closeFiles, err := s.successorEnvAndFiles(stats, theirs, nonce)
	if err != nil {
		ours.Close()
		return nil, err
	}
	defer closeFiles()

	child := &successor{
		link:       ours,
		oomScore:   stats.OOMScore,
		started:    make(chan struct{}),
		ready:      make(chan struct{}),
		confirmed:  make(chan struct{}),
		message:    make(chan struct{}),
		linkClosed: make(chan struct{}),
		exited:     make(chan struct{}),
	}
	var sys *syscall.SysProcAttr
	if _, asSibling := nextParent(); asSibling {
		child.sibling, sys = newSibling()
	}

	var pid int
	err = retryWhileBusy(ctx, func() (err error) {
		child.began = time.Now()
		// os.StartProcess would switch the sockets to blocking mode, in both processes.
		pid, err = s.start.ForkExec(path, &syscall.ProcAttr{Dir: dir, Env: env, Files: files, Sys: sys})
		return err
	})
	if err != nil {
		ours.Close()
		return nil, err
	}

	child.oomFile = s.raiseOOMScore(pid)
	child.process, _ = os.FindProcess(pid) // it cannot fail on Unix
	go child.wait()
	go child.readMessages()
	return child, nil
}

// successorEnvAndFiles returns the environment and the descriptors for the new process of a hand-over. linkFD is the
// successor's end of the socket pair between both processes, which it recognizes by nonce. The caller must call done
// after the fork, even if that fails.
func (s *Sockets) successorEnvAndFiles(stats predecessor, linkFD int,
	nonce string) (env []string, files []uintptr, done func(), err error) {
	var table descriptorTable
	table.addStandardStreams()

	parentPID, asSibling := nextParent()
	state := inheritedState{Format: stateFormat, PID: parentPID, Started: s.started, predecessor: stats}
	if asSibling {
		state.Elder = os.Getpid()
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	// Next come the service manager's sockets, with their original numbers, and then the other files. Pass duplicates,
	// because the application may close its descriptors before the fork.
	state.Manager, err = s.passFiles(&state, table.addDuplicate)
	if err != nil {
		table.closeDuplicates()
		return nil, nil, nil, err
	}
	state.Link = &link{FD: table.add(linkFD), Nonce: nonce} // the link comes last

	return successorEnv(&state), table.files, table.closeDuplicates, nil
}

// addStandardStreams adds standard input, output and error, which must be the table's first entries. A stream that is
// closed in this process stays closed in the successor.
func (t *descriptorTable) addStandardStreams() {
	const closed = -1
	for fd := range firstFD {
		if _, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err != nil {
			t.add(closed)
		} else {
			t.add(fd)
		}
	}
}

// successorEnv returns the environment that passes state to the new process of a hand-over. It omits WATCHDOG_PID, so
// that the successor assumes that the systemd watchdog applies to it.
func successorEnv(state *inheritedState) []string {
	return append(startup.Without(environ(), watchdogPID), state.variable())
}

// A descriptorTable collects the descriptors for a new process. The index in files is a descriptor's number there.
type descriptorTable struct {
	files      []uintptr
	duplicates []int
}

// add appends fd, and returns its number in the new process.
func (t *descriptorTable) add(fd int) (childFD int) {
	t.files = append(t.files, uintptr(fd))
	return len(t.files) - 1
}

// addDuplicate is like add, but appends a duplicate of fd, which stays open until closeDuplicates.
func (t *descriptorTable) addDuplicate(fd int) (childFD int, err error) {
	duplicate, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, firstFD)
	if err != nil {
		return 0, os.NewSyscallError("dup", err)
	}
	t.duplicates = append(t.duplicates, duplicate)
	return t.add(duplicate), nil
}

// closeDuplicates closes the descriptors that addDuplicate has opened.
func (t *descriptorTable) closeDuplicates() {
	for _, fd := range t.duplicates {
		unix.Close(fd)
	}
}

// wait waits for the successor to exit, stores its exit status if available, and closes c.exited.
func (c *successor) wait() {
	defer close(c.exited)
	defer c.oomFile.Close()
	if c.sibling != nil {
		c.status, c.statusKnown = c.sibling.wait(c.process.Pid)
		return
	}
	// An error means that the application reaps all children and has reaped this one, so it has exited too.
	if state, _ := c.process.Wait(); state != nil {
		c.status, c.statusKnown = state.Sys().(syscall.WaitStatus)
	}
}

// readMessages reads the new process's progress messages during a hand-over, until their socket is closed. It closes
// c.started when that process has started, c.ready when it serves, and c.confirmed when its binary is accepted.
func (c *successor) readMessages() {
	defer close(c.linkClosed)
	started := sync.OnceFunc(func() { close(c.started) })
	ready := sync.OnceFunc(func() { close(c.ready) })
	confirmed := sync.OnceFunc(func() { close(c.confirmed) })

	buf := make([]byte, 64)
	for {
		n, err := c.link.Read(buf)
		for _, msg := range buf[:n] { // each byte is a message
			c.mu.Lock()
			switch msg {
			case msgAside:
				c.aside = true
				started()
			case msgReady:
				c.aside = false
				ready()
				started() // the new process may have had no warm-up
			case msgConfirmed:
				confirmed()
			}
			close(c.message)
			c.message = make(chan struct{})
			c.mu.Unlock()
		}
		if err != nil {
			return
		}
	}
}

// nextMessage returns a channel that is closed when the successor sends another message.
func (c *successor) nextMessage() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.message
}

// isAside reports whether the successor wants this process to serve the clients.
func (c *successor) isAside() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.aside
}

// terminate stops the successor with SIGTERM, or SIGKILL after killGrace, and waits for it to exit.
func (c *successor) terminate() error {
	defer func() {
		c.link.Close()
		<-c.linkClosed
	}()
	c.process.Signal(syscall.SIGTERM) // fails if it has already exited
	if closedWithin(c.exited, killGrace) {
		return nil
	}
	c.process.Kill()
	if closedWithin(c.exited, killTimeout) {
		return nil
	}
	return fmt.Errorf("process %d did not exit within %v of SIGKILL", c.process.Pid, killTimeout)
}

// diedOfHangUp reports whether SIGHUP has killed the successor.
func (c *successor) diedOfHangUp() bool {
	return isClosed(c.exited) && c.statusKnown && c.status.Signaled() && c.status.Signal() == syscall.SIGHUP
}

// describeExit describes how and when the successor exited, for an error message.
func (c *successor) describeExit() string {
	how := "exited with an unknown status"
	switch {
	case c.statusKnown && c.status.Signaled():
		how = "was killed by a signal (" + c.status.Signal().String() + ")"
	case c.statusKnown:
		how = "exited with status " + strconv.Itoa(c.status.ExitStatus())
	}
	return fmt.Sprintf("%s after %v", how, time.Since(c.began).Round(time.Millisecond))
}
