package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/precheck"
)

const (
	readyTime    = 5 * time.Second        // for one call of the Ready hook
	readyReuse   = 500 * time.Millisecond // of its answer
	peerPatience = 700 * time.Millisecond // of another member that asks: it has a second
)

// unanswered begins what a member says of itself whose hook takes its time. Those of
// earlier versions say so too.
const unanswered = "its readiness check has not answered within "

// readiness is what the Ready hook says. One call of it is under way at a time,
// whoever asks, and also where it does not heed its context.
type readiness struct {
	mu   sync.Mutex
	call *hookCall // under way, or the last one; nil before the first
	said *hookCall // the last one that has returned; nil before that
}

type hookCall struct {
	done chan struct{} // closed when it has returned; then err and at are set
	err  error
	at   time.Time
}

// ready asks the host whether this program serves, and waits at most patience. A hook
// that takes longer is believed what it said last, as long as that is no older than a
// call may take.
func (o *Orchestrator) ready(ctx context.Context, patience time.Duration) error {
	if err := o.life.Running(); err != nil || o.c.Ready == nil {
		return err
	}
	limit := time.NewTimer(patience)
	defer limit.Stop()
	call := o.hook.ask(ctx, o.c.Ready)
	select {
	case <-call.done:
		return call.err
	case <-limit.C:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if last := o.hook.last(); last != nil && time.Since(last.at) < readyTime {
		return last.err
	}
	return fmt.Errorf("%s%v", unanswered, patience)
}

// ask returns the call that answers who asks now. It outlives the request that it was
// begun for: others use the answer too.
func (r *readiness) ask(ctx context.Context, hook func(context.Context) error) *hookCall {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.call != nil && (r.call != r.said || time.Since(r.said.at) < readyReuse) {
		return r.call
	}
	call := &hookCall{done: make(chan struct{})}
	r.call = call
	ctx, cancel := context.WithTimeoutCause(context.WithoutCancel(ctx), readyTime, fmt.Errorf("no answer within %v", readyTime))
	go func() {
		defer cancel()
		err := hook(ctx)
		r.mu.Lock()
		defer r.mu.Unlock()
		call.err, call.at, r.said = err, time.Now(), call
		close(call.done)
	}()
	return call
}

func (r *readiness) last() *hookCall {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.said
}

// askReady is ready for who has the time that the hook may take.
func (o *Orchestrator) askReady(ctx context.Context) error { return o.ready(ctx, readyTime) }

// othersReady asks every other member whether its server is ready, and whether it can read
// its journal, but those that are gone for good. Who does not answer is judged elsewhere.
func (o *Orchestrator) othersReady(ctx context.Context, v decide.View, skip, gone []string) []Check {
	if o.peers.HTTP == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readyTime+time.Second)
	defer cancel()
	checks := make([]Check, 2*len(v.Members))
	var all sync.WaitGroup
	for i, m := range v.Members {
		if string(m.ID) == o.self || slices.Contains(gone, string(m.ID)) {
			continue
		}
		all.Go(func() {
			p := precheck.Machine{Member: string(m.ID), Skip: skip}
			r, said, err := o.peerReady(ctx, m)
			if err == nil {
				p.Ready = func(context.Context) error { return said }
			}
			checks[2*i] = p.RunOne(ctx, precheck.ServerReady)
			if r.Journal != "" {
				p.Journal = errors.New(r.Journal)
				checks[2*i+1] = p.RunOne(ctx, precheck.Journal)
			}
		})
	}
	all.Wait()
	return slices.DeleteFunc(checks, func(k Check) bool { return k.ID == "" })
}

// peerReady is what m says of itself, and why it is not ready, nil if it is. It waits for a
// hook that takes longer than a report may.
func (o *Orchestrator) peerReady(ctx context.Context, m cluster.Member) (r PeerReport, said, err error) {
	for {
		ask, cancel := context.WithTimeout(ctx, time.Second)
		r, err = o.peers.Report(ask, m)
		cancel()
		switch {
		case err != nil:
			return r, nil, err
		case r.Ready:
			return r, nil, nil
		case !strings.HasPrefix(r.Trouble, unanswered) || wait.For(ctx, readyReuse/2) != nil:
			return r, errors.New(cmp.Or(r.Trouble, "it does not say why")), nil
		}
	}
}

// goesOnUnready reports whether the run r goes on with a server that is not ready: the
// operator says so, or wants to go back, which may be the cure.
func goesOnUnready(r tracking.Run) bool {
	return r.Kind == tracking.KindRollback || slices.Contains(r.Overrides, precheck.ServerReady)
}

// countsAsReady reports whether other members are to take this one for ready although
// its hook says no. Where health is what members say of themselves (PeerProbe), a run
// that goes on with it would wait for it otherwise.
func (o *Orchestrator) countsAsReady() (yes bool) {
	if o.life.Running() != nil {
		return false
	}
	o.remember(func(m *memory) { yes = m.goesOn })
	return yes
}

// wasReady reports whether this server was ready before its turn in r. If it was not,
// and the run went on all the same, that it is not ready now is no fault of the new
// program. A program of an earlier version has not noted it.
func (o *Orchestrator) wasReady(r tracking.Run) bool {
	j := o.journal()
	return !goesOnUnready(r) || j.Run == r.ID && j.WasReady
}
