package putback

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/bits"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/privilege"
	"github.com/leaderlast/leaderlast/internal/procstat"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/oldfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// A process is a running server, with everything needed to start a replacement.
type process struct {
	pid     int
	fd      int    // pidfd, which is safe against PID reuse; -1 if the kernel lacks or forbids pidfds
	started string // its start time, which identifies it if there is no pidfd

	args    []string
	env     []string // the environment at startup
	dir     string
	umask   *int
	output  [2]*os.File // its standard output and error; nil if they cannot be opened
	ambient []uintptr   // its ambient capabilities
}

// find returns a server process that runs the binary identified by file, or nil if there is none. path is the binary's
// installation path. Processes in known are skipped.
func find(path string, file binfile.Stamp, g *journal.Guard, known ...*process) (*process, error) {
	for _, pid := range serversOf(path, g, func(exe fs.FileInfo) bool { return file.File(durable.InfoOf(exe)) }) {
		if slices.ContainsFunc(known, func(p *process) bool { return p.pid == pid }) {
			continue
		}
		if p, err := open(pid, g); !errors.Is(err, unix.ESRCH) {
			return p, err
		}
	}
	return nil, nil
}

// open identifies process pid, and captures its arguments, environment, working directory and output files. They are
// needed to start the restored binary in the same way. If g is not nil, it supplies the directory and umask with which
// the server was originally started. The error wraps ESRCH if the process is gone.
func open(pid int, g *journal.Guard) (*process, error) {
	started := procstat.Of(pid).StartTime
	if started == "" {
		return nil, fmt.Errorf("inspect process %d: %w", pid, unix.ESRCH)
	}
	fd, err := unix.PidfdOpen(pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return nil, os.NewSyscallError("pidfd_open", err)
	}
	if err != nil {
		fd = -1 // pidfds are unavailable, so the start time has to identify the process
	}

	p := &process{
		pid:     pid,
		fd:      fd,
		started: started,
		args:    procStrings(pid, "cmdline"),
		env:     procStrings(pid, "environ"),
	}
	p.dir, _ = os.Readlink(proc(pid, "cwd"))
	if g != nil && g.Dir != nil {
		p.dir = string(g.Dir)
		p.umask = g.Umask
	}

	// Ambient capabilities are copied only within our user namespace, because any user can gain them in a new one.
	if inOurUserNamespace(pid) {
		p.ambient = p.capabilities("CapAmb")
	}
	p.openOutputFiles()
	return p, nil
}

// inOurUserNamespace reports whether process pid is in the same user namespace as this process.
func inOurUserNamespace(pid int) bool {
	ours, _ := os.Readlink("/proc/self/ns/user")
	theirs, _ := os.Readlink(proc(pid, "ns", "user"))
	return theirs == ours
}

// openOutputFiles opens the stdout and stderr of p for appending, as far as possible, and stores them in p.output.
func (p *process) openOutputFiles() {
	const appendOutput = os.O_WRONLY | os.O_APPEND | unix.O_NOCTTY | unix.O_NONBLOCK
	for i := range p.output { // descriptors 1 and 2
		p.output[i], _ = os.OpenFile(proc(p.pid, "fd", strconv.Itoa(i+1)), appendOutput, 0)
	}
}

// serversOf returns the PIDs of the servers whose executable satisfies matches. A process is a server if it has locked
// its binary or, since it may hang before Boot, has the server's arguments. Subcommands and the old processes of
// hand-overs are excluded.
func serversOf(path string, g *journal.Guard, matches func(exe fs.FileInfo) bool) (pids []int) {
	for _, pid := range procstat.All() {
		if pid == os.Getpid() {
			continue
		}
		exe, err := os.Stat(proc(pid, "exe"))
		if err != nil || !matches(exe) || oldfile.Finishing(binfile.Program{Path: path}, pid) {
			continue
		}
		inode := exe.Sys().(*syscall.Stat_t).Ino
		if sysinfo.HoldsLock(pid, inode) || g.OfServer(procStrings(pid, "cmdline")) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// deniedServer reports whether a process that this user may signal has the server's arguments, but does not reveal its
// executable. It may be a server that hangs before it has locked the binary at path.
func deniedServer(path string, g *journal.Guard) bool {
	return slices.ContainsFunc(procstat.All(), func(pid int) bool {
		_, err := os.Stat(proc(pid, "exe"))
		if !os.IsPermission(err) || !g.OfServer(procStrings(pid, "cmdline")) {
			return false
		}
		maySignal := unix.Kill(pid, 0) == nil
		return maySignal && !oldfile.Finishing(binfile.Program{Path: path}, pid)
	})
}

// servingPID returns the PID of a server that runs the binary at path, -1 if only its lock is visible, or 0 if there is
// none. by is the PID of the watchdog or of a hand-over's old process, or 0. It also counts if it holds a server's
// lock, since it runs the previous binary's original file.
func servingPID(path string, g *journal.Guard, by int) int {
	now, err := os.Stat(path)
	if err != nil {
		return 0
	}
	locked := sysinfo.Locked(path)
	if pids := serversOf(path, g, func(exe fs.FileInfo) bool { return os.SameFile(now, exe) }); len(pids) > 0 {
		return pids[0]
	}
	if by != 0 {
		if old, err := os.Stat(proc(by, "exe")); err == nil && sysinfo.HoldsLock(by, old.Sys().(*syscall.Stat_t).Ino) {
			return by
		}
	}
	if locked && sysinfo.Locked(path) { // the server has neither started nor exited during the search
		return -1
	}
	return 0
}

func (p *process) close() {
	if p.fd >= 0 {
		unix.Close(p.fd)
	}
	for _, f := range p.output {
		if f != nil {
			f.Close()
		}
	}
}

// status returns a field of /proc/PID/status.
func (p *process) status(field string) string {
	status, _ := os.ReadFile(proc(p.pid, "status"))
	_, rest, _ := strings.Cut(string(status), "\n"+field+":")
	line, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(line)
}

// capabilities returns the members of a capability set, such as "CapAmb".
func (p *process) capabilities(field string) (all []uintptr) {
	set, _ := strconv.ParseUint(p.status(field), 16, 64)
	for set != 0 {
		all = append(all, uintptr(bits.TrailingZeros64(set)))
		set &= set - 1 // clears the lowest bit
	}
	return all
}

// ids returns the numbers in a field of /proc/PID/status, such as "Uid".
func (p *process) ids(field string) (all []int) {
	for text := range strings.FieldsSeq(p.status(field)) {
		if id, err := strconv.Atoi(text); err == nil {
			all = append(all, id)
		}
	}
	return all
}

// signal sends sig to the process, unless it is dead. Without a pidfd, a process that has inherited the PID while the
// operator was asked for confirmation is recognized by its start time.
func (p *process) signal(sig unix.Signal) error {
	var err error
	if p.fd >= 0 {
		err = unix.PidfdSendSignal(p.fd, sig, nil, 0)
	} else if !p.ended() {
		err = unix.Kill(p.pid, sig)
	}
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	return err
}

// stop freezes the process with SIGSTOP and waits until all its threads have stopped.
func (p *process) stop(ctx context.Context) error {
	if err := p.signal(unix.SIGSTOP); err != nil {
		return fmt.Errorf("stop process %d: %w", p.pid, err)
	}
	if !until(ctx, stopTime, p.stopped) {
		return fmt.Errorf("process %d ignores signals from here (as PID 1 of a container does), or is blocked on disk I/O; "+
			"stop it from outside, for example by restarting its container: %w", p.pid, os.ErrDeadlineExceeded)
	}
	return nil
}

// stopped reports whether all threads are stopped, or the process is dead.
func (p *process) stopped() bool {
	if p.ended() { // another process may have its PID
		return true
	}
	threads, _ := filepath.Glob(proc(p.pid, "task", "*"))
	for _, t := range threads {
		if s := procstat.Read(t); !s.Exited() && s.State != "T" && s.State != "t" {
			return false
		}
	}
	return true
}

// ended reports whether the process is dead.
func (p *process) ended() bool {
	if p.fd < 0 {
		return procstat.Ended(p.pid, p.started)
	}
	n, _ := unix.Poll([]unix.PollFd{{Fd: int32(p.fd), Events: unix.POLLIN}}, 0)
	return n > 0
}

// listens reports whether the process has a listening socket, or may have one.
func (p *process) listens() bool {
	fds, err := os.ReadDir(proc(p.pid, "fd"))
	if err != nil {
		return true
	}
	descriptors := map[string]bool{} // the targets of the process's descriptors, such as "socket:[INODE]"
	for _, fd := range fds {
		link, _ := os.Readlink(proc(p.pid, "fd", fd.Name()))
		descriptors[link] = true
	}

	return includesListener(p.pid, descriptors)
}

// includesListener reports whether descriptors, the set of link targets in /proc/PID/fd, has a listening socket.
func includesListener(pid int, descriptors map[string]bool) bool {
	// The tables in proc_net(5) list the sockets of all processes. The state column shows a listening socket by
	// TCP_LISTEN or, for Unix sockets, by the flag __SO_ACCEPTCON.
	const stateColumn = 3
	tables := []struct {
		name        string
		listening   string // the value of stateColumn for a listening socket
		inodeColumn int
	}{
		{name: "tcp", listening: "0A", inodeColumn: 9},
		{name: "tcp6", listening: "0A", inodeColumn: 9},
		{name: "unix", listening: "00010000", inodeColumn: 6},
	}

	for _, table := range tables {
		text, _ := os.ReadFile(proc(pid, "net", table.name))
		for line := range strings.Lines(string(text)) {
			columns := strings.Fields(line)
			if len(columns) <= table.inodeColumn || columns[stateColumn] != table.listening {
				continue
			}
			if descriptors["socket:["+columns[table.inodeColumn]+"]"] {
				return true
			}
		}
	}
	return false
}

// resume sends SIGCONT to a process that stop has frozen.
func (p *process) resume() { _ = p.signal(unix.SIGCONT) }

// thaw sends SIGCONT to the watchdog or standby process pid, in case it is suspended, since it has to take over from
// the killed server. It does nothing if pid is 0.
func thaw(pid int) {
	if pid > 0 {
		_ = unix.Kill(pid, unix.SIGCONT) // if it stays frozen, the server does not answer
	}
}

// kill sends SIGKILL to the process and waits for its death.
func (p *process) kill(ctx context.Context) error {
	if err := p.signal(unix.SIGKILL); err != nil {
		return fmt.Errorf("stop process %d: %w", p.pid, err)
	}
	if !until(ctx, killTime, p.ended) {
		return fmt.Errorf("process %d survived SIGKILL: it may be blocked on disk I/O: %w", p.pid, os.ErrDeadlineExceeded)
	}
	return nil
}

// socketsEnv is startup.SocketsEnv.
const socketsEnv = "LEADERLAST_SOCKETS"

// inheritedVars are the environment variables that describe state passed from one server process to the next. A fresh
// process inherits none of that state.
var inheritedVars = []string{
	guard.WatchdogEnv, guard.WaitsEnv, guard.BegunEnv, socketsEnv,
	"LISTEN_PID", "LISTEN_PIDFDID", "LISTEN_FDS", "LISTEN_FDNAMES",
}

// startAgain starts the binary at path in a new session, with the directory, environment, output and ambient
// capabilities of p. It returns the new PID once the server has locked its binary, or the wait for that has timed out.
func (p *process) startAgain(ctx context.Context, path string, args []string) (pid int, err error) {
	if len(args) == 0 {
		return 0, fmt.Errorf("its arguments are not known: %w", fs.ErrInvalid)
	}

	cmd := p.command(path, args)
	if p.umask != nil { // the server inherits it
		ownUmask := unix.Umask(*p.umask)
		defer unix.Umask(ownUmask)
	}
	if err := cmd.Start(); err != nil {
		return 0, err
	}

	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	until(ctx, startTime, func() bool { return seemsToServe(cmd.Process.Pid, path) || len(exited) > 0 })

	if len(exited) > 0 {
		return 0, fmt.Errorf("it exited immediately: %v", <-exited)
	}
	return cmd.Process.Pid, nil
}

// seemsToServe reports whether process pid has locked the binary at path. A lock with a hidden holder counts too.
func seemsToServe(pid int, path string) bool {
	serving := servingPID(path, nil, 0)
	onlyLockVisible := serving < 0
	return serving == pid || onlyLockVisible
}

// command returns a command that starts the binary at path in a new session, in the same way as p was started.
func (p *process) command(path string, args []string) *exec.Cmd {
	cmd := exec.Command(path)
	cmd.Args = args
	cmd.Dir = p.dir
	cmd.Env = startup.Without(p.env, inheritedVars...)
	if out := p.output[0]; out != nil {
		cmd.Stdout = out
	}
	if out := p.output[1]; out != nil {
		cmd.Stderr = out
	}

	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	// Where capset is forbidden, the server still inherits the ambient capabilities of this command.
	if len(p.ambient) > 0 && privilege.CheckCalls("capset", unix.SYS_CAPSET) == nil {
		cmd.SysProcAttr.AmbientCaps = p.ambient
	}
	return cmd
}

func (p *process) getenv(name string) string {
	for _, kv := range p.env {
		if value, is := strings.CutPrefix(kv, name+"="); is {
			return value
		}
	}
	return ""
}

// parent returns the PID of the parent of p, or 0 if it is unknown.
func (p *process) parent() int {
	if s := procstat.Of(p.pid); !s.Exited() {
		return s.Parent
	}
	return 0
}

// proc returns a path below /proc/PID.
func proc(pid int, name ...string) string {
	return filepath.Join(append([]string{"/proc", strconv.Itoa(pid)}, name...)...)
}

// procStrings returns the NUL-terminated strings in /proc/PID/name, or nil on error.
func procStrings(pid int, name string) []string {
	text, err := os.ReadFile(proc(pid, name))
	if err != nil || len(text) == 0 {
		return nil
	}
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
}
