package restart

import (
	"cmp"
	"encoding/json"
	"os"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/startup"
)

// An inheritedState is the value of startup.SocketsEnv.
type inheritedState struct {
	Format int `json:"format"`
	PID    int `json:"pid"`
	// The process's start time, which exec keeps; it guards against PID reuse.
	Started string `json:"started"`
	// The link to the old process of a hand-over; PID is then the parent's.
	Link  *link `json:"link,omitempty"`
	Elder int   `json:"elder,omitempty"` // the PID of the old process, if that is not the parent
	// In a hand-over, the names of the activated sockets, from firstFD on.
	Manager []string      `json:"manager,omitempty"`
	Sockets []handoffFile `json:"sockets,omitempty"`
	Lent    []lentSocket  `json:"lent,omitempty"`
	predecessor
}

// A lentSocket describes a socket of which the watchdog has a copy. It stays bound even if the application closed its
// own descriptor before the exec.
type lentSocket struct {
	Asked   string `json:"asked"` // the network that the application requested
	Network string `json:"network"`
	Addr    string `json:"addr"`
}

// A link identifies the successor's end of the socket pair over which it reports its progress to the old process. The
// old process writes the nonce into the socket, and the intended successor claims the link by reading it.
type link struct {
	FD    int    `json:"fd"`
	Nonce string `json:"nonce"`
}

const stateFormat = 1

// A handoffFile is one descriptor that is passed on.
type handoffFile struct {
	FD int `json:"fd"`
	key
	Aliases []key   `json:"socket_aliases,omitempty"` // the keys by which earlier binaries requested it
	File    fileID  `json:"file,omitzero"`            // the file of a Unix socket
	Drops   *uint32 `json:"drops,omitempty"`          // the kernel's count of dropped datagrams before the restart
}

// A predecessor holds the information that the previous binary passes to the new one, apart from descriptors.
type predecessor struct {
	Ignored []int   `json:"ignored,omitempty"` // signals that are ignored only because of the restart
	Counts  Report  `json:"report"`
	Paused  instant `json:"paused,omitzero"`

	Children []int  `json:"children,omitempty"`  // child PIDs that the new binary must reap after the exec
	OOMScore string `json:"oom_score,omitempty"` // the oom_score_adj to restore after the trial of a hand-over

	Running     []int  `json:"running,omitempty"`      // the application's children, unless ClosedPipes names them
	ClosedPipes string `json:"closed_pipes,omitempty"` // see describeClosedPipes

	// The old process of a hand-over serves after a msgAside: before the first msgReady, and after it.
	KeepsServing bool `json:"keeps_serving,omitempty"`
	ServesAgain  bool `json:"serves_again,omitempty"`

	known bool
}

// endPause stops measuring how long the restart has kept new clients waiting, and stores that time for Report.Paused.
func (p *predecessor) endPause() {
	p.Counts = p.report()
	p.Paused = instant{}
}

// report returns how the last restart affected clients. Until endPause is called, new clients are still waiting, so
// Paused is measured up to now.
func (p *predecessor) report() Report {
	r := p.Counts
	if p.known && p.Paused != (instant{}) {
		r.Paused = p.Paused.since()
	}
	return r
}

// An inheritedFile is an inherited descriptor. It is not an *os.File, which the garbage collector would close, and its
// number matters to the service manager's protocol.
type inheritedFile struct {
	handoffFile
	network, addr string // the bound address; empty if package net does not support the socket type

	// These fields are set only for sockets from the service manager.
	manager bool
	taken   bool
	name    string
}

// inherit takes over the descriptors that the previous binary and the service manager have passed, and removes their
// environment variables. It ignores descriptors that are meant for another process or do not match their description.
func (s *Sockets) inherit() {
	s.inheritFromPredecessor()
	s.inheritFromManager()
}

// inheritFromPredecessor takes over the descriptors and statistics that the previous binary has described in
// startup.SocketsEnv.
func (s *Sockets) inheritFromPredecessor() {
	value := startup.Getenv(startup.SocketsEnv)
	startup.Unsetenv(startup.SocketsEnv)

	var state inheritedState
	if err := json.Unmarshal([]byte(value), &state); err != nil {
		return // also if the variable is not set
	}
	if state.Format != stateFormat || !s.isRecipient(&state) {
		return
	}
	s.last = state.predecessor
	s.last.known = true

	for _, described := range state.Sockets {
		if file := adoptDescribed(described); file != nil {
			s.inherited = append(s.inherited, file)
		}
	}

	// s.received lists the sockets that may block a later bind: the inherited ones, and those lent to the watchdog.
	s.received = slices.Clone(s.inherited)
	for _, lent := range state.Lent {
		file := &inheritedFile{network: lent.Network, addr: lent.Addr} // where the socket is bound
		file.Network = lent.Asked                                      // what the application requested
		s.received = append(s.received, file)
	}

	s.reapChildren(state.predecessor)
	s.activate(len(state.Manager), state.Manager)
}

// adoptDescribed takes over a descriptor that the previous binary has described, or returns nil if it is unusable. A
// descriptor that was closed just before the exec may have had its number reused, and is taken only if it is a socket.
func adoptDescribed(described handoffFile) *inheritedFile {
	survivedExec := isInheritedFD(described.FD) // must precede adopt, which sets the flag that this reads
	file := adopt(described.FD)
	if file == nil {
		return nil
	}

	file.inspect()
	isSocket := file.network != ""
	if !survivedExec && !isSocket {
		return nil
	}
	file.handoffFile = described
	return file
}

// isRecipient reports whether l, the description of inherited sockets from the environment, was meant for this process
// rather than an ancestor. After a hand-over it also takes over the connection to the old process, and sets s.parent.
func (s *Sockets) isRecipient(l *inheritedState) bool {
	if l.Link == nil {
		return l.PID == os.Getpid() && (l.Started == "" || l.Started == processStart()) // "" if /proc hid it from the sender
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

// An instant is a point in time that remains meaningful in another process on the same machine.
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
