// Package cutoff keeps the application from blocking a rollback. The binary that is rolled back may hang in any hook,
// so a deadline on the context is not enough.
//
//	call.go      abandons a call that ignores its deadline
//	hang.go      shortens Stop after requests have hung
//	logger.go    abandons calls to a logger that blocks
//	rollback.go  marks the context of a rollback, which reaches package restart through the application's own hooks
//	restart.go   marks the context of a rolling restart in the same way
//
// docs/reference/lifecycle.md lists every step with its limit.
package cutoff
