package restart

import (
	"context"
	"slices"
	"sync"
	"time"
)

// announceShutdown implements socketcontrol.Control.AnnounceShutdown.
func (s *Sockets) announceShutdown(ctx context.Context) (end func()) {
	s.announcePause()
	announced := time.Now()

	s.endAllStreams() // at least once, even if the application's servers stop at once
	ctx, cancel := context.WithCancel(ctx)
	var streams sync.WaitGroup
	streams.Go(func() { s.keepEndingStreams(ctx) })

	return func() {
		defer streams.Wait()
		defer cancel()

		// The Shutdown of an http.Server ignores WebSockets. If their handlers may be notified, they get the same time
		// to say goodbye as in a drain.
		if s.slow.usesDraining.Load() {
			grace, stop := context.WithDeadline(ctx, announced.Add(s.config().Quiet))
			defer stop()
			poll(grace, func() bool { return !slices.ContainsFunc(s.connections(), (*tracker).hijacked) })
		}
	}
}

// keepEndingStreams ends streams as a drain does, until ctx is done. It is for a process that is about to exit.
func (s *Sockets) keepEndingStreams(ctx context.Context) {
	poll(ctx, func() bool {
		s.endAllStreams()
		return false
	})
}

// endAllStreams cancels the event streams, and closes the connections that have only streams whose grace period is over.
func (s *Sockets) endAllStreams() {
	now := s.now()
	for _, t := range s.connections() {
		t.endStreams()

		const leftToStop = true // the application closes hijacked and non-HTTP connections
		verdict, _, _ := s.assess(t, now, leftToStop)
		if verdict == expired && t.newestOrdinary().IsZero() {
			s.closeOverdue(t)
		}
	}
}
