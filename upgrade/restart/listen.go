package restart

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
)

// FromManager is a network name for [Sockets.Listen] and [Sockets.ListenPacket] that selects a socket from the service
// manager (socket activation). The address is then the socket's name, FileDescriptorName= in systemd, which
// [Sockets.File] also accepts. If several sockets have the same name, each call takes the next one.
const FromManager = "fd"

// The kinds of descriptors that a restart passes on.
const (
	kindListener = "listener"
	kindPacket   = "packet"
	kindFile     = "file"
)

// A key identifies a socket or file by the arguments with which the application requested it. Several sockets may have
// the same key (with port 0, for example); they are handed out in the order in which they were opened.
type key struct {
	Kind    string `json:"kind"`
	Network string `json:"network,omitempty"`
	Addr    string `json:"addr"`
}

func (k key) String() string {
	if k.Network == "" {
		return k.Addr
	}
	return k.Network + " " + k.Addr
}

// hasPath reports whether k names a Unix socket in the file system.
func (k key) hasPath() bool { return strings.HasPrefix(k.Network, "unix") && !isAbstract(k.Addr) }

// A heldFile is a socket or file that was handed to the application.
type heldFile struct {
	key
	conn syscall.Conn
	gate *gate       // nil unless it is a listener
	file *socketFile // nil unless it is a unix socket with a path

	drops *uint32 // the kernel's count of dropped datagrams when the application began to stop; nil before

	from *inheritedFile // nil if it was opened anew
}

// managed reports whether h came from the service manager, and so is passed on with its original descriptor number.
func (h *heldFile) managed() bool { return h.from != nil && h.from.manager }

// Listen is like [net.Listen], but the listener stays open across restarts. It returns the matching socket from the
// previous binary or the service manager if there is one, and otherwise opens a new one. A restart also keeps the file
// of a Unix socket. If you close the listener, it is no longer passed on, unless you do so while stopping for a
// restart: see [Method.KeepSockets].
//
// An inherited socket is matched by its bound address, however that is spelled: "localhost:http" matches
// "127.0.0.1:80", but ":80" does not, nor the other way round. An unclaimed inherited socket is closed if it keeps the
// new one from binding, and the clients in its queue are lost. So are those of a Unix socket whose file was removed,
// which is bound anew. You need not remove a stale socket file: Listen does so if no process listens on it.
//
// A socket from the service manager is matched by its bound address, or by its name with the network [FromManager]. If
// there is no socket of that name, the error wraps [fs.ErrNotExist].
func (s *Sockets) Listen(ctx context.Context, network, addr string) (net.Listener, error) {
	const forPeers = false
	return s.listen(ctx, network, addr, forPeers)
}

// ListenPeers is like [Sockets.Listen], for the port on which the members of a cluster communicate. It ignores
// [Config.AcceptWhenReady] and accepts at once, because a member may need the others to become ready. It waits for
// [Sockets.Ready] only in a hand-over, while the old process still accepts from the same socket.
func (s *Sockets) ListenPeers(ctx context.Context, network, addr string) (net.Listener, error) {
	const forPeers = true
	return s.listen(ctx, network, addr, forPeers)
}

// listen inherits or opens a listener, wraps it so that it can pause, and registers it for the next restart.
func (s *Sockets) listen(ctx context.Context, network, addr string, forPeers bool) (net.Listener, error) {
	held := &heldFile{key: key{kindListener, network, addr}}
	open := func() (net.Listener, error) { return s.config().ListenConfig.Listen(ctx, network, addr) }
	listener, err := inheritOrOpen(ctx, s, held, net.FileListener, open)
	if err != nil {
		return nil, fmt.Errorf("restart: listen: %w", err)
	}

	pausable, ok := listener.(interface {
		acceptor
		syscall.Conn
	})
	if !ok {
		listener.Close()
		return nil, fmt.Errorf("restart: listen: %v: a %T cannot pause: %w", held.key, listener, errors.ErrUnsupported)
	}

	gate := newGate(s, pausable)
	gate.peers = forPeers
	gate.awaitingReady = !forPeers && s.config().AcceptWhenReady
	if held.from != nil { // the listener is inherited, so it lacks the keep-alive settings of ListenConfig
		gate.tune = s.tuneConn
	}
	if unixListener, ok := listener.(*net.UnixListener); ok {
		gate.takeOverSocketFile(unixListener, held)
	}

	held.conn = pausable
	held.gate = gate
	s.register(held)
	return gate, nil
}

// takeOverSocketFile makes g responsible for removing the file of a Unix listener. Package net would remove it on
// Close, even if the path belonged to another socket by then, or to the service manager.
func (g *gate) takeOverSocketFile(listener *net.UnixListener, held *heldFile) {
	if held.file != nil || held.managed() {
		listener.SetUnlinkOnClose(false)
		g.file = held.file
	}
}

// ListenPacket is like [Sockets.Listen], for packet connections. It returns the plain connection of package net, such
// as a *net.UDPConn, which a drain does not pause. So your Stop function should stop reading, answer the datagrams
// already read, and close the connection. Later datagrams wait for the new binary, as many as the socket's receive
// buffer holds.
func (s *Sockets) ListenPacket(ctx context.Context, network, addr string) (net.PacketConn, error) {
	h := &heldFile{key: key{kindPacket, network, addr}}
	p, err := inheritOrOpen(ctx, s, h, net.FilePacketConn, func() (net.PacketConn, error) {
		return s.config().ListenConfig.ListenPacket(ctx, network, addr)
	})
	if err != nil {
		return nil, fmt.Errorf("restart: listen: %w", err)
	}
	c, ok := p.(syscall.Conn)
	if !ok {
		p.Close()
		return nil, fmt.Errorf("restart: listen: %v: a %T has no descriptor: %w", h.key, p, errors.ErrUnsupported)
	}
	h.conn = c
	s.register(h)
	return p, nil
}

// File returns a file that stays open across restarts. It returns the file that the previous binary passed on under
// name, or else calls open. Use it for descriptors that package net does not support, such as raw sockets, devices and
// locks. The caller closes the file.
func (s *Sockets) File(name string, open func() (*os.File, error)) (*os.File, error) {
	h := &heldFile{key: key{Kind: kindFile, Addr: name}}
	f, err := inheritOrOpen(context.Background(), s, h, func(f *os.File) (*os.File, error) { return dupFile(f, name) }, open)
	if err != nil {
		return nil, fmt.Errorf("restart: file %s: %w", name, err)
	}
	h.conn = f
	s.register(h)
	return f, nil
}

// register adds h to the sockets and files that the next restart passes on.
func (s *Sockets) register(h *heldFile) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// Forget the files that the application has closed meanwhile.
	s.held = slices.DeleteFunc(s.held, func(h *heldFile) bool { return descriptor(h.conn) < 0 })
	s.held = append(s.held, h)
	h.keepFile(s.parent != nil)
	if h.gate != nil {
		// In a hand-over, always wait for Ready. Otherwise both processes would accept from one queue, and this one's
		// connections would be lost if it failed to start.
		h.gate.awaitingReady = !s.ready && (h.gate.awaitingReady || s.parent != nil)
	}
}

// keepFile sets whether the file of a Unix listener is kept when the listener is closed, as it must be while another
// process or the next binary uses the socket. The file of a socket from the service manager is always kept.
func (h *heldFile) keepFile(on bool) {
	if h.file != nil {
		h.file.keep.Store(on || h.managed())
	}
}

// gatesLocked returns all listeners. s.mu must be held.
func (s *Sockets) gatesLocked() (gates []*gate) {
	for _, h := range s.held {
		if h.gate != nil {
			gates = append(gates, h.gate)
		}
	}
	return gates
}

// gates returns all listeners.
func (s *Sockets) gates() []*gate {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.gatesLocked()
}

// shareFiles protects the files of Unix sockets from removal during a hand-over. Call unshare(true) after a failure, to
// restore the files and own them again, and unshare(false) to leave them to the successor.
func (s *Sockets) shareFiles() (unshare func(restore bool)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	releases := map[*heldFile]func(bool){}
	for _, h := range s.held {
		if h.file != nil && !h.managed() {
			h.keepFile(true)
			releases[h] = h.file.reserve()
		}
	}
	return func(restore bool) {
		for h, release := range releases {
			release(restore)
			h.keepFile(!restore)
		}
	}
}

// inheritOrOpen returns the inherited descriptor that matches held.key, converted by convert. If there is no usable
// one, it calls open. It records the socket's origin in held.
func inheritOrOpen[T any](ctx context.Context, s *Sockets, held *heldFile,
	convert func(*os.File) (T, error), open func() (T, error)) (socket T, err error) {
	if held.hasPath() {
		endProtection(held.Addr)
	}

	held.from, err = s.claim(ctx, held.key)
	if err != nil {
		return socket, fmt.Errorf("%v: %w", held.key, err)
	}

	if held.from != nil { // an inherited descriptor matches
		file, err := held.from.open()
		if err != nil {
			return socket, fmt.Errorf("%v: %w", held.key, err)
		}
		socket, err = convert(file)
		file.Close()
		if err == nil {
			held.file = socketFileOf(held.key)
			return socket, nil
		}

		// The conversion has failed, so the descriptor does not match its description.
		if held.managed() { // the service manager's socket cannot be replaced
			return socket, fmt.Errorf("%v: %w", held.key, err)
		}
		held.from = nil // open a new socket instead
	}

	socket, err = bind(ctx, s, open)
	held.file = socketFileOf(held.key)
	return socket, err
}

// claim returns the inherited file that matches k and marks it as taken. It returns nil if there is none.
func (s *Sockets) claim(ctx context.Context, k key) (*inheritedFile, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if h := s.claimFromPredecessor(ctx, k); h != nil {
		return h, nil
	}
	if h := s.claimFromManager(ctx, k); h != nil {
		return h, nil
	}

	if k.Network == FromManager {
		return nil, fmt.Errorf("the service manager passed no such socket: %w", fs.ErrNotExist)
	}
	return nil, nil
}

// claimFromPredecessor removes the file that matches k from s.inherited and returns it, or nil if there is none.
// Sockets may share an address, so it prefers one that was requested with the same spelling as k. s.mu must be held.
func (s *Sockets) claimFromPredecessor(ctx context.Context, k key) *inheritedFile {
	i := slices.IndexFunc(s.inherited, func(h *inheritedFile) bool { return h.sameSpelling(k) && h.matches(ctx, k) })
	if i < 0 {
		i = slices.IndexFunc(s.inherited, func(h *inheritedFile) bool {
			return !h.sameSpelling(k) && h.matches(ctx, k)
		})
	}
	if i < 0 {
		return nil
	}

	claimed := s.inherited[i]
	s.inherited = slices.Delete(s.inherited, i, i+1)
	return claimed
}

// claimFromManager marks the service manager's socket that matches k as taken and returns it, or nil if there is none.
// s.mu must be held.
func (s *Sockets) claimFromManager(ctx context.Context, k key) *inheritedFile {
	for _, h := range s.activated {
		if !h.taken && h.matchesActivated(ctx, k) {
			h.taken = true
			return h
		}
	}
	return nil
}

// tuneConn applies the keep-alive settings of Config.ListenConfig to c, which an inherited listener does not do.
func (s *Sockets) tuneConn(c net.Conn) {
	t, ok := c.(*net.TCPConn)
	if !ok {
		return
	}
	switch lc := s.config().ListenConfig; {
	case lc.KeepAliveConfig.Enable:
		t.SetKeepAliveConfig(lc.KeepAliveConfig)
	case lc.KeepAlive < 0:
		t.SetKeepAlive(false)
	case lc.KeepAlive > 0:
		t.SetKeepAlivePeriod(lc.KeepAlive)
	}
}

// descriptor returns the number of c's descriptor, or -1 if c is closed. The number is valid while c is open. It avoids
// (*os.File).Fd, which switches the descriptor to blocking mode for every process that shares it.
func descriptor(c syscall.Conn) int {
	n := -1
	if rc, err := c.SyscallConn(); err == nil {
		rc.Control(func(fd uintptr) { n = int(fd) })
	}
	return n
}
