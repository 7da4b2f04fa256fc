// Package supervisor knows who starts a server again that has ended, other than systemd, by
// the name of the process. Each knows the server by its PID, and follows to no other.
package supervisor

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/startup"
)

// Supervisors that start a server again only as far as they are told to.
const (
	OpenRC      = "supervise-daemon"
	Supervisord = "supervisord"
	Launchd     = "launchd"
	Daemon      = "daemon(8)" // of FreeBSD; on other systems any program may be called daemon
)

// Always reports whether a supervisor starts the server again whatever it ends with, and
// however often.
func Always(name string) bool {
	return slices.Contains([]string{"runsv", "s6-supervise", "supervise", "perpd"}, name)
}

// Restarts reports whether a supervisor starts the server again, if it is told to.
func Restarts(name string) bool {
	return Always(name) || slices.Contains([]string{OpenRC, Supervisord, Launchd, Daemon, "monit", "circusd"}, name)
}

// IsInit reports whether a process does nothing but end with the one that it has started.
func IsInit(name string) bool {
	return slices.Contains([]string{"tini", "dumb-init", "docker-init", "catatonit", "podman-init", "conmon"}, name) ||
		strings.HasPrefix(name, "containerd-shim")
}

// Of returns the process that waits for process pid: its parent, or the supervisor of that
// where it may end with pid. first says that a container may end with pid, too. The name is
// empty if the parent cannot be seen, or has only adopted the process.
//
// launchd is seen only if pid is this process, since it takes a variable to tell.
func Of(pid int) (name string, waits int, first bool) {
	return table(lookUp).of(pid, startup.Getenv("XPC_SERVICE_NAME"))
}

// Detached reports whether process pid was typed at the prompt of a shell, and whether it
// has lost its parent. The variables of a supervisor may then come from a terminal, an sshd
// or an editor, which is what the supervisor watches.
func Detached(pid int) (typed, orphan bool) {
	t := table(lookUp)
	return t.typed(pid), t.orphan(pid)
}

// Terminal reports whether the terminal of process pid may close when that exits, which sends SIGHUP to its process
// group: it is the terminal's command, or was started by a script that is. leads is true in the first case.
func Terminal(pid int) (closes, leads bool) {
	p := lookUp(pid)
	return p.terminal && p.group == p.session, p.terminal && p.session == pid
}

// A process is what the operating system tells about one.
type process struct {
	name                   string
	parent, group, session int
	terminal               bool // it has a controlling terminal
}

// A table finds a process by its PID. It returns the zero process for one that is gone or hidden.
type table func(pid int) process

// of is Of. label is the value of XPC_SERVICE_NAME.
func (t table) of(pid int, label string) (name string, waits int, first bool) {
	if pid == 1 {
		return "", 0, true
	}
	self := t(pid)
	name, waits = t(self.parent).name, self.parent
	for child := pid; ; {
		up := t(child).parent
		above := t(up).name
		adopted := t.orphan(child)
		if above == Launchd { // each job leads a process group
			adopted = adopted || !isJob(label) || t(child).group != child
		}
		switch {
		case !adopted && Restarts(above):
			return above, up, false
		case adopted && child == pid && above != "systemd": // which does follow to an orphan
			return "", up, false
		case adopted, !IsInit(above) && (!isScript(above) || self.terminal):
			return name, waits, false
		case up == 1:
			return name, waits, true
		}
		child = up
	}
}

// isJob reports whether label is that of a job of launchd. Shells get "0". Applications get
// a label too, and pass it on to the shells in their windows.
func isJob(label string) bool {
	return label != "" && label != "0" &&
		!strings.HasPrefix(label, "application.") && !strings.HasPrefix(label, "com.apple.xpc.launchd.oneshot.")
}

// orphan reports whether process 1 has only adopted process pid. What it starts itself stays
// in its session, or leads a new one.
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

// isScript reports whether a process may be a script that waits for the server. At a
// terminal somebody sits there, who has started it.
func isScript(name string) bool {
	return slices.Contains([]string{"sh", "dash", "ash", "bash", "busybox", "su", "sudo", "runuser"}, name)
}
