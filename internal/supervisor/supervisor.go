// Package supervisor detects process supervisors, and whether they may still restart a server that has exited.
//
// systemd is detected by its control groups, and the others by their process names. Those track the server by its PID,
// and cannot follow it to another process.
package supervisor

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/startup"
)

// Supervisors whose restart behaviour depends on their configuration.
const (
	OpenRC      = "supervise-daemon"
	Supervisord = "supervisord"
	Launchd     = "launchd"
	Daemon      = "daemon(8)" // FreeBSD only; elsewhere, any binary may be called daemon
)

// Always reports whether the named supervisor restarts a server after any exit, without a limit.
func Always(name string) bool {
	return slices.Contains([]string{"runsv", "s6-supervise", "supervise", "perpd"}, name)
}

// Restarts reports whether name is a known supervisor that can restart a server, at least if configured to.
func Restarts(name string) bool {
	return Always(name) || slices.Contains([]string{OpenRC, Supervisord, Launchd, Daemon, "monit", "circusd"}, name)
}

// IsInit reports whether name is a container's init process or shim, which exits together with its child.
func IsInit(name string) bool {
	return slices.Contains([]string{"tini", "dumb-init", "docker-init", "catatonit", "podman-init", "conmon"}, name) ||
		strings.HasPrefix(name, "containerd-shim")
}

// Of returns the name and PID of the process that waits for process pid. That is the nearest supervisor, if only
// scripts and init processes are in between, and otherwise the parent. The name is empty if the parent is not visible,
// or has only adopted the process. first reports that a container may stop when pid exits.
//
// launchd is detected only if pid is this process, because that requires an environment variable.
func Of(pid int) (name string, waits int, first bool) {
	return table(lookUp).of(pid, startup.Getenv("XPC_SERVICE_NAME"))
}

// Detached reports whether process pid was started from an interactive shell, and whether it has lost its parent. In
// either case, a supervisor's environment variables may just be inherited from a terminal, sshd or editor that the
// supervisor manages.
func Detached(pid int) (typed, orphan bool) {
	t := table(lookUp)
	return t.typed(pid), t.orphan(pid)
}

// Terminal reports whether the terminal of process pid may close when the process exits, which sends SIGHUP to its
// group. That applies if the process is the terminal's command, or was started by a script that is. leads is true in
// the first case.
func Terminal(pid int) (closes, leads bool) {
	p := lookUp(pid)
	return p.terminal && p.group == p.session, p.terminal && p.session == pid
}

// A process is an entry of the operating system's process table.
type process struct {
	name                   string
	parent, group, session int
	terminal               bool // it has a controlling terminal
}

// A table finds a process by its PID. It returns the zero process for one that is gone or hidden.
type table func(pid int) process

// of returns the name and PID of the process that waits for process pid. That is the nearest supervisor, if only
// scripts and init processes are in between, and otherwise the parent. stopsContainer reports that a container may stop
// when pid exits. label is the value of launchd's XPC_SERVICE_NAME.
func (t table) of(pid int, label string) (name string, waiter int, stopsContainer bool) {
	if pid == 1 {
		return "", 0, true // nothing visible waits for process 1, and its container stops with it
	}
	parent := t(pid).parent
	parentName := t(parent).name

	// A parent that has only adopted pid is reported without a name, except systemd, which can track such a process.
	if t.adopted(pid, parentName, label) {
		if parentName == "systemd" {
			return parentName, parent, false
		}
		return "", parent, false
	}

	name, waiter, stopsContainer = t.nearestSupervisor(pid, label)
	if name == "" {
		return parentName, parent, stopsContainer // there is no supervisor, so report the parent
	}
	return name, waiter, false // the supervisor outlives pid, so no container stops
}

// nearestSupervisor walks up from process pid past its wrappers, which are scripts and init processes, and returns the
// name and PID of the supervisor above them. name is "" if there is none. onlyWrappers reports that the wrappers reach
// up to process 1, which may then exit with pid. label is the value of launchd's XPC_SERVICE_NAME.
func (t table) nearestSupervisor(pid int, label string) (name string, supervisor int, onlyWrappers bool) {
	hasTerminal := t(pid).terminal
	for child := pid; child != 1; {
		parent := t(child).parent
		parentName := t(parent).name

		switch {
		case t.adopted(child, parentName, label):
			return "", 0, false // a process does not restart what it has only adopted
		case Restarts(parentName):
			return parentName, parent, false
		case IsInit(parentName):
			child = parent
		case isScript(parentName) && !hasTerminal: // with a terminal, it may be an interactive shell instead
			child = parent
		default:
			return "", 0, false
		}
	}
	return "", 0, true
}

// adopted reports whether the parent of process pid, which is called parentName, has not started it. label is the value
// of launchd's XPC_SERVICE_NAME.
func (t table) adopted(pid int, parentName, label string) bool {
	if t.orphan(pid) {
		return true
	}
	if parentName != Launchd {
		return false
	}
	// Each job of launchd has a label, and leads a process group.
	return !isJob(label) || t(pid).group != pid
}

// isJob reports whether label belongs to a launchd job. Shells get "0". Desktop applications get
// a label too, and pass it on to the shells in their windows.
func isJob(label string) bool {
	return label != "" && label != "0" &&
		!strings.HasPrefix(label, "application.") && !strings.HasPrefix(label, "com.apple.xpc.launchd.oneshot.")
}

// orphan reports whether process 1 has adopted process pid rather than started it. Its own children stay in its
// session, or lead a new one.
func (t table) orphan(pid int) bool {
	p := t(pid)
	if p.parent != 1 || p.session == pid {
		return false
	}
	one := t(1)
	return one.name != "" && p.session != one.session
}

// typed reports whether an interactive shell has started process pid, or a script that waits
// for it. Such a shell has a terminal, and gives each command a process group of its own.
func (t table) typed(pid int) bool {
	shells := []string{"sh", "dash", "ash", "bash", "busybox", "zsh", "ksh", "fish", "csh", "tcsh"}
	self := t(pid)
	for up := t(self.parent); up.terminal && slices.Contains(shells, up.name); up = t(up.parent) {
		if up.group != self.group {
			return true
		}
	}
	return false
}

// isScript reports whether name is a shell or wrapper that may be waiting for the server. The caller must rule out an
// interactive shell, which has a terminal.
func isScript(name string) bool {
	return slices.Contains([]string{"sh", "dash", "ash", "bash", "busybox", "su", "sudo", "runuser"}, name)
}
