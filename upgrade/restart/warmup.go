package restart

// A successor can leave the clients with the old process of a hand-over until the application is ready:
//
//  1. The old process offers that in predecessor.KeepsServing.
//  2. The successor sends msgWarmingUp once it has started. It takes over the operator's commands, since only it can
//     write the record. Its own trial now limits its time, instead of ReadyTimeout.
//  3. The old process sends msgAccept if it becomes unfit to serve.
//  4. The successor calls Ready, as in any hand-over.

// deferAccepting implements socketcontrol.Control.DeferAccepting.
func (s *Sockets) deferAccepting() (mustAccept <-chan struct{}) {
	s.mu.Lock()
	parent := s.parent
	offered := parent != nil && s.last.KeepsServing && !s.ready
	s.deferred = offered
	s.mu.Unlock()
	if !offered {
		return nil
	}

	for _, g := range s.gates() {
		if g.commands.Load() {
			g.open()
		}
	}
	parent.send(msgWarmingUp)
	return parent.unfit
}

// isDeferred implements socketcontrol.Control.Deferred.
func (s *Sockets) isDeferred() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.deferred && !s.ready
}

// MarkForCommands declares that the listener serves the operator's commands rather than clients. Package service uses
// it.
func (g *gate) MarkForCommands() { g.commands.Store(true) }
