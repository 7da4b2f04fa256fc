package restart

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
)

// A transfer is a long request that makes progress: a download, an upload, or a stream other than an event stream. A
// drain would keep new clients waiting until it ends, so the engine waits for it first, while the server still accepts.
//
// That wait must not hold up what a drain can finish. It therefore leaves out transfers that begin later and are short
// enough for a drain, and those that the application may end when it is notified.

const (
	// reactionTime is how long a transfer must continue after Draining is closed to count as ignoring that.
	reactionTime = 1250 * time.Millisecond
	// hopelessFactor times DrainBound is more than the time that all attempts of the engine give a transfer.
	hopelessFactor = 6
)

// A transfer describes such a request at one moment.
type transfer struct {
	pendingRequest
	conn   *tracker
	left   time.Duration // the estimate of timeLeft
	mayEnd bool          // the application may end it when a drain begins
}

// outlasts reports whether the transfer is likely to need more than bound. Without an estimate, its age has to do.
func (t transfer) outlasts(bound time.Duration) bool { return cmp.Or(t.left, t.Age) > bound }

// A transferWait is the state of the engine's wait for transfers.
type transferWait struct {
	plainDrain   atomic.Bool // see socketcontrol.Control.DeclarePlainDrain
	usesDraining atomic.Bool // the application has called Sockets.Draining
	singleDrain  atomic.Bool // a drain that fails is not repeated, so it cannot be used to test a download

	mu      sync.Mutex
	id      string    // the run or rolling restart that waits
	horizon time.Time // it waits for the transfers that began before this time; zero until there was one
}

// begin notes that the run or rolling restart with the given ID asks for transfers.
func (w *transferWait) begin(id string, drain drainTime) {
	w.singleDrain.Store(drain == withinRestart)

	w.mu.Lock()
	defer w.mu.Unlock()
	if w.id != id {
		w.id = id
		w.horizon = time.Time{}
	}
}

// mayEnd reports whether the application may end q when a drain begins. The tracker's mutex must be held.
func (w *transferWait) mayEnd(q *request) bool {
	switch {
	case q.ignoresDrain:
		return false
	case q.finite() && w.singleDrain.Load():
		return false
	}
	return w.usesDraining.Load() || !w.plainDrain.Load()
}

// finite reports whether q is known to end by itself. The tracker's mutex must be held.
func (q *request) finite() bool { return q.download || q.uploadSize >= bulkSize }

// cutsTransfers reports whether the application has chosen to cut long requests rather than to wait for them.
func (c *Config) cutsTransfers() bool { return c.CutRequests || c.CloseAfter > 0 }

// listTransfers returns the current transfers, oldest first, or none if a drain would cut them.
func (s *Sockets) listTransfers() (list []transfer) {
	if s.config().cutsTransfers() {
		return nil
	}

	now := s.now()
	for _, t := range s.connections() {
		list = t.appendTransfers(list, now)
	}

	slices.SortStableFunc(list, func(a, b transfer) int { return cmp.Compare(b.Age, a.Age) })
	return list
}

// appendTransfers appends the transfers on t to list.
func (t *tracker) appendTransfers(list []transfer, now int64) []transfer {
	t.mu.Lock()
	defer t.mu.Unlock()

	for q := t.reqs; q != nil; q = q.next {
		if t.isTransfer(q, now) {
			mayEnd := t.s.transfers.mayEnd(q)
			list = append(list, transfer{pendingRequest: q.describe(), conn: t, left: t.timeLeft(q, now), mayEnd: mayEnd})
		}
	}
	if t.tailAdvances(now) {
		download := t.tail.request(time.Duration(now - t.tail.respondedAt))
		list = append(list, transfer{pendingRequest: download, conn: t})
	}
	return list
}

// isTransfer reports whether q is a transfer. t.mu must be held.
func (t *tracker) isTransfer(q *request, now int64) bool {
	return !q.poll && q.kind != eventStream && t.advances(q, now)
}

// awaitedTransfers returns the transfers for which the engine should wait, oldest first. It also maintains the horizon,
// a point in time: transfers that begin after it are not awaited, or else they could prolong the wait forever.
func (s *Sockets) awaitedTransfers() []transfer {
	// Leave out the transfers that the application may end when a drain begins.
	list := slices.DeleteFunc(s.listTransfers(), func(t transfer) bool { return t.mayEnd })
	if len(list) == 0 {
		return nil
	}

	w := &s.transfers
	w.mu.Lock()
	defer w.mu.Unlock()

	// Set the horizon to now if there is none yet. Move it to now while any transfer is too long for a drain, because
	// the others in progress may turn out to be as long. In both cases, all current transfers are awaited.
	tooLong := slices.ContainsFunc(list, func(t transfer) bool { return t.outlasts(s.config().DrainBound) })
	if tooLong || w.horizon.IsZero() {
		w.horizon = time.Now()
		return list
	}

	sinceHorizon := time.Since(w.horizon)
	beganAfterHorizon := func(t transfer) bool { return t.Age < sinceHorizon }

	// A transfer that began after the horizon is not awaited, so the drain may have to wait for it anyway. An
	// application that has raised DrainBound accepts such a long drain. Waiting for the older transfers first could
	// double the delay, so none is awaited.
	if s.config().DrainBound > limits.DefaultDrainBound && slices.ContainsFunc(list, beganAfterHorizon) {
		return nil
	}
	return slices.DeleteFunc(list, beganAfterHorizon)
}

// describeTransfers names the transfers in list, or returns "" if there are none. The text has no times, because each
// change of it is written to the record.
func describeTransfers(list []transfer) string {
	if len(list) == 0 {
		return ""
	}

	oldest := fmt.Sprintf("%.120s", list[0].route())
	if len(list) == 1 {
		return "a long request is in progress: " + oldest
	}
	return "long requests are in progress: " + oldest + " and " + humanize.Count(len(list)-1, "other", "others")
}

// checkTransfers returns an error if the drain with the context ctx should give up now, rather than keep new clients
// waiting for a transfer.
func (s *Sockets) checkTransfers(ctx context.Context) error {
	switch socketcontrol.PatienceOf(ctx) {
	case socketcontrol.CanWait:
		if list := s.awaitedTransfers(); len(list) > 0 {
			return fmt.Errorf("restart: drain: %w: %s", socketcontrol.ErrWaitFirst, describeTransfers(list))
		}

	case socketcontrol.CannotWait:
		return s.hopelessTransfers()
	}
	return nil
}

// hopelessTransfers returns a *busyError for the transfers that no drain could finish, or nil if there are none.
func (s *Sockets) hopelessTransfers() error {
	e := &busyError{Bound: s.config().DrainBound}
	var conns []*tracker
	for _, t := range s.listTransfers() {
		if !t.mayEnd && t.left/hopelessFactor > s.config().DrainBound {
			e.Requests = append(e.Requests, t.pendingRequest)
			e.needed = max(e.needed, t.left)
			conns = append(conns, t.conn)
		}
	}
	if len(conns) == 0 {
		return nil
	}

	s.logClients(e.Requests, conns)
	return e
}

// noteReactions sets ignoresDrain on the requests that the application keeps running although it was told of the drain.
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
