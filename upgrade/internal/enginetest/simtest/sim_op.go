package simtest

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// An op is a call from a simulated process that waits for the simulation loop to schedule it.
type op struct {
	what, key string
	soft      bool // if the process dies, return an error instead of ending the goroutine

	p           *process
	who         string // the operator or peer request that caused the call; empty for the process itself
	by          string // the entry function of the calling goroutine
	seq         int
	notBefore   time.Time
	delayChosen bool    // notBefore has been set
	scripted    verdict // the verdict that a scenario demands, unless it is pass
	grant       chan verdict

	overtaken bool // it is a wait that returns at once, because the record has changed already
}

// caller is the context key for op.who.
type caller struct{}

// A verdict is the outcome that the simulation chooses for an op.
type verdict int

const (
	pass       verdict = iota
	failBefore         // it is not carried out, and reports an error
	failAfter          // it is carried out, and reports an error
	killBefore         // the process dies instead
	killAfter          // it is carried out, but the process dies before the reply
)

// String describes the injected fault, as a suffix for the call's name in the event log. It is "" if there is none.
func (v verdict) String() string {
	return [...]string{"", " is lost", " is carried out, the reply is lost", " never happens", " is carried out"}[v]
}

// do queues o, and blocks until the simulation loop schedules it. Depending on the loop's verdict, it then runs call,
// returns an injected error, or kills the process.
func (p *process) do(ctx context.Context, o op, call func() error) error {
	w := p.m.w
	o.p, o.grant = p, make(chan verdict, 1)
	o.who, _ = ctx.Value(caller{}).(string)
	o.by = goroutineEntry()
	w.mu.Lock()
	dead := p.dead
	if !dead {
		w.opSeq++
		o.seq = w.opSeq
		w.checkCall(&o)
		w.ops = append(w.ops, &o)
	}
	w.mu.Unlock()
	if dead {
		return p.exit(&o)
	}
	wait.Signal(w.arrived)
	var v verdict
	select {
	case v = <-o.grant:
	case <-p.gone:
		return p.exit(&o)
	case <-ctx.Done():
		w.mu.Lock()
		w.ops = slices.DeleteFunc(w.ops, func(x *op) bool { return x == &o })
		w.mu.Unlock()
		select {
		case v = <-o.grant:
		default:
			return fmt.Errorf("simulated %s: %w", o.what, context.Cause(ctx))
		}
	}
	err := errLost
	if v == pass || v == failAfter || v == killAfter {
		err = call()
	}
	w.mu.Lock()
	if v == killAfter {
		p.die("killed after " + o.String())
		w.superviseLocked(p.m)
	}
	w.checkResult(&o, v, err)
	dead = p.dead
	w.mu.Unlock()
	switch {
	case dead:
		return p.exit(&o)
	case v == failAfter && err == nil:
		return errLost
	}
	return err
}

func (o *op) String() string {
	if o.key == "" {
		return o.what
	}
	return o.what + " " + o.key
}

// goroutineEntry returns the name of the function in which the calling goroutine started. It gives a deterministic
// order to otherwise identical calls from two goroutines of one process.
func goroutineEntry() string {
	var stack [128]uintptr
	n := runtime.Callers(2, stack[:])
	if n < 2 || n == len(stack) {
		return ""
	}
	f, _ := runtime.CallersFrames(stack[n-2 : n-1]).Next() // the last frame belongs to the runtime
	return f.Function
}

// exit ends the calling goroutine of a killed simulated process, so that the code after the call o never runs. Deferred
// functions still run, since they only release that process's resources. If o.soft is set, as for calls whose result
// other goroutines wait for, it returns an error instead.
func (p *process) exit(o *op) error {
	if o.soft {
		return enginetest.ErrKilled
	}
	runtime.Goexit()
	return nil
}

// dropOps discards the pending calls of the dead process p.
func (w *world) dropOps(p *process) {
	w.ops = slices.DeleteFunc(w.ops, func(o *op) bool { return o.p == p })
}

var (
	errGone = errors.New("the process is gone")
	errLost = errors.New("the reply was lost")
)
