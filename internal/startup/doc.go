// Package startup records how this process was started, and starts the next program in the same way: with the same
// arguments, environment, working directory and umask, whatever the application has changed since.
//
// Like os.Args, the record belongs to the process: upgrade.Probe makes it in the first line of main, and returns
// nothing that could carry it to Boot and restart.New. Where nobody has called [Record], every function uses the
// process as it is now. The watchdog gets a copy, byte for byte, and the journal has directory and umask for put-back.
//
//   - On Linux the environment is the one that the kernel gave, so changes by init functions do not count.
//   - Variables that the application has set are passed on, because applications may rely on that. The library changes
//     its own and the supervisor's in the record, so those are never replayed.
//   - Rights are compared, and never regained. Many servers start well without them, so a loss is only a warning.
package startup
