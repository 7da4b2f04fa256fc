//go:build unix

package watchdog

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/sched"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// WatchEnv makes a process of this program a watchdog: "<descriptor>:<pid that is
// watched>".
const WatchEnv = "LEADERLAST_WATCH"

// CanWatch reports whether this operating system has what a watchdog needs.
const CanWatch = true

const mainHint = "does main begin with httpserver.New, daemon.New or upgrade.Probe?"

// Start starts the program of s, which is this very one, once more, and returns when it watches.
func Start(ctx context.Context, s *guard.Started, c Config) (*guard.Link, error) {
	dir, err := s.Start.WorkDir()
	if err != nil {
		dir = "" // the present one
	}
	env := startup.Environ()
	line, err := json.Marshal(setup{
		Config: c, Program: []byte(s.Program.Path), Dir: []byte(dir),
		Args: joinWords(s.Start.Args), Env: joinWords(env), Umask: s.Start.Umask,
	})
	if err != nil {
		return nil, err
	}
	pid := strconv.Itoa(os.Getpid())
	syscall.ForkLock.RLock() // until nobody inherits the pair who is not meant
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err == nil {
		unix.CloseOnExec(ends[0])
		unix.CloseOnExec(ends[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, os.NewSyscallError("socketpair", err)
	}
	start := s.Start
	until := "until its upgrade is confirmed"
	if c.Bake {
		until = "through its bake time"
	}
	if c.Bake && s.Ledger.Now().Bake.IsWatch() {
		until = "until all members are upgraded"
	}
	start.Args = []string{start.Args[0], "(watches process " + pid + " " + until + ")"}
	watchdog, err := start.ForkExec(selfPath(s.Program), &syscall.ProcAttr{
		Dir: dir,
		Env: append(env, WatchEnv+"=3:"+pid),
		// It becomes the server, should it come to that: what that writes goes where it went.
		Files: []uintptr{0, 1, 2, uintptr(ends[1])},
	})
	unix.Close(ends[1])
	if err != nil {
		unix.Close(ends[0])
		return nil, err
	}
	startup.AddChild(watchdog)
	k := guard.NewLink(ends[0], watchdog)
	k.File.SetWriteDeadline(time.Now().Add(readyTimeout))
	_, err = k.File.Write(append(line, '\n'))
	t := time.NewTimer(readyTimeout)
	defer t.Stop()
	select {
	case <-k.Ready:
		if err == nil {
			return k, nil
		}
	case <-k.Ended:
		err = fmt.Errorf("it exited immediately (%s); %s", exitText(k.Fate), mainHint)
	case <-t.C:
		err = fmt.Errorf("it did not start monitoring within %v: %w; %s", readyTimeout, os.ErrDeadlineExceeded, mainHint)
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	_ = unix.Kill(watchdog, unix.SIGKILL)
	k.File.Close()
	<-k.Ended
	return nil, err
}

// Run makes this process a watchdog, if it was started as one, and does not return then.
func Run(id guard.Identity, back guard.Back) {
	spec := startup.Getenv(WatchEnv)
	if spec == "" {
		guard.InterceptSignals()
		return
	}
	startup.Unsetenv(WatchEnv)
	os.Exit(watch(id, back, spec))
}

// A watchdog is what a process of the program from before does while the next one
// is not confirmed.
type watchdog struct {
	Config
	binary string        // its path
	start  startup.Start // of the server
	env    []string
	id     guard.Identity
	back   guard.Back
	pid    int // that is watched
	link   *os.File
	server *parent

	execed        bool // the next program has taken the place of this one
	booted        bool // and has come to Boot
	reportsClosed bool // and tells which sockets it has closed
	lent          *heldSockets

	signals *signalLog
	left    time.Duration // of this process's own running time, until the server is overdue
	beats   bool          // the server has announced heartbeats

	exitStatus unix.WaitStatus // of the dead server
	diedAt     time.Time
}

// A message is what the server says.
type message struct {
	guard.Message
	lent *heldSockets // of guard.WordLends
}

func watch(id guard.Identity, back guard.Back, spec string) int {
	signals := newSignalLog() // from the first: whoever asks the server to end asks this process as well
	sched.ReserveThreads()
	text, pidText, _ := strings.Cut(spec, ":")
	fd, err := strconv.Atoi(text)
	pid, err2 := strconv.Atoi(pidText)
	if err != nil || err2 != nil || fd < 3 {
		return 2
	}
	unix.CloseOnExec(fd)
	unix.SetNonblock(fd, true)
	file := os.NewFile(uintptr(fd), "server")
	w := &watchdog{id: id, back: back, pid: pid, link: file, signals: signals}
	r := &receiver{file: file}
	reader := bufio.NewReader(r)
	file.SetReadDeadline(time.Now().Add(readyTimeout))
	line, err := reader.ReadBytes('\n')
	file.SetReadDeadline(time.Time{})
	if err != nil {
		return 2 // the server has died before it was watched
	}
	var c setup
	if err := json.Unmarshal(line, &c); err != nil || len(c.Args) == 0 {
		return 2
	}
	w.Config, w.binary, w.env = c.Config, string(c.Program), splitWords(c.Env)
	w.start = startup.Start{Args: splitWords(c.Args), Dir: string(c.Dir), Umask: c.Umask}
	if !runsFrom(w.binary) {
		return 2 // whoever asks, it is not the server: this process becomes nothing else
	}
	if w.server = watchParent(pid); w.server == nil {
		return 0
	}
	_ = os.WriteFile("/proc/self/comm", []byte(filepath.Base(w.binary)), 0) // it was started by another name
	if _, err := file.Write([]byte{'.'}); err != nil {
		return 2
	}
	messages := make(chan message, 16)
	go func() {
		defer close(messages)
		for {
			b, err := reader.ReadByte()
			if err != nil {
				return
			}
			m := message{Message: guard.Message(b)}
			if m.Message == guard.MsgSockets {
				line, err := reader.ReadString('\n')
				if err != nil {
					return
				}
				m.lent = r.takeSockets(strings.TrimSuffix(line, "\n"), pid)
			}
			messages <- m
		}
	}()
	return w.run(messages)
}

// runsFrom reports whether this process runs the binary at path, or the previous one: the next
// binary is not in place yet, except after a failed hand-over. What this process may do more
// than the user who has started it, by the set-user-ID bit of its file or by capabilities, no
// other program is to have.
func runsFrom(path string) bool {
	self, err := os.Executable()
	if err != nil {
		return false
	}
	this, err := os.Stat(selfPath(binfile.Program{Path: self}))
	if err != nil {
		return false
	}
	return slices.ContainsFunc([]string{path, binfile.Program{Path: path}.PreviousPath()}, func(name string) bool {
		that, err := os.Lstat(name)
		return err == nil && os.SameFile(this, that)
	})
}

// exitFailure says how the server ended, as the end of a sentence that begins with the
// version that is put back.
func (w *watchdog) exitFailure(exitStatus unix.WaitStatus) journal.Failure {
	how := ""
	if text := exitText(exitStatus); text != "" {
		how = " (" + text + ")"
	}
	switch {
	case w.booted:
		return journal.CauseDied.Failure("died before it was confirmed%s", how)
	case w.execed:
		return journal.CauseDied.Failure("died before it became ready%s", how)
	}
	return journal.CauseOther.Failure("was installed when the previous process died%s, and was not started", how)
}

// exitText says how a process ended, "" if that is not known.
func exitText(s unix.WaitStatus) string {
	switch {
	case s.Signaled():
		return "signal: " + s.Signal().String()
	case s == unknownStatus:
		return ""
	}
	return fmt.Sprintf("exit status %d", s.ExitStatus())
}

// unknownStatus is of no process: it has stopped, and has not.
const unknownStatus = ^unix.WaitStatus(0)

func (w *watchdog) logError(err error) int {
	w.log(err.Error())
	return 1
}

// log writes to the log of the server, as far as that is what it has for stderr.
func (w *watchdog) log(text string) {
	line := fmt.Sprintf("upgrade: the process %d that watched %s (%d): %s\n", os.Getpid(), w.binary, w.pid, text)
	_ = cutoff.Call(context.Background(), time.Second, func(context.Context) error { // it may be a full pipe
		_, err := os.Stderr.WriteString(line)
		return err
	})
}
