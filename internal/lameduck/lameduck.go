// Package lameduck lets package restart tell the long polls of package httpapi that a drain
// waits for them. The two do not import each other.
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
