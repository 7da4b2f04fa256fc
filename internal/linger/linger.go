// Package linger connects a restart by hand-over with the engine and the servers above it. The hooks travel in the
// context of restart.Method.Check and Restart, so they survive an application's wrappers and need no public names.
package linger

import (
	"context"
	"errors"
	"time"
)

// ErrNotStarted is wrapped by the error of a hand-over that has failed through no fault of the new binary.
var ErrNotStarted = errors.New("the new binary was not started")

// An ExitError is the error of a hand-over whose new process has exited before the old one tried to stop it.
type ExitError struct{ Message string }

func (e ExitError) Error() string { return e.Message }

// Hooks holds the settings and callbacks that a caller adds to a hand-over. All fields are optional.
type Hooks struct {
	StopTimeout time.Duration // time limit for the application's stop functions
	Data        string        // the path of data that two processes must not have open
	OwnLock     string        // the base name of a lock file that Begin releases
	CloseIdle   bool          // idle HTTP connections do not linger, since they would bring new requests

	// Begin is called right before the successor starts. holds returns the unfinished work of this process while it
	// stands by. When the returned context is done, this process stops promptly and reports the cause.
	Begin func(holds func() Work) (unwanted context.Context, err error)

	// Unfit reports whether this process should not serve the clients for its successor. If it is nil, the successor
	// accepts clients as soon as it has started, and keeps them.
	Unfit func(context.Context) bool

	// Resumable is called after a successor has failed and exited. If it returns an error, this process stops instead of
	// serving again. dataOpen is false if the application has released its data.
	Resumable func(dataOpen bool) error

	// Resume is called right before this process accepts again after a failed hand-over.
	Resume func()

	// EndStandby is called when this process stops standing by, and so can no longer replace a failed successor.
	EndStandby func(Terms)

	// StopServers calls the stop functions of the application's servers together, without waiting for them.
	StopServers func(context.Context)

	// SignalledItself reports whether this process has sent itself SIGTERM, which is no request to stop early.
	SignalledItself func() bool

	// End is called right before the process exits. cut describes the work that it has not finished, if any.
	End func(cut string)
}

// Terms describes how the old process of a hand-over finishes its work.
type Terms struct {
	Limit int         // maximum number of old processes
	Holds func() Work // returns the work that is still unfinished
}

// Work describes the unfinished work of an old process.
type Work struct {
	Connections, Jobs int
	Until             time.Time // deadline at which the work is aborted
	InStop            bool      // a stop function has not returned
	Hurried           bool      // the process is being stopped before Until
}

type key struct{}

// With returns a copy of ctx whose hand-over settings and callbacks are changed by edit. The restart method reads them
// with [From].
func With(ctx context.Context, edit func(*Hooks)) context.Context {
	h := From(ctx)
	edit(&h)
	return context.WithValue(ctx, key{}, h)
}

// From returns the hand-over settings and callbacks that [With] stored in ctx, or the zero Hooks.
func From(ctx context.Context) Hooks {
	h, _ := ctx.Value(key{}).(Hooks)
	return h
}
