package restart

// keepSockets implements Method.KeepSockets. It duplicates each socket's descriptor, so that the socket can be passed
// on even if the application closes it. Intercepting Close would not work, since the application has the plain packet
// connection. Files are not duplicated, since closing one may be meant to release a lock.
func (s *Sockets) keepSockets() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range s.held {
		if h.Kind == kindFile || h.managed() {
			continue
		}
		h.drops = h.dropsBefore()

		spare, err := spareOf(h.conn)
		switch {
		case err != nil:
			s.config().Logger.Warn(
				"restart: cannot keep a socket open, so its clients are refused if the server closes it",
				"socket", h.key.String(), "error", err)
		case spare != nil:
			h.conn = spare
			h.keepFile(true)
		}
	}
}
