package cluster

import "context"

type ignoredKey MemberID

// Ignore returns a context that asks [Membership.Members] to report the member id as unhealthy without waiting for its
// response. It is an optimization: an implementation that disregards it is only slower.
func Ignore(ctx context.Context, id MemberID) context.Context {
	return context.WithValue(ctx, ignoredKey(id), true)
}

// Ignored reports whether [Ignore] has marked ctx to skip the health probe of the member id.
func Ignored(ctx context.Context, id MemberID) bool {
	return ctx.Value(ignoredKey(id)) != nil
}
