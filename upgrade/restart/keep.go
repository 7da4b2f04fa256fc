package restart

// keepSockets is Method.KeepSockets. The application has the plain packet connection, so its
// Close cannot be intercepted: each socket gets a second descriptor, which is the one that is
// passed on. Files get none, since closing one may be meant to release a lock.
//
// Idle connections are closed first. Their next requests would be lost, and now wait in the queue like new ones.
func (s *Sockets) keepSockets() {
	s.closeFrozen()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range s.held {
		if h.Kind == kindFile || h.managed() {
			continue
		}
		h.drops = h.dropsBefore()
		switch spare, err := spareOf(h.conn); {
		case err != nil:
			s.c.Logger.Warn("restart: cannot keep a socket open, so its clients are refused if the server closes it",
				"socket", h.key.String(), "error", err)
		case spare != nil:
			h.conn = spare
			h.keepFile(true)
		}
	}
}
