package restart

// Activated lists the sockets that the service manager passed to this process (socket activation), in their original
// order.
func (s *Sockets) Activated() []Activation {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]Activation, 0, len(s.activated))
	for _, h := range s.activated {
		list = append(list, Activation{Name: h.name, Network: h.network, Addr: h.addr, Taken: h.taken})
	}
	return list
}

// An Activation describes a socket that a service manager such as systemd has opened for this process.
type Activation struct {
	Name    string // the service manager's name for the socket
	Network string // tcp, udp, unix, unixgram or unixpacket; empty for other socket types
	Addr    string // the address to which the socket is bound
	Taken   bool   // whether Listen, ListenPacket or File has already returned the socket
}
