// Package liveness lets a command find out whether a server on the same machine still has a process, or will get one.
// It needs Linux's /proc, and nothing from the server, which may have any library version.
//
// The server must be found while it runs, because its supervisor and its log cannot be discovered afterwards.
//
// Every doubt counts as a sign of life, so a command never reports a server as down that is only slow:
//
//   - Any process of the installed binary or of a kept one counts, whatever its state. That covers a start that has
//     not reached the library, a stopped process, a watchdog, and the old process of a hand-over. Only the upgrade
//     commands are left out, or two of them would wait for each other.
//   - A process that was found once counts until it exits, even if it can no longer be inspected.
//   - A supervisor counts until it has evidently finished; see supervisor.RestartersOf.
package liveness
