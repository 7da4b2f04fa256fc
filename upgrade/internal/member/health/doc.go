// Package health knows whether the application in this process is ready to serve, and how long it took to get there.
// It is the only caller of the hook Ready.
//
//   - One call is under way at a time, whoever asks. It has five seconds, and its answer is used again for half a
//     second, so frequent questions of other members cost little.
//   - A server whose loop does not run is not ready, whatever the hook says.
//   - A run waives readiness if the operator has skipped that check, or if it is a rollback, which may be the cure.
//
// Package turn decides what that means for a binary on trial, and package peer asks other members.
package health
