// Package cutoff calls the application's hooks, and keeps them from blocking a rollback. The binary that is rolled back
// may hang in any hook, so a deadline on the context is not enough.
//
//	hooks.go                the table of hooks: the limit of each, whether it is abandoned, and what its panic means
//	call_hook.go            calls a hook by that table
//	hang.go                 shortens Stop after requests have hung
//	logger.go               abandons calls to a logger that blocks
//	context_in_rollback.go  marks the context of a rollback, which reaches package restart through the application's own
//	                        hooks
//	context_in_restart.go   marks the context of a rolling restart in the same way
//
// docs/reference/lifecycle.md says what a rollback does after each limit.
package cutoff
