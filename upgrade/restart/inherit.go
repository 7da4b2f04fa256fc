package restart

import (
	"cmp"
	"encoding/json"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/children"
	"github.com/leaderlast/leaderlast/internal/startup"
)

// Variable is the environment variable by which a program tells the next one what it
// passes on. It holds for one process only: the same one after an exec, or the child of a
// hand-over. New removes it.
const Variable = "LEADERLAST_SOCKETS"

// Variables of the service manager's protocol, sd_listen_fds(3).
const (
	listenPID     = "LISTEN_PID"
	listenPIDFDID = "LISTEN_PIDFDID"
	listenFDs     = "LISTEN_FDS"
	listenNames   = "LISTEN_FDNAMES"

	firstFD = 3
)

// Variables of systemd that name the main process, sd_watchdog_enabled(3) and
// systemd.exec(5).
const (
	watchdogUsec = "WATCHDOG_USEC"
	watchdogPID  = "WATCHDOG_PID"
	execPID      = "SYSTEMD_EXEC_PID"
)

// An inheritedState is the value of Variable.
type inheritedState struct {
	Format  int           `json:"format"`
	PID     int           `json:"pid"`
	Started string        `json:"started"`           // of the process, as the kernel counts: exec keeps it, no other process has it
	Link    *link         `json:"link,omitempty"`    // to the program before, where that lives on; PID is the parent then
	Elder   int           `json:"elder,omitempty"`   // the program before, where that is not the parent
	Manager []string      `json:"manager,omitempty"` // names of its sockets, from firstFD on, where the next PID is not known yet
	Sockets []handoffFile `json:"sockets,omitempty"`
	Lent    []lentSocket  `json:"lent,omitempty"`
	predecessor
}

// A lentSocket is one that the watcher has a copy of, even if the application has closed its
// own before the exec.
type lentSocket struct {
	Asked   string `json:"asked"` // the network of its key
	Network string `json:"network"`
	Addr    string `json:"addr"`
}

// A link is the end of a socket pair by which a child tells its parent, the
// program before, how far it is. The nonce waits in it to be read: whoever has
// read it is the child that is meant.
type link struct {
	FD    int    `json:"fd"`
	Nonce string `json:"nonce"`
}

const stateFormat = 1

// A handoffFile is one descriptor that is passed on.
type handoffFile struct {
	FD int `json:"fd"`
	key
	Aliases []key   `json:"socket_aliases,omitempty"` // how programs before the last one have spelled it
	File    fileID  `json:"file,omitzero"`            // of a unix socket
	Drops   *uint32 `json:"drops,omitempty"`          // the kernel's count of dropped datagrams before the restart
}

// A predecessor is the word of the program that ran before in this process.
type predecessor struct {
	Ignored []int   `json:"ignored,omitempty"` // signals that are ignored for the restart's sake
	Counts  Report  `json:"report"`
	Paused  instant `json:"paused,omitzero"`

	Children []int  `json:"children,omitempty"`  // PIDs that nobody waits for after the exec
	OOMScore string `json:"oom_score,omitempty"` // that the successor of a hand-over has after its trial

	known bool
}

// endPause stops the clock of the pause.
func (p *predecessor) endPause() {
	p.Counts = p.report()
	p.Paused = instant{}
}

func (p *predecessor) report() Report {
	r := p.Counts
	if p.known && p.Paused != (instant{}) {
		r.Paused = p.Paused.since()
	}
	return r
}

// An inheritedFile is an inherited descriptor. It is not an *os.File, which would be
// closed as garbage, and its number matters to the service manager's protocol.
type inheritedFile struct {
	handoffFile
	network, addr string // that it is bound to; "" if package net does not know them

	// of the service manager's only
	manager bool
	taken   bool
	name    string
}

// inherit reads and removes the variables. What holds for another process, or is
// not as it is said to be, is not touched.
func (s *Sockets) inherit() {
	value := startup.Getenv(Variable)
	startup.Unsetenv(Variable)
	var l inheritedState
	if value != "" && json.Unmarshal([]byte(value), &l) == nil && l.Format == stateFormat && s.isRecipient(&l) {
		s.last = l.predecessor
		s.last.known = true
		for _, b := range l.Sockets {
			inherited := isInheritedFD(b.FD) // else it was closed at the last moment, and the number may be another file's
			if h := adopt(b.FD); h != nil {
				if h.inspect(); inherited || h.network != "" {
					h.handoffFile = b
					s.inherited = append(s.inherited, h)
				}
			}
		}
		s.received = slices.Clone(s.inherited)
		for _, b := range l.Lent {
			h := &inheritedFile{network: b.Network, addr: b.Addr}
			h.Network = b.Asked
			s.received = append(s.received, h)
		}
		for _, pid := range l.Children {
			children.Reap(pid)
		}
		s.activate(len(l.Manager), l.Manager)
	}

	pid, fds, names := startup.Getenv(listenPID), startup.Getenv(listenFDs), startup.Getenv(listenNames)
	removed := os.Getenv(listenFDs) == "" // by the application
	for _, v := range []string{listenPID, listenPIDFDID, listenFDs, listenNames} {
		startup.Unsetenv(v)
	}
	warn := func(what string) { s.c.Logger.Warn("restart: "+what, listenPID, pid, listenFDs, fds) }
	if fds == "" {
		return
	}
	if pid != strconv.Itoa(os.Getpid()) {
		warn("the sockets of the service manager are for another process, and this one opens its own")
		return
	}
	n, err := strconv.Atoi(fds)
	if err == nil {
		s.activate(n, strings.Split(names, ":"))
	}
	switch {
	case err == nil && len(s.activated) >= n:
	case removed:
		s.activationLost = true
	default:
		warn("the service manager has not passed the sockets that it names, and this process opens its own")
	}
}

// checkWatchdog says so if the watchdog of the service manager is meant for another
// process: whoever asks whether to feed it is told no.
func (s *Sockets) checkWatchdog() {
	pid := startup.Getenv(watchdogPID)
	if startup.Getenv(watchdogUsec) != "" && pid != "" && pid != strconv.Itoa(os.Getpid()) {
		s.c.Logger.Warn("restart: the watchdog of the service manager is for another process, "+
			"and this one sends it no keep-alives; if a script starts the server, use exec", watchdogPID, pid)
	}
}

// isRecipient reports whether this process is the one that is meant.
func (s *Sockets) isRecipient(l *inheritedState) bool {
	if l.Link == nil {
		return l.PID == os.Getpid() && l.Started == processStart()
	}
	s.parent = claimLink(l.Link, l.PID)
	if s.parent == nil {
		return false
	}
	s.parent.child = l.Elder == 0
	s.parent.pid = cmp.Or(l.Elder, l.PID)
	takeOverVariables()
	return true
}

// takeOverVariables has the variables by which the service manager names the program
// before name this process: it is the one that is watched from now on.
func takeOverVariables() {
	pid := strconv.Itoa(os.Getpid())
	if startup.Getenv(watchdogUsec) != "" {
		startup.Setenv(watchdogPID, pid)
	}
	if startup.Getenv(execPID) != "" {
		startup.Setenv(execPID, pid)
	}
}

// activate takes over n sockets of the service manager.
func (s *Sockets) activate(n int, names []string) {
	for i := range n {
		if !isInheritedFD(firstFD + i) {
			break // the numbers have no gaps
		}
		h := adopt(firstFD + i)
		if h == nil {
			break
		}
		h.manager, h.name = true, "unknown" // as sd_listen_fds_with_names has it
		if i < len(names) && names[i] != "" {
			h.name = names[i]
		}
		h.inspect()
		s.activated = append(s.activated, h)
	}
}

// instant is an instant that another program of the same machine can measure from.
type instant struct {
	Mono int64 `json:"mono,omitempty"` // monotonic, 0 if the system has no such clock
	Wall int64 `json:"wall,omitempty"` // Unix nanoseconds
}

func instantNow() instant { return instant{Mono: monotonic(), Wall: time.Now().UnixNano()} }

func (m instant) since() time.Duration {
	now := instantNow()
	if m.Mono > 0 && now.Mono > 0 {
		return time.Duration(now.Mono - m.Mono)
	}
	return time.Duration(now.Wall - m.Wall)
}
