// Package crashlog finds out what a failed program wrote last, without standing between the application and its log.
//
//	trace.go          the file that marks the life of the program on trial; start here
//	sources_linux.go  standard output and error as files, the journal of systemd, and the panic
//	lines.go          choosing, cleaning and bounding the lines; a probe's last words in the text of a check
//	last.go           the lines in memory, for the status
//
// # How the lines are found
//
// The old program creates the file .NAME.output, with mode 0600, when it prepares its successor. The file says where in
// the log the new program begins and ends: by the sizes of standard output and error, and by the time. Whichever process
// passes one of these points moves the mark. The runtime of the new program appends its panic to the file.
//
// The process that reports the failure reads the panic, or else that part of the log, and removes the file. From then on
// the lines are in its memory alone. The file is never synced, and no error here is an error of the upgrade.
//
// # The crash output
//
// A process has one (debug.SetCrashOutput), and nobody can ask whether it is set. But it is a close-on-exec descriptor
// that is open for writing, and at the beginning of main those are rare. If there is one, the crash output is left alone.
// An application that sets its own later replaces ours, so ours is never unset.
//
// # Secrets
//
// The lines are the application's log. They go into no text of the record, no error and no log line.
package crashlog
