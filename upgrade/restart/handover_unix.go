//go:build unix

package restart

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/linger"
	"github.com/leaderlast/leaderlast/internal/sched"
	"github.com/leaderlast/leaderlast/internal/startup"
)

const (
	// minStopTimeout is the shortest time limit for stop functions. They run after the restart's outcome is decided, so
	// they ignore the end of its context.
	minStopTimeout = time.Minute
	// sendTimeout limits the write of a message to the successor.
	sendTimeout = time.Second
)

// checkHandOver implements Method.Check for HandOver. In a rollback it skips the checks that a second process can run,
// since a rollback can fall back to exec.
func (s *Sockets) checkHandOver(ctx context.Context, c HandOverConfig, path string) error {
	err := c.check()
	if err == nil {
		err = s.checkStart(path)
	}
	if err == nil && !cutoff.InRollback(ctx) {
		// checkNoStandby fails while the old process of the last hand-over can still take over again.
		err = cmp.Or(s.checkNoStandby(), c.checkOverlap(ctx))
	}
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("restart: hand-over: %w", err)
	}
	return nil
}

// checkOverlap returns an error if a second process could not take over from this one: both would have the data open,
// or the supervisor would lose track of the server. A rollback then restarts by exec.
func (c HandOverConfig) checkOverlap(ctx context.Context) error {
	if data := linger.From(ctx).Data; data != "" && c.Release == nil {
		return fixable{
			error: fmt.Errorf("the data in %s would be copied and opened while this process writes them: %w",
				data, errors.ErrUnsupported),
			text: "The application should restart by exec, or close its data in HandOverConfig.Release.",
		}
	}
	e := gatherEvidence()
	if err := e.checkHandOver(os.Getpid(), c.Trust); err != nil || e.unit == "" || !e.notify {
		return err
	}
	return checkNotifySocket()
}

// checkSecondProcess returns an error if a hand-over with default settings would be refused.
func checkSecondProcess(ctx context.Context) error { return HandOverConfig{}.checkOverlap(ctx) }

// A handOver holds the old process's state during a hand-over.
type handOver struct {
	s        *Sockets
	c        HandOverConfig
	begun    time.Time // when the drain began, or the successor became ready
	undo     func()    // undoes the drain
	gates    []*gate
	child    *successor
	released bool
	unshare  func(restore bool) // ends shareFiles
	drain    *drain             // set while this process accepts; nil with Release

	hooks       linger.Hooks
	stopEarly   context.Context // done when this process must stop soon; nil until a successor is started
	requestStop context.CancelCauseFunc
	urgent      context.Context // done after a SIGTERM under systemd, which shortens the grace period
	hurry       context.CancelFunc
	retirement  *retirement // nil until retire is called
}

// restartHandOver implements Method.Restart for HandOver. On success this process finishes its work and exits, so it
// returns only on failure.
func (s *Sockets) restartHandOver(ctx context.Context, c HandOverConfig, path string) error {
	if err := s.beginRestart(ctx, "hand-over"); err != nil {
		return err
	}
	defer s.endRestart()

	if err := s.checkHandOver(ctx, c, path); err != nil {
		return fmt.Errorf("%w: %w", linger.ErrNotStarted, err)
	}

	// In a rollback, checkHandOver has skipped checkOverlap, because a rollback can fall back to exec.
	if cutoff.InRollback(ctx) {
		if err := c.checkOverlap(ctx); err != nil {
			return fmt.Errorf("restart: hand-over: %w: %w", cutoff.ErrNeedsExec, err)
		}
	}

	sched.ReserveThreads()
	notified, _ := sdNotify(reloadingMessage())
	h := &handOver{s: s, c: c, begun: time.Now(), unshare: func(bool) {}, hooks: linger.From(ctx)}
	if err := h.attempt(ctx, path); err != nil {
		err = h.handleFailure(ctx, err)
		keepsServing := !errors.Is(err, ErrNotReacquired)
		if notified && keepsServing {
			sdNotify(notifyReady)
		}
		return fmt.Errorf("restart: hand-over to %s: %w", path, err)
	}

	h.finishAndExit(ctx)
	return nil // unreachable
}

// handleFailure undoes an attempt that has failed with err, as far as possible. It returns err, extended by the
// outcome. The result wraps ErrNotReacquired if this process no longer serves.
func (h *handOver) handleFailure(ctx context.Context, err error) error {
	// If only an exec can continue, nothing is undone.
	if errors.Is(err, cutoff.ErrNeedsExec) {
		return fmt.Errorf("%w: %w", ErrNotReacquired, err)
	}

	if h.stopEarly == nil { // attempt sets it just before it starts the successor
		err = fmt.Errorf("%w: %w", linger.ErrNotStarted, err)
	}
	return h.abort(ctx, err)
}

// attempt performs the reversible part of a hand-over. It drains and frees exclusive resources if the Release hook is
// set, starts the new process, stops accepting, and, if so configured, waits until the new binary is confirmed. If
// attempt fails, the caller undoes these steps with abort.
func (h *handOver) attempt(ctx context.Context, path string) error {
	stats, err := h.prepare(ctx)
	if err != nil {
		return err
	}

	if err := h.beginStandby(); err != nil {
		return err
	}

	h.unshare = h.s.shareFiles()
	stats.KeepsServing = h.offersToServe()
	stats.ServesAgain = h.offersToServe() && h.c.Until == UntilConfirmed
	if err := h.startSuccessor(ctx, path, stats); err != nil {
		return err
	}
	return h.standBy(ctx)
}

// beginStandby calls the Begin hook, if there is one, and creates the two contexts that cut this process's remaining
// work short: h.stopEarly, which the hook or h.requestStop ends, and h.urgent, which h.hurry ends.
func (h *handOver) beginStandby() error {
	stopFromHook := context.Background()
	if h.hooks.Begin != nil {
		var err error
		stopFromHook, err = h.hooks.Begin(h.standbyWork)
		if err != nil {
			return err
		}
	}

	h.stopEarly, h.requestStop = context.WithCancelCause(stopFromHook)
	h.urgent, h.hurry = context.WithCancel(context.Background())
	return nil
}

// prepare gets this process ready for the start of its successor, and sets h.undo. It returns the statistics of the
// drain, if it has performed one.
func (h *handOver) prepare(ctx context.Context) (stats predecessor, err error) {
	if h.c.Release == nil {
		return predecessor{}, h.registerLaterDrain()
	}
	return h.drainAndRelease(ctx)
}

// registerLaterDrain registers the drain that follows once the successor is ready, and sets h.undo. This process keeps
// serving until then, since with nothing to release both processes can run at once.
func (h *handOver) registerLaterDrain() (err error) {
	s := h.s
	h.drain, h.gates, err = s.beginDrain(s.stops.attached())
	if err != nil {
		return err
	}
	h.undo = sync.OnceFunc(func() { s.undrain(h.gates) })
	return nil
}

// drainAndRelease lets the requests finish, and then releases the resources that the successor needs. It sets h.undo,
// and returns the statistics of the drain.
func (h *handOver) drainAndRelease(ctx context.Context) (stats predecessor, err error) {
	s := h.s
	const stopFollows = false
	h.undo, err = s.runDrain(s.slow.withLastPatience(ctx), stopFollows)
	if err != nil {
		return predecessor{}, err
	}
	if err := h.release(ctx); err != nil {
		return predecessor{}, fmt.Errorf("release: %w", err)
	}
	h.released = true

	stats = s.restartCost()
	h.gates = s.gates()
	return stats, nil
}

// startSuccessor starts the new process and waits until it is ready or warming up. It retries if SIGHUP kills the
// process, as log rotation may do before the successor has reached main.
func (h *handOver) startSuccessor(ctx context.Context, path string, p predecessor) (err error) {
	const maxStarts = 3
	for start := 1; ; start++ {
		h.child, err = h.s.spawn(ctx, path, p)
		if err != nil {
			return err
		}
		err = h.await(ctx, phase{
			done:    h.child.started,
			before:  "before it was ready",
			end:     time.Now().Add(h.c.ReadyTimeout),
			limit:   h.c.ReadyTimeout,
			setting: "ReadyTimeout",
		})
		if err == nil || start == maxStarts || !h.child.diedOfHangUp() {
			return err
		}
		h.child.link.Close()
	}
}

// stopAccepting pauses the old process's listeners in a hand-over, so that new clients go to the new process, and
// starts asking existing clients to disconnect. It does nothing if accepting has already stopped.
func (h *handOver) stopAccepting(ctx context.Context) error {
	d := h.drain
	if d == nil {
		return nil
	}
	h.drain = nil
	h.begun = time.Now()
	h.s.retired.Store(0)
	h.s.lameDuck.Store(true)
	return h.s.stopAccepting(ctx, d, h.gates)
}

// release calls the application's Release hook, which frees resources that the new process needs, such as a locked
// store. In a rollback it limits the call and wraps a failure in ErrNeedsExec, so that the engine restarts by exec
// instead.
func (h *handOver) release(ctx context.Context) error {
	if !cutoff.InRollback(ctx) {
		return h.s.releaseCalls.Call(ctx, cutoff.Release, h.c.Release)
	}

	err := h.s.releaseCalls.Call(ctx, cutoff.ReleaseInRollback, h.c.Release)
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", cutoff.ErrNeedsExec, err)
	}
	return err
}

// A phase is a time in which the old process waits for a message from its successor.
type phase struct {
	done    <-chan struct{} // closed when the message arrives
	before  string          // names the phase in errors
	end     time.Time
	limit   time.Duration // the setting from which end follows
	setting string        // its name in HandOverConfig
}

// await waits for the successor's message that ends the phase p. It fails if the limit of p passes or ctx ends. It also
// fails if the successor exits or closes the link, unless the successor was confirmed before that.
func (h *handOver) await(ctx context.Context, p phase) error {
	timer := time.NewTimer(time.Until(p.end))
	defer timer.Stop()

	child := h.child
	stopEarly := h.stopEarly.Done()
	if h.retirement != nil {
		stopEarly = nil // this process has stopped serving already
	}

	select {
	case <-stopEarly: // stop serving, but stay to restart the server if the successor fails
		h.stopServing(ctx)
		return h.await(ctx, p)
	case <-p.done:
		if !isClosed(child.exited) {
			return nil
		}
		// The successor has exited after its message. Its confirmation may still be unread on the link.
		closedWithin(child.linkClosed, exitTimeout)
	case <-child.exited:
		// The successor's last messages may still be unread on the link.
		closedWithin(child.linkClosed, exitTimeout)
	case <-child.linkClosed:
		// The successor may be about to exit, or may only have closed the link.
		closedWithin(child.exited, exitTimeout)
	case <-timer.C:
		return fmt.Errorf("the successor (process %d) took longer than %v, %s, "+
			"and was stopped: %w; if it is only slow, the application can raise HandOverConfig.%s",
			child.process.Pid, p.limit, p.before, os.ErrDeadlineExceeded, p.setting)
	case <-ctx.Done():
		return fmt.Errorf("%s the successor (process %d) was stopped: %w",
			p.before, child.process.Pid, context.Cause(ctx))
	}

	// The successor has exited or closed the link. The phase still succeeds if it had sent "confirmed", because others
	// may have acted on the confirmation.
	return h.judgeLostSuccessor(p)
}

// judgeLostSuccessor returns the result of the phase p once the successor has exited or closed the link. That is a
// failure, unless the successor was ready and confirmed.
func (h *handOver) judgeLostSuccessor(p phase) error {
	child := h.child
	if isClosed(child.ready) && h.c.Until == UntilConfirmed && isClosed(child.confirmed) {
		return nil
	}
	if isClosed(child.exited) {
		return linger.ExitError{
			Message: fmt.Sprintf("the successor (process %d) %s, %s; check its output",
				child.process.Pid, child.describeExit(), p.before),
		}
	}
	return fmt.Errorf("the successor (process %d) closed its link to this process %s, and was stopped",
		child.process.Pid, p.before)
}

// stopServing makes this process finish its work while it stands by. It keeps the sockets for the next binary.
func (h *handOver) stopServing(ctx context.Context) {
	_ = h.stopAccepting(ctx) // if this fails, accepting ends when the stop functions close the listeners
	h.s.keepSockets()
	h.retire(ctx)
}

// abort undoes a hand-over that failed with err: it stops the successor, reacquires resources and resumes serving. It
// returns err, extended by anything that could not be undone.
func (h *handOver) abort(ctx context.Context, err error) error {
	if h.child != nil {
		if stopErr := h.child.terminate(); stopErr != nil {
			err = fmt.Errorf("%w; %w", err, stopErr)
		}
		h.stopUnlessResumable(ctx) // sets h.retirement if it stops serving
	}

	const restoreSocketFiles = true

	// A process that has stopped serving cannot resume. It may have stopped above, or while it awaited the successor.
	if h.retirement != nil {
		h.awaitRetirement()
		h.s.long.begin(false) // resets the counts, so that the next binary does not report the closed connections again
		h.unshare(restoreSocketFiles)
		why := context.Cause(h.stopEarly)
		return fmt.Errorf("%w; %w: this process has stopped, because %w", err, ErrNotReacquired, why)
	}

	h.unshare(restoreSocketFiles)
	return h.resumeAfterAbort(ctx, err)
}

// resumeAfterAbort takes back the released resources, and only then the clients. It returns err, the failure of the
// hand-over, extended by whether this process serves again.
func (h *handOver) resumeAfterAbort(ctx context.Context, err error) error {
	if h.released {
		failure := h.s.reacquireCalls.Call(context.WithoutCancel(ctx), cutoff.Reacquire, h.c.Reacquire)
		if failure != nil {
			return fmt.Errorf("%w; %w: %w; the server stays drained, restart it", err, ErrNotReacquired, failure)
		}
	}
	if h.hooks.Resume != nil {
		h.hooks.Resume()
	}
	if h.undo != nil {
		h.undo()
	}
	return fmt.Errorf("%w; this process keeps serving", err)
}

// stopUnlessResumable asks the Resumable hook whether this process may continue after a successor has run. If not, it
// stops serving, which sets h.retirement.
func (h *handOver) stopUnlessResumable(ctx context.Context) {
	alreadyStopped := h.retirement != nil
	if alreadyStopped || h.hooks.Resumable == nil {
		return
	}

	dataOpen := !h.released
	if why := h.hooks.Resumable(dataOpen); why != nil {
		h.requestStop(why)
		h.stopServing(context.WithoutCancel(ctx))
	}
}

// finishAndExit completes a successful hand-over. It makes the successor systemd's main process, closes the listeners,
// waits for the remaining work, and exits.
func (h *handOver) finishAndExit(ctx context.Context) {
	// A version that was rolled back gets less time for its remaining work.
	if cutoff.InRollback(ctx) {
		h.requestStop(errors.New("its version was rolled back"))
	}
	h.unshare(false) // leave the files of Unix sockets to the successor
	h.s.restoreOOMScore(h.child.process.Pid, h.child.oomFile, h.child.oomScore)

	h.yieldMainProcess()
	for _, g := range h.gates {
		g.acceptor.Close() // otherwise clients would hang in the queue if the successor exited now
	}

	retirement := h.retire(ctx)
	if h.hooks.EndStandby != nil { // announce that this process can no longer replace a failed successor
		h.hooks.EndStandby(linger.Terms{Limit: h.c.MaxOld, Holds: h.remainingWork})
	}
	h.child.send([]byte{msgReleased})

	// The report is complete only when the remaining work has ended.
	h.awaitRetirement()
	if report, err := json.Marshal(retirement.report); err == nil {
		h.child.send(report)
	}
	os.Exit(0)
}

// yieldMainProcess makes the successor systemd's main process. From then on, a stop signal makes this process cut its
// remaining work short.
func (h *handOver) yieldMainProcess() {
	// Send everything in one message. systemd would refuse a second one, since this is then no longer the main process.
	msg := fmt.Sprintf("MAINPID=%d\n%s", h.child.process.Pid, notifyReady)
	if startup.Getenv(watchdogUsec) != "" {
		msg += "\n" + notifyWatchdog // give the successor a full watchdog interval
	}

	signals := catchStopSignals()
	notified, _ := sdNotify(msg)
	go func() {
		<-signals
		if own := h.hooks.SignalledItself; own != nil && own() {
			<-signals
		}
		h.requestStop(errors.New("it was asked to stop"))
		if notified { // the server may have crashed, and systemd restarts it only after all its processes exit
			h.hurry()
		}
	}()

	startup.Unsetenv(notifySocket) // systemd would refuse and log any further message from this process
}

// send writes msg to the successor. It ignores errors, which occur only if the successor has exited or called exec.
func (c *successor) send(msg []byte) {
	c.link.SetWriteDeadline(time.Now().Add(sendTimeout))
	c.link.Write(msg)
}
