// Package health determines whether the application in this process is ready to serve, and how long it took to become
// ready. It is the only caller of the Ready hook.
//
//   - At most one call of the hook is in progress. It is limited to five seconds, and its result is cached for half a
//     second, so frequent requests from other members are cheap.
//   - A server whose control loop is not running is never ready.
//   - A run waives readiness if the operator has skipped that check, or if it is a rollback, which may be the fix.
//
// Package turn applies the result to a binary on trial, and package peer queries other members.
package health
