package restart

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// An application may end its slow requests when Draining is closed, or in its own Drain hook. Only a pause shows whether
// it does. So such requests are awaited only after they have outlasted the beginning of a drain, which then gives up.

// reactionTime is how long a request must continue after Draining is closed to count as ignoring that.
const reactionTime = 1250 * time.Millisecond

// mayEnd reports whether the application may end the slow request q when a drain begins. The tracker's mutex must be
// held.
func (w *slowWait) mayEnd(q *request, silent bool) bool {
	if q.ignoresDrain || (silent && q.outlastedPause) {
		return false
	}
	return w.usesDraining.Load() || !w.plainDrain.Load()
}

// finite reports whether q is known to end by itself. The tracker's mutex must be held.
func (q *request) finite() bool { return q.download || q.uploadSize >= bulkSize }

// pauseForTrial pauses accepting briefly, to learn which slow requests the application ends when it is notified. It is
// for restarts whose own drain could not be put off. It does nothing if no slow request may end in that way.
func (s *Sockets) pauseForTrial(ctx context.Context) error {
	undecided := func() bool {
		return slices.ContainsFunc(s.listSlowRequests(), func(r slowRequest) bool { return r.mayEnd })
	}
	if !undecided() {
		return nil
	}

	const stopFollows = false
	d, gates, err := s.beginDrain(stopFollows)
	if err != nil {
		return fmt.Errorf("restart: drain: %w", err)
	}
	defer s.undrain(gates)
	if err := s.stopAccepting(ctx, d, gates); err != nil {
		return err
	}

	err = s.await(ctx, time.Now().Add(s.config().DrainBound), func() (bool, int64) {
		const overdue = false
		s.noteReactions(overdue)
		return !undecided(), s.now() + int64(ageScanInterval)
	})
	if errors.Is(err, errBound) {
		const overdue = true
		s.noteReactions(overdue)
		return nil
	}
	return err
}

// noteReactions marks the requests that the application keeps running although it was told of the drain.
// overdue means that the drain's time is up.
func (s *Sockets) noteReactions(overdue bool) {
	notifiedAt := s.long.notifiedAt.Load() // when Draining was closed
	hadTimeToReact := s.now()-notifiedAt >= int64(reactionTime)

	for _, t := range s.connections() {
		t.mu.Lock()
		for q := t.reqs; q != nil; q = q.next {
			keepsMoving := q.noteMoveInDrain(notifiedAt) >= reactionTime

			// A finite transfer may be one long write, so it need not be seen moving. A mistaken mark is harmless,
			// because the wait for it ends when the transfer does.
			transferContinues := q.finite() && hadTimeToReact

			if overdue || keepsMoving || transferContinues {
				q.ignoresDrain = true
			}
			if hadTimeToReact {
				q.outlastedPause = true
			}
		}
		t.mu.Unlock()
	}
}

// noteMoveInDrain records when q first moved data in the drain that was announced at notifiedAt, and returns for how
// long q has kept moving since then. The time counts from that first move, because the handler of an endless stream may
// check Draining only between two writes, and would miss it if the drain were undone earlier. The mutex of the
// request's tracker must be held.
func (q *request) noteMoveInDrain(notifiedAt int64) time.Duration {
	movedAt := q.movedAt.Load()
	if q.firstMoveInDrain < notifiedAt { // no move has been seen in this drain yet
		q.firstMoveInDrain = movedAt
	}
	return time.Duration(movedAt - q.firstMoveInDrain)
}
