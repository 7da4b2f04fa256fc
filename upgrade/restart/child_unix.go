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
	// killGrace is what a successor that is not wanted any more has to end itself.
	killGrace = 5 * time.Second
	// killTimeout is ample for the kernel to end it.
	killTimeout = 30 * time.Second
)

// A successor is the next program while this one lives on beside it.
type successor struct {
	process *os.Process
	sibling *sibling // nil if it is a child of this process
	began   time.Time
	link    *os.File

	oomScore string // that it has inherited

	ready, confirmed chan struct{} // closed when it has said so
	linkClosed       chan struct{} // closed when it can say nothing any more
	exited           chan struct{} // closed when it has ended, after
	status           syscall.WaitStatus
	statusKnown      bool // status is
}

// spawn starts the program at path, with everything that lives on: as a child of this
// process, or of the service manager.
func (s *Sockets) spawn(ctx context.Context, path string, p predecessor) (*successor, error) {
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
	p.OOMScore = oomScore(os.Getpid())
	env, files, done, err := s.successorEnvAndFiles(path, p, theirs, nonce)
	if err != nil {
		ours.Close()
		return nil, err
	}
	defer done()
	c := &successor{
		link: ours, oomScore: p.OOMScore,
		ready: make(chan struct{}), confirmed: make(chan struct{}), linkClosed: make(chan struct{}), exited: make(chan struct{}),
	}
	pid := 0
	var sys *syscall.SysProcAttr
	if _, other := nextParent(); other {
		c.sibling, sys = newSibling()
	}
	err = retryWhileBusy(ctx, func() (err error) {
		c.began = time.Now()
		// Package os would make the sockets block, for both.
		pid, err = s.start.ForkExec(path, &syscall.ProcAttr{Dir: dir, Env: env, Files: files, Sys: sys})
		return err
	})
	if err != nil {
		ours.Close()
		return nil, err
	}
	raiseOOMScore(pid)
	c.process, _ = os.FindProcess(pid) // it cannot fail on Unix
	go c.wait()
	go c.readMessages()
	return c, nil
}

// successorEnvAndFiles returns environment and descriptors of a child: the standard ones, those
// of the service manager by their numbers, and then the others. done is to be
// called when it has been started, or not.
func (s *Sockets) successorEnvAndFiles(path string, p predecessor, theirs int, nonce string) (env []string, files []uintptr, done func(), err error) {
	var dups []int
	done = func() {
		for _, fd := range dups {
			unix.Close(fd)
		}
	}
	give := func(fd int) (childFD int) {
		files = append(files, uintptr(fd))
		return len(files) - 1
	}
	for fd := range firstFD {
		if _, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err != nil {
			fd = -1 // closed there as well
		}
		give(fd)
	}
	l := inheritedState{Format: stateFormat, Started: s.started, predecessor: p}
	var other bool
	if l.PID, other = nextParent(); other {
		l.Elder = os.Getpid()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l.Manager, err = s.passFiles(&l, path, func(fd int) (int, error) {
		fd, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, firstFD) // the application may close its own before the fork
		if err != nil {
			return 0, os.NewSyscallError("dup", err)
		}
		dups = append(dups, fd)
		return give(fd), nil
	})
	if err != nil {
		done()
		return nil, nil, nil, err
	}
	l.Link = &link{FD: give(theirs), Nonce: nonce}
	// Without it whoever asks takes the watchdog for his, as programs of earlier versions do.
	return append(startup.Without(environ(), watchdogPID), l.variable()), files, done, nil
}

func (c *successor) wait() {
	defer close(c.exited)
	if c.sibling != nil {
		c.status, c.statusKnown = c.sibling.wait(c.process.Pid)
		return
	}
	// An error means that the host waits for any child, and had this one: then it
	// has ended as well.
	if state, _ := c.process.Wait(); state != nil {
		c.status, c.statusKnown = state.Sys().(syscall.WaitStatus)
	}
}

func (c *successor) readMessages() {
	defer close(c.linkClosed)
	ready := sync.OnceFunc(func() { close(c.ready) })
	confirmed := sync.OnceFunc(func() { close(c.confirmed) })
	b := make([]byte, 64)
	for {
		n, err := c.link.Read(b)
		for _, msg := range b[:n] {
			switch msg {
			case msgReady:
				ready()
			case msgConfirmed:
				confirmed()
			}
		}
		if err != nil {
			return
		}
	}
}

// terminate ends the successor and waits until it has gone.
func (c *successor) terminate() error {
	defer func() {
		c.link.Close()
		<-c.linkClosed
	}()
	c.process.Signal(syscall.SIGTERM) // fails where it has ended
	if closedWithin(c.exited, killGrace) {
		return nil
	}
	c.process.Kill()
	if closedWithin(c.exited, killTimeout) {
		return nil
	}
	return fmt.Errorf("process %d did not exit within %v of SIGKILL", c.process.Pid, killTimeout)
}

func (c *successor) diedOfHangUp() bool {
	return isClosed(c.exited) && c.statusKnown && c.status.Signaled() && c.status.Signal() == syscall.SIGHUP
}

// describeExit says how a successor has ended.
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
