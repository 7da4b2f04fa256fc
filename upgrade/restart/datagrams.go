package restart

// Datagrams that find the receive buffer full are dropped, and neither side is told. The kernel counts
// them for each socket. That count is passed on with the socket, so the next program can say what the
// restart has cost.

// dropsBefore returns the count of h from before this restart, or nil if there is none.
func (h *heldFile) dropsBefore() *uint32 {
	if h.drops != nil || h.Kind != kindPacket {
		return h.drops
	}
	if n, ok := dropCount(h.conn); ok {
		return &n
	}
	return nil
}

// logDrops warns of the datagrams that were dropped since the previous program began to stop.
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
		s.c.Logger.Warn("restart: datagrams were lost while no process was reading; raise the receive buffer, "+
			"with SetReadBuffer and net.core.rmem_max", "socket", socket.String(), "datagrams", n)
	}
}
