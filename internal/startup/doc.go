// Package startup records how this process was started, and starts the next binary in the same way: with the same
// arguments, environment, working directory and umask, whatever the application has changed since.
//
// Like os.Args, the recorded state is global: upgrade.Probe records it in the first line of main, and returns nothing
// that could carry it to Boot and restart.New. If [Record] was not called, every function uses the current state of the
// process. The watchdog gets an exact copy, and the journal stores the directory and umask for the put-back command.
//
//   - On Linux the initial environment is read from the kernel, so changes by init functions do not count.
//   - When the library changes its own or the supervisor's variables, it also updates the recorded state, so stale
//     values are never restored.
//   - Dropped privileges are detected, but never regained. Many servers can start without them, so a loss only causes a
//     warning.
package startup
