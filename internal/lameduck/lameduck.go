// Package lameduck passes signals about the lame-duck phase through contexts, between packages that do not import each
// other.
//
// The lame-duck phase is the first step of a drain. It waits until each connection has received a response with
// "Connection: close". A pending long poll would delay that for restart.Config.Quiet, so package restart notifies the
// long polls of package httpapi. A server that warns its load balancer can also prolong the phase, and lets the engine
// begin that warning for a member that someone else is going to stop.
package lameduck

import (
	"context"
	"time"
)

type key struct{}

// With returns a connection context in which [Awaited] returns the result of awaited. An HTTP server uses it to notify
// long polls that a drain is waiting for them.
func With(ctx context.Context, awaited func() <-chan struct{}) context.Context {
	return context.WithValue(ctx, key{}, awaited)
}

// Awaited returns a channel that is closed when a drain is waiting for the request of ctx. The handler should then
// respond, with "Connection: close". The channel is nil if no drain will wait for this request.
func Awaited(ctx context.Context) <-chan struct{} {
	if awaited, ok := ctx.Value(key{}).(func() <-chan struct{}); ok {
		return awaited()
	}
	return nil
}

type prolongKey struct{}

// Prolong returns a context that makes the lame-duck phase of a drain last at least until end is closed. In that phase
// the server still accepts clients, which gives a load balancer time to stop sending them.
func Prolong(ctx context.Context, end <-chan struct{}) context.Context {
	return context.WithValue(ctx, prolongKey{}, end)
}

// AwaitEnd waits until the channel that [Prolong] stored in ctx is closed, and returns at once if there is none. If ctx
// is done first, it returns the cause. A drain calls it before it stops accepting clients.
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

type warningKey struct{}

// WithWarning returns a context in which [Warn] calls begin.
func WithWarning(ctx context.Context, begin func() (noticedAt time.Time, end func())) context.Context {
	return context.WithValue(ctx, warningKey{}, begin)
}

// Warn makes the server's health route fail until end is called. noticedAt is when the load balancer will have reacted.
// It is zero if the server has set no warning in ctx.
func Warn(ctx context.Context) (noticedAt time.Time, end func()) {
	begin, ok := ctx.Value(warningKey{}).(func() (time.Time, func()))
	if !ok {
		return time.Time{}, func() {}
	}
	return begin()
}

type onlyMemberKey struct{}

// AsOnlyMember returns a context for the drain of a fleet's only member, whose clients no other server can take.
func AsOnlyMember(ctx context.Context) context.Context {
	return context.WithValue(ctx, onlyMemberKey{}, true)
}

// IsOnlyMember reports whether ctx comes from [AsOnlyMember].
func IsOnlyMember(ctx context.Context) bool { return ctx.Value(onlyMemberKey{}) != nil }
