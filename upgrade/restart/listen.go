package restart

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"syscall"
)

// FromManager is a network for Listen, ListenPacket and File. The address is then the
// name that the service manager has given the socket (FileDescriptorName= of systemd). If
// several have the same name, each call takes the next one.
const FromManager = "fd"

// Kinds of what is passed on.
const (
	kindListener = "listener"
	kindPacket   = "packet"
	kindFile     = "file"
)

// key is what the host asks by. Several sockets may have the same (port 0, say);
// they are given out in the order in which they were opened.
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

// heldFile is a socket or file that the host has.
type heldFile struct {
	key
	conn syscall.Conn
	gate *gate       // nil unless it is a listener
	file *socketFile // nil unless it is a unix socket with a path

	drops *uint32 // the kernel's count of dropped datagrams when the application began to stop; nil before

	from      *inheritedFile // nil if it was opened anew
	displaced bool           // it was, after an inherited socket had made way for it
}

// managed reports whether it is passed on by its original number, as the service manager's.
func (h *heldFile) managed() bool { return h.from != nil && h.from.manager }

// Listen returns the listener for this network and address. If the previous program or
// the service manager has passed one on, it is that one; otherwise it is new. A restart
// never closes it, and keeps the file of a unix socket. If you close it, it is not passed
// on any more, unless you do that in the Stop of a restart: see Method.KeepSockets.
//
// An inherited socket is found by what it is bound to, however that is spelled:
// "localhost:http" finds "127.0.0.1:80", but ":80" does not, nor the other way round. One
// that nobody has asked for is closed if it keeps the new one from binding, and the clients
// in its queue are lost. So are those of a unix socket whose file was removed, which is
// bound anew. You need not remove that file first: Listen does, if nobody listens on it.
//
// A socket of the service manager is found by the address that it is bound to, or by its
// name with the network FromManager. If there is no socket of that name, the error wraps
// fs.ErrNotExist.
func (s *Sockets) Listen(ctx context.Context, network, addr string) (net.Listener, error) {
	return s.listen(ctx, network, addr, s.c.AcceptWhenReady)
}

// ListenPeers is Listen for the port on which members of a cluster ask each other. It
// also accepts before Ready, whatever the Config says, because a member may need the
// others to become ready. It waits for Ready only if the previous program still accepts
// from the same socket.
func (s *Sockets) ListenPeers(ctx context.Context, network, addr string) (net.Listener, error) {
	return s.listen(ctx, network, addr, false)
}

func (s *Sockets) listen(ctx context.Context, network, addr string, whenReady bool) (net.Listener, error) {
	h := &heldFile{key: key{kindListener, network, addr}}
	l, err := inheritOrOpen(ctx, s, h, net.FileListener, func() (net.Listener, error) { return s.c.ListenConfig.Listen(ctx, network, addr) })
	if err != nil {
		return nil, fmt.Errorf("restart: listen: %w", err)
	}
	a, ok := l.(interface {
		acceptor
		syscall.Conn
	})
	if !ok {
		l.Close()
		return nil, fmt.Errorf("restart: listen: %v: a %T cannot pause: %w", h.key, l, errors.ErrUnsupported)
	}
	g := newGate(s, a)
	g.awaitingReady = whenReady
	if h.from != nil {
		g.tune = s.tuneConn
	}
	if u, ok := l.(*net.UnixListener); ok && (h.file != nil || h.managed()) {
		u.SetUnlinkOnClose(false) // it would remove whatever has the name by then
		g.file = h.file
	}
	h.conn, h.gate = a, g
	s.register(h)
	return g, nil
}

// ListenPacket is Listen for packet connections. It returns the plain connection of package
// net, such as a *net.UDPConn, which no drain pauses. So in Stop end reading, answer what
// was read, and close it. Datagrams that arrive from then on wait for the next program, as
// many as the receive buffer of the socket holds.
func (s *Sockets) ListenPacket(ctx context.Context, network, addr string) (net.PacketConn, error) {
	h := &heldFile{key: key{kindPacket, network, addr}}
	p, err := inheritOrOpen(ctx, s, h, net.FilePacketConn, func() (net.PacketConn, error) {
		return s.c.ListenConfig.ListenPacket(ctx, network, addr)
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

// File returns the open file with this name that the previous program has passed on, or
// else what open returns. It is for descriptors that package net does not know: raw
// sockets, devices, locks. The caller closes it.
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

// Activated returns the sockets of the service manager, in its order. Use it if the host
// does not know what to ask for.
func (s *Sockets) Activated() []Activation {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]Activation, 0, len(s.activated))
	for _, h := range s.activated {
		list = append(list, Activation{Name: h.name, Network: h.network, Addr: h.addr, Taken: h.taken})
	}
	return list
}

// An Activation is a socket that the service manager has opened.
type Activation struct {
	Name    string // as the manager calls it
	Network string // tcp, udp, unix, unixgram, unixpacket; "" if package net does not know it
	Addr    string // that it is bound to
	Taken   bool   // Listen, ListenPacket or File has returned it
}

func (s *Sockets) register(h *heldFile) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// Forget what the host has closed meanwhile.
	s.held = slices.DeleteFunc(s.held, func(h *heldFile) bool { return descriptor(h.conn) < 0 })
	s.held = append(s.held, h)
	h.keepFile(s.parent != nil)
	if h.gate != nil {
		// Two accept from one queue otherwise, and what this one has accepted is
		// lost if it comes to nothing.
		h.gate.awaitingReady = !s.ready && (h.gate.awaitingReady || s.parent != nil)
	}
}

// keepFile says whether the file of a unix listener stays when that is closed. The service
// manager's always does.
func (h *heldFile) keepFile(on bool) {
	if h.file != nil {
		h.file.keep.Store(on || h.managed())
	}
}

func (s *Sockets) gatesLocked() (gates []*gate) {
	for _, h := range s.held {
		if h.gate != nil {
			gates = append(gates, h.gate)
		}
	}
	return gates
}

func (s *Sockets) gates() []*gate {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.gatesLocked()
}

// shareFiles keeps the files of unix sockets for the time of a hand-over. With restore, unshare
// makes them this program's alone again.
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

// inheritOrOpen returns what convert makes of the inherited socket for h, or else what open returns.
// It notes in h where that came from.
func inheritOrOpen[T any](ctx context.Context, s *Sockets, h *heldFile, convert func(*os.File) (T, error), open func() (T, error)) (v T, err error) {
	if h.from, err = s.claim(ctx, h.key); err == nil && h.from != nil {
		var f *os.File
		if f, err = h.from.open(); err == nil {
			v, err = convert(f)
			f.Close()
			if err != nil && !h.managed() {
				h.from, err = nil, nil // it is not what it was said to be: a fresh one will do
			}
		}
	}
	if err != nil {
		return v, fmt.Errorf("%v: %w", h.key, err)
	}
	if h.from == nil {
		v, h.displaced, err = bind(ctx, s, open)
	}
	h.file = socketFileOf(h.key)
	return v, err
}

// claim returns the inherited file for k, nil if there is none.
func (s *Sockets) claim(ctx context.Context, k key) (*inheritedFile, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, spelled := range []bool{true, false} { // sockets may share an address: then in their order
		for i, h := range s.inherited {
			if h.sameSpelling(k) == spelled && h.matches(ctx, k) {
				s.inherited = slices.Delete(s.inherited, i, i+1)
				return h, nil
			}
		}
	}
	for _, h := range s.activated {
		if !h.taken && h.matchesActivated(ctx, k) {
			h.taken = true
			return h, nil
		}
	}
	if k.Network == FromManager {
		return nil, fmt.Errorf("the service manager passed no such socket: %w", fs.ErrNotExist)
	}
	return nil, nil
}

// tuneConn does to an accepted connection what a listener of ListenConfig does;
// an inherited one has forgotten.
func (s *Sockets) tuneConn(c net.Conn) {
	t, ok := c.(*net.TCPConn)
	if !ok {
		return
	}
	switch lc := s.c.ListenConfig; {
	case lc.KeepAliveConfig.Enable:
		t.SetKeepAliveConfig(lc.KeepAliveConfig)
	case lc.KeepAlive < 0:
		t.SetKeepAlive(false)
	case lc.KeepAlive > 0:
		t.SetKeepAlivePeriod(lc.KeepAlive)
	}
}

// descriptor returns the number of c's descriptor, -1 if it is closed. The
// number is good while c is open. (*os.File).Fd is never asked: it makes the
// descriptor block, for this process and for whoever shares it.
func descriptor(c syscall.Conn) int {
	n := -1
	if rc, err := c.SyscallConn(); err == nil {
		rc.Control(func(fd uintptr) { n = int(fd) })
	}
	return n
}
