// Package deferred runs the deferred calls of the application's main goroutine before a restart, as a return from main
// would after SIGTERM. An exec runs none, so a server would lose whatever it saves in them.
//
// The main goroutine waits in [Calls.Park] while another one serves. [Calls.Run] makes it call runtime.Goexit, which
// runs its deferred calls and ends it, but leaves the process running. Statements that follow the call of Park do not
// run.
//
// The deferred calls were written for the end of the process, so each of these is expected:
//
//   - They cancel the server's context. [Calls.Shield] hides that from the engine.
//   - They wait for workers that stop only at SIGTERM. The process therefore sends itself that signal if the calls
//     do not finish at once. The library ignores it.
//   - They call os.Exit, or panic. Nothing in the process can prevent that, so the engine runs them after it has
//     installed the next binary, which the supervisor or the watchdog then starts.
package deferred
