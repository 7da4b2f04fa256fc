//go:build unix

package restart

import (
	"context"
	"slices"
	"sync"
	"time"
)

// This file has the old process's side of the rounds that step_aside.go describes.

// fitnessInterval is how often the old process checks that it should keep serving for its successor.
const fitnessInterval = 100 * time.Millisecond

// offersToServe reports whether this process can serve clients beside its successor.
func (h *handOver) offersToServe() bool { return !h.released && h.hooks.Unfit != nil }

// standBy accepts clients whenever the successor, which has started, does not. It returns once the hand-over is final.
func (h *handOver) standBy(ctx context.Context) error {
	child := h.child
	limit := h.c.ConfirmTimeout
	round := phase{before: "before it was ready", end: time.Now().Add(limit), limit: limit, setting: "ConfirmTimeout"}
	wasReady := false

	for {
		round.done = child.nextMessage() // before the state is read, so that no change is missed
		aside := child.isAside()

		// The limit applies anew from the successor's first msgReady, however often it steps aside after that.
		if !wasReady && isClosed(child.ready) {
			wasReady = true
			round.before = "before it was confirmed"
			round.end = time.Now().Add(limit)
		}
		confirmed := wasReady && isClosed(child.confirmed)

		if aside && !confirmed {
			if err := h.serveRound(ctx, round); err != nil {
				return err
			}
			continue
		}

		if err := h.stopAccepting(ctx); err != nil {
			return err
		}
		if confirmed || h.c.Until == UntilReady {
			return nil
		}
		if err := h.await(ctx, round); err != nil {
			return err
		}
	}
}

// serveRound serves the clients until the successor's next message.
func (h *handOver) serveRound(ctx context.Context, round phase) error {
	paused := h.drain == nil
	if paused {
		if !h.offersToServe() || h.stopEarly.Err() != nil || h.hooks.Unfit(ctx) {
			h.child.send([]byte{msgAccept})
			return h.await(ctx, round)
		}
		h.resumeAccepting()
	}

	// Three helpers run until this function returns, which first cancels their context and then waits for them.
	serving, end := context.WithCancel(ctx)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer end()

	helpers.Go(func() { h.yieldCommands(serving) })
	helpers.Go(func() { h.sendServingHeartbeats(serving) })
	helpers.Go(func() {
		if h.awaitUnfit(serving) {
			h.child.send([]byte{msgAccept})
		}
	})

	h.s.servesForSuccessor.Store(true)
	defer h.s.servesForSuccessor.Store(false)
	return h.await(ctx, round)
}

// resumeAccepting undoes stopAccepting for the clients. The application gets a new Draining channel, or its streams
// would end at once.
func (h *handOver) resumeAccepting() {
	h.s.mu.Lock()
	h.drain = h.s.drain
	h.s.mu.Unlock()
	h.s.resumeServing(forClients(h.gates))
}

// sendServingHeartbeats notifies the successor at intervals that this process serves, until ctx ends.
func (h *handOver) sendServingHeartbeats(ctx context.Context) {
	for ctx.Err() == nil {
		h.child.send([]byte{msgServing})
		_ = sleepContext(ctx, parentSilence/10) // the loop's condition sees the end of ctx
	}
}

// awaitUnfit waits until this process is unfit to serve or has to stop, and returns false if ctx ends first.
func (h *handOver) awaitUnfit(ctx context.Context) bool {
	for h.stopEarly.Err() == nil && !h.hooks.Unfit(ctx) {
		if sleepContext(ctx, fitnessInterval) != nil {
			return false
		}
	}
	return ctx.Err() == nil
}

// yieldCommands leaves the operator's commands to the successor. Until ctx ends, it also disconnects the commands that
// are watching this process, whose status is out of date. Undoing the drain resumes the listener.
func (h *handOver) yieldCommands(ctx context.Context) {
	isForClients := func(g *gate) bool { return !g.commands.Load() }
	_ = h.s.pause(ctx, slices.DeleteFunc(slices.Clone(h.gates), isForClients)) // if it fails, both processes answer

	poll(ctx, func() bool {
		for _, t := range h.s.connections() {
			if t.gate == nil || isForClients(t.gate) {
				continue
			}
			v, _, _ := t.judge(h.s.now())
			watches := v == serving && t.onlyPolls()
			if watches || v == quiet {
				t.raw.Close()
			}
		}
		return false
	})
}
