// Package lameduck lets package restart tell the long polls of package httpapi that a drain
// waits for them, and lets a server that warns its load balancer prolong the first step of a drain.
// They do not import each other.
//
// A drain begins by waiting until each connection has been asked to leave, and only an
// answer can ask. A long poll from before would hold that up for restart.Config.Quiet.
package lameduck

import "context"

type key struct{}

// With returns the context of a connection, for whose requests Awaited calls awaited.
func With(ctx context.Context, awaited func() <-chan struct{}) context.Context {
	return context.WithValue(ctx, key{}, awaited)
}

// Awaited returns a channel that is closed when the request of ctx should be answered, with
// Connection: close. It is nil if no lame duck will wait for this request.
func Awaited(ctx context.Context) <-chan struct{} {
	if awaited, ok := ctx.Value(key{}).(func() <-chan struct{}); ok {
		return awaited()
	}
	return nil
}

type prolongKey struct{}

// Prolong returns the context for a drain whose lame duck lasts at least until end is closed.
func Prolong(ctx context.Context, end <-chan struct{}) context.Context {
	return context.WithValue(ctx, prolongKey{}, end)
}

// AwaitEnd returns once the lame duck of the drain with ctx may end, or with the cause of the end of ctx.
func AwaitEnd(ctx context.Context) error {
	end, ok := ctx.Value(prolongKey{}).(<-chan struct{})
	if !ok {
		return nil
	}
	select {
	case <-end:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
