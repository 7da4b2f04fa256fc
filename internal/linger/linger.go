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

// Hooks are what the caller of a hand-over adds to it. Each field may be zero.
type Hooks struct {
	StopTimeout time.Duration // of the application's stop functions
	Data        string        // the path of data that two processes must not have open
	OwnLock     string        // the base name of a lock file that Begin releases
	CloseIdle   bool          // idle HTTP connections do not linger, since they would bring new requests

	// Begin is called right before the successor starts. Once unwanted is done, this process stops within a short
	// bound, and reports the cause. holds returns the work of this process while it stands by.
	Begin func(holds func() Work) (unwanted context.Context, err error)

	// LetGo is called when this process can no longer take over again.
	LetGo func(Terms)

	// StopServers calls the stop functions of the application's servers together, without waiting for them.
	StopServers func(context.Context)

	// End is called right before the process exits. cut describes the work that it has not finished, if any.
	End func(cut string)
}

// Terms say how an old process finishes its work.
type Terms struct {
	Limit int         // on the number of old processes
	Holds func() Work // what it has not finished yet
}

// Work is what an old process has not finished.
type Work struct {
	Connections, Jobs int
	Until             time.Time // when it is cut
	InStop            bool      // a stop function has not returned
	Hurried           bool      // it is being stopped ahead of Until
}

type key struct{}

// With returns ctx with its hooks changed by edit.
func With(ctx context.Context, edit func(*Hooks)) context.Context {
	h := From(ctx)
	edit(&h)
	return context.WithValue(ctx, key{}, h)
}

// From returns the hooks of ctx.
func From(ctx context.Context) Hooks {
	h, _ := ctx.Value(key{}).(Hooks)
	return h
}
