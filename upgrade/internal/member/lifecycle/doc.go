// Package lifecycle tracks whether the engine's control loop is running, and whether the server is shutting down.
// Request handlers check this before they begin, and stop waiting at shutdown. The package stops nothing itself:
// package turn drains and stops the application for a restart or an automatic rollback.
//
// The loop also declares a deadline for each step, so that a rollback does not wait for a loop that hangs. See
// stall.go.
package lifecycle
