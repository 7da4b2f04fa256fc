// Package crashlog recovers the last output of a failed binary, without intercepting the application's log.
//
//	output_marker_file.go      the file that records where the new binary's output starts and ends; start here
//	sources_linux.go           reading standard output and error, the systemd journal, and the panic
//	tail_linux.go              reading them from another process, for a command whose server has exited
//	location_linux.go          likewise, for a command that has not seen that server run
//	lines.go                   selecting, cleaning and limiting lines
//	catch_panics_and_exits.go  how an observed process has exited
//	output_in_check.go         a probe's output in the text of a check
//	last_output_in_memory.go   the lines in memory, for the status
//
// # Finding the lines
//
// The old process creates the file .NAME.output, with mode 0600, when it prepares the new binary. The file records
// where that binary's output begins and ends, as times and as sizes of standard output and error. Whichever process
// reaches one of these points updates the mark. The Go runtime of the new binary appends any panic to the file.
//
// The process that reports the failure reads the panic, or else that part of the log, and removes the file. From then
// on the lines exist only in its memory. The file is never synced, and no error in this package fails an upgrade.
//
// # After acceptance
//
// The file stays while the accepted binary is observed. The runtime appends any panic, the server a mark for each stop
// signal ([MarkStops]), and a watchdog one byte that classifies the exit. The next start, or the watchdog that restarts
// the server, takes them all ([TakeExit]).
//
// # The crash output
//
// A process has a single crash output (debug.SetCrashOutput), and there is no way to query it. However, it is a
// writable close-on-exec descriptor, and those are rare at the start of main. If one exists, this package does not set
// the crash output. It never unsets it either, because the application may have set its own in the meantime.
//
// # Secrets
//
// The lines come from the application's log, so they never appear in the record, in errors or in log messages.
package crashlog
