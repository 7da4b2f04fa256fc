// Package lifecycle knows whether the engine's loop runs, and whether the server is shutting down. Requests ask it
// before they begin, and end with the server if they only wait. It stops nothing itself: package turn drains and stops
// the application, for a restart or an automatic rollback.
//
// The loop also reports when it is due again, so that a rollback does not wait for a loop that hangs: see stall.go.
package lifecycle
