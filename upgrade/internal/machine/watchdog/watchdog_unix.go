//go:build unix

package watchdog

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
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
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// WatchEnv makes a process run as a watchdog: "<descriptor>:<server's pid>".
const WatchEnv = "LEADERLAST_WATCH"

// CanWatch reports whether this operating system supports a watchdog.
const CanWatch = true

const startHint = "does an init function exit or block, or does main not begin with upgrade.ProbeWith?"

// Start runs the current binary as a watchdog for this process, and returns the link to it once it is ready.
func Start(ctx context.Context, s *guard.Started, c Config) (*guard.Link, error) {
	dir, err := s.Start.WorkDir()
	if err != nil {
		dir = "" // use the current directory
	}
	env := startup.Environ()
	encodedSetup, err := json.Marshal(setup{
		Config:   c,
		Identity: s.Identity,
		Program:  []byte(s.Program.Path),
		Dir:      []byte(dir),
		Args:     joinWords(s.Start.Args),
		Env:      joinWords(env),
		Umask:    s.Start.Umask,
	})
	if err != nil {
		return nil, err
	}

	ourEnd, theirEnd, err := socketPair()
	if err != nil {
		return nil, err
	}

	// WatchEnv turns the child into a watchdog. It names the link's descriptor, which is 3 in Files below, and the PID
	// to monitor.
	serverPID := strconv.Itoa(os.Getpid())
	env = append(env, WatchEnv+"=3:"+serverPID)
	if !c.Witness && hasReplacer.Load() {
		// The watchdog may have to roll back, which a witness never does. For that it needs the application's Replacer,
		// so it must wait until main passes that to Run.
		env = append(env, fromMainEnv+"=1")
	}
	start := s.Start
	start.Args = []string{start.Args[0], "(watches process " + serverPID + " " + c.purpose() + ")"}
	pid, err := start.ForkExec(c.executable(s.Program), &syscall.ProcAttr{
		Dir: dir,
		Env: env,
		// The watchdog may exec the server, which then needs the same standard streams.
		Files: []uintptr{0, 1, 2, uintptr(theirEnd)},
	})
	unix.Close(theirEnd)
	if err != nil {
		unix.Close(ourEnd)
		return nil, err
	}
	startup.AddChild(pid)

	link := guard.NewLink(ourEnd, pid)
	if err := sendSetup(ctx, link, encodedSetup); err != nil {
		killUnreadyWatchdog(pid, link)
		return nil, err
	}
	return link, nil
}

// killUnreadyWatchdog kills the watchdog pid, which has not become ready, closes its link and waits for its exit.
func killUnreadyWatchdog(pid int, link *guard.Link) {
	_ = unix.Kill(pid, unix.SIGKILL)
	link.File.Close()
	<-link.Ended
}

// socketPair returns two connected sockets that are closed on exec.
func socketPair() (a, b int, err error) {
	syscall.ForkLock.RLock() // block forks until the sockets are close-on-exec
	defer syscall.ForkLock.RUnlock()

	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return 0, 0, os.NewSyscallError("socketpair", err)
	}
	unix.CloseOnExec(ends[0])
	unix.CloseOnExec(ends[1])
	return ends[0], ends[1], nil
}

// sendSetup sends line, the encoded setup, to a new watchdog, and waits until that is ready.
func sendSetup(ctx context.Context, link *guard.Link, line []byte) error {
	link.File.SetWriteDeadline(time.Now().Add(readyTimeout))
	_, writeErr := link.File.Write(append(line, '\n'))

	// The watchdog's exit or a timeout explains more than a failed write.
	select {
	case <-link.Ready:
		return writeErr
	case <-link.Ended:
		return fmt.Errorf("it exited immediately (%s); %s", exitText(link.ExitStatus), startHint)
	case <-time.After(readyTimeout):
		return fmt.Errorf("it did not start monitoring within %v: %w; %s",
			readyTimeout, os.ErrDeadlineExceeded, startHint)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// purpose returns how long the watchdog is needed, for its command line in the process list.
func (c Config) purpose() string {
	switch {
	case c.Bake:
		return "while its release is observed"
	case c.Restart:
		return "until it has restarted"
	}
	return "until its upgrade is confirmed"
}

// executable returns the path from which to start a watchdog for the binary p. That is the running binary, unless it has
// no name any more and p is about to run anyway.
func (c Config) executable(p binfile.Program) string {
	if (c.Restart || c.Second) && !runsFrom(p.Path) {
		return p.Path
	}
	return selfPath(p)
}

// A watchdog is the state of the process that monitors a server during a trial or observation.
type watchdog struct {
	Config
	binary string        // path of the server's binary
	start  startup.Start // how the server was started
	env    []string
	id     guard.Identity
	back   guard.RestoreFunc
	pid    int // PID of the server
	link   *os.File
	server *parent

	execed        bool // the server has execed the next binary
	booted        bool // that binary has reached Boot
	reportsClosed bool // that binary reports the sockets it closes
	lent          *heldSockets

	signals *signalLog
	left    time.Duration // time until the server is overdue, counted only while the watchdog runs
	beats   bool          // the server has announced heartbeats

	// Only bakeActive uses these.
	journal     journal.Journal
	journalFile fs.FileInfo // the file from which journal was read

	// These are set once the server has died.
	exitStatus unix.WaitStatus
	traced     crashlog.Exit // what its trace file shows
	diedAt     time.Time

	noteExit func(crashlog.Exit) // informs the next start
}

// A message is a guard.Message with its payload.
type message struct {
	guard.Message
	lent *heldSockets // set for guard.MsgSockets
}

// watch is the watchdog's main function. It reads its setup from the socket named in spec, the value of WatchEnv,
// monitors the server, and returns an exit status.
func watch(back guard.RestoreFunc, spec string) int {
	signals := newSignalLog() // first, since a signal that stops the server may reach this process at any time
	sched.ReserveThreads()

	fd, pid, ok := parseSpec(spec)
	if !ok {
		return 2
	}
	unix.CloseOnExec(fd)
	unix.SetNonblock(fd, true)
	link := os.NewFile(uintptr(fd), "server")
	source := &receiver{file: link}
	reader := bufio.NewReader(source)

	settings, ok := readSetup(link, reader)
	if !ok {
		return 2
	}
	w := &watchdog{
		Config:   settings.Config,
		binary:   string(settings.Program),
		start:    startup.Start{Args: splitWords(settings.Args), Dir: string(settings.Dir), Umask: settings.Umask},
		env:      splitWords(settings.Env),
		id:       settings.Identity,
		back:     back,
		pid:      pid,
		link:     link,
		signals:  signals,
		noteExit: func(crashlog.Exit) {},
	}

	// The watchdog may exec w.binary later, so it refuses a setup that names a foreign binary.
	if !runsFrom(w.binary) {
		return 2
	}

	w.server = watchParent(pid)
	if w.server == nil { // the server has already exited
		return 0
	}
	if w.Bake { // in the observation, the next start must wait to learn from the watchdog how the server has exited
		w.noteExit = crashlog.AwaitExit(binfile.Program{Path: w.binary})
	}

	w.nameProcessAfterServer()
	w.reportHiddenServer()
	w.reportEarlyJobs()

	// Report to the server that the watchdog is ready.
	if _, err := link.Write([]byte{'.'}); err != nil {
		return 2
	}
	messages := make(chan message, 16)
	go readMessages(reader, source, pid, messages)
	return w.run(messages)
}

// nameProcessAfterServer names this process after the server's binary. It would otherwise be listed as "exe".
func (w *watchdog) nameProcessAfterServer() {
	// Unlike /proc/self/comm, the task's file stays writable if core dumps are forbidden.
	_ = os.WriteFile("/proc/self/task/"+strconv.Itoa(os.Getpid())+"/comm", []byte(filepath.Base(w.binary)), 0)
}

// parseSpec splits the value of WatchEnv into the descriptor of the link and the server's PID.
func parseSpec(spec string) (fd, pid int, ok bool) {
	fdText, pidText, _ := strings.Cut(spec, ":")
	fd, fdErr := strconv.Atoi(fdText)
	pid, pidErr := strconv.Atoi(pidText)
	return fd, pid, fdErr == nil && pidErr == nil && fd >= 3
}

// readSetup reads the server's first line through reader, which buffers link. It reports false if that line is missing
// or invalid.
func readSetup(link *os.File, reader *bufio.Reader) (setup, bool) {
	link.SetReadDeadline(time.Now().Add(readyTimeout))
	line, err := reader.ReadBytes('\n')
	link.SetReadDeadline(time.Time{})
	if err != nil {
		return setup{}, false // the server has died before it was watched
	}

	var settings setup
	if err := json.Unmarshal(line, &settings); err != nil || len(settings.Args) == 0 {
		return setup{}, false
	}
	return settings, true
}

// reportHiddenServer logs if the watchdog should restart a frozen server, but cannot rule out a debugger.
func (w *watchdog) reportHiddenServer() {
	_, seen := w.server.debugged()
	watchesHeartbeats := w.Bake && !w.Witness
	if !seen && watchesHeartbeats && runtime.GOOS == "linux" {
		w.log("/proc hides it, so it is not restarted if it freezes; in that case, run put-back as root")
	}
}

// readMessages sends the messages of the server with the given PID to messages, and closes that channel when the link
// ends. reader buffers source, which collects the descriptors that come with a message.
func readMessages(reader *bufio.Reader, source *receiver, server int, messages chan<- message) {
	defer close(messages)

	for {
		kind, err := reader.ReadByte()
		if err != nil {
			return
		}

		msg := message{Message: guard.Message(kind)}
		if msg.Message == guard.MsgSockets { // a line with the description of the sockets follows
			line, err := reader.ReadString('\n')
			if err != nil {
				return
			}
			msg.lent = source.takeSockets(strings.TrimSuffix(line, "\n"), server)
		}
		messages <- msg
	}
}

// runsFrom reports whether this process runs the binary at path or the one that it has replaced.
// The check keeps a caller from passing this process's setuid privileges or capabilities to an arbitrary binary.
func runsFrom(path string) bool {
	self, err := os.Executable()
	if err != nil {
		return false
	}
	this, err := os.Stat(selfPath(binfile.Program{Path: self}))
	if err != nil {
		return false
	}
	p := binfile.Program{Path: path}
	return slices.ContainsFunc([]string{path, p.PreviousPath(), binfile.KeptPath(p)}, func(name string) bool {
		that, err := os.Lstat(name)
		return err == nil && os.SameFile(this, that)
	})
}

// logError logs err and returns the exit status 1.
func (w *watchdog) logError(err error) int {
	w.log(err.Error())
	return 1
}

// log writes text to the standard error that the watchdog shares with the server, waiting at most a second.
func (w *watchdog) log(text string) {
	line := fmt.Sprintf("upgrade: the process %d that watched %s (%d): %s\n", os.Getpid(), w.binary, w.pid, text)
	_ = cutoff.Call(context.Background(), time.Second, func(context.Context) error { // it may be a full pipe
		_, err := os.Stderr.WriteString(line)
		return err
	})
}
