package restart

// The kernel silently drops datagrams when the receive buffer is full, and counts them for each socket. That count is
// passed on with the socket, so that the new binary can log how many were lost during the restart.

// dropsBefore returns how many datagrams the kernel had dropped on h before this restart, or nil if that is unknown.
// The next binary subtracts it, to log how many the restart has lost.
func (h *heldFile) dropsBefore() *uint32 {
	if h.drops != nil || h.Kind != kindPacket {
		return h.drops
	}
	if n, ok := dropCount(h.conn); ok {
		return &n
	}
	return nil
}

// logDrops logs a warning for each socket that has dropped datagrams since the previous binary began to stop.
func (s *Sockets) logDrops() {
	s.mu.Lock()
	lost := map[key]uint32{}
	for _, h := range s.held {
		if h.from == nil || h.from.Drops == nil {
			continue
		}
		if n, ok := dropCount(h.conn); ok && n != *h.from.Drops {
			lost[h.key] += n - *h.from.Drops
		}
	}
	s.mu.Unlock()
	for socket, n := range lost {
		s.config().Logger.Warn("restart: datagrams were lost while no process was reading; raise the receive buffer, "+
			"with SetReadBuffer and net.core.rmem_max", "socket", socket.String(), "datagrams", n)
	}
}
