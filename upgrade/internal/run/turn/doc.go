// Package turn is this member's own part of a run. It writes this machine's journal, and calls the application's hooks
// Busy, Drain, Stop, Readable and Committed. Package decide says when each step is due. There are four main types:
//
//	Checker   check*.go      runs the checks of package precheck here, and probes the new binary
//	Turn      prepare.go     the journal, and the new binary beside the old one
//	          drain.go       draining, the request for the restart, and its lease
//	          busy.go        asking the application whether it puts off the restart
//	          leadership.go  handing leadership over, and the pauses between the tries
//	          restart.go     stop, install, restart, in the order that a crash depends on
//	          cut.go         the limits of these steps in a rollback, and reporting what was cut
//	          overlap.go     resuming after a failed restart by hand-over
//	          relaunch.go    starting the same binary again, for package rolling
//	          report.go      what this member's report says
//	          cleanup.go     after a turn, and after a commit
//	Trial     trial*.go      whether the new binary is healthy, its limits, and the end of its trial
//	Shutdown  shutdown.go    ending this server for an automatic rollback, which package guard makes
//
// step.go calls the method for a step, and solo.go makes a whole turn without a record, for a member that catches up.
// bake.go begins the bake time or the watch. data.go, analysis.go and next_upgrade.go have the moments of a turn at
// which packages datafiles, canary and nextupgrade are called.
//
// The Checker keeps one result, for one run. The request that starts the run sets it on that member, and Turn.Check or
// Turn.Hold on the others. Parts.Started is set by Boot, and its journal and trial have locks of their own.
//
// # Before the restart
//
//   - If a run waives readiness (see package health), the journal notes whether the old binary was ready (was_ready).
//     Only if it was does the new one have to be. An earlier version notes nothing.
//   - The checks restart-method and next-start run again before Drain: those of the run may be hours old. If more than
//     two seconds pass until Stop, they run once more.
//   - A permission to restart is valid for RestartLease, counted from before the request, by both the monotonic and
//     the wall clock. The one that ends it first counts.
//   - If a watchdog is needed, the turn goes on only when that is ready. Otherwise it fails with the reason, and
//     nothing was stopped or replaced.
//
// # In a rollback
//
// The running binary may hang anywhere, so Do marks the context, and hooks are called through package cutoff. A Drain
// or Stop that fails or hangs does not prevent the restart. A check of the data that hangs does. The gates and the
// lease apply as in an upgrade.
//
// # Work that was cut
//
// Stop may close the record, so its failure is written to the journal, and the next process adds the decide.LineCut.
// A released binary drops that entry. While Stop lasts, the member repeats the wait Stopping in its turn.
//
// # What clients wait for
//
// Clients wait from the last answer of the old program to the first one of the new. In between, a server that is alone
// waits for the disk three times, which TestWaitsForTheDisk counts:
//
//	for                      who               why it cannot be done earlier or later
//	the data                 Config.Stop       clients write until the last moment
//	the copy of the data     datacopy          the new binary may damage the data that it opens
//	the program's directory  the new program   the rename and the count of this start must survive a power cut
//	                                           before the data are opened
//
// Everything else is done at other times:
//
//   - Before Drain: asking for the restart, writing the journal, starting the watchdog, keeping the previous binary,
//     replacing companions, and the last check of the new file. Such a server answers the pre-restart gate itself, and
//     checks it once more after Drain. A member of a cluster does all this after Drain, because others have to agree
//     to its restart; its clients can use the other members.
//   - After the first answer: removing the list of prepared files, and the first write to the record.
//
// A Replacer of the application's own has a single Commit, which returns when all of it is on the disk. The built-in
// one does the same if the journal has a directory of its own. The server then waits for the disk six times.
//
// # A binary that somebody installs by hand
//
// It stays, whatever the state of the turn, and the turn ends as WrongDigest. If it is the binary of this run, it
// counts as installed.
//
//   - A turn may replace only the binary that ran when the member checked itself for this run. The journal has its
//     digest.
//   - One that was installed but not started is noticed too: after Prepare, and again before anything is stopped.
//   - A member that comes back with the old binary has to know whether the rename happened. If the new one is still
//     beside it, it did not, or a power cut took it back. Another Replacer has other files, so for that one the journal
//     is written once more between Commit and Restart.
//   - An earlier version knows nothing of this. So the journal has a text (trouble) that makes it fail its turn.
//
// # The end of a trial
//
// The floor and the latch move only once the new binary is accepted, and only by the release that this machine has
// verified. So a release that never got healthy keeps no older one out, and somebody who can write the record cannot
// lock a machine. While the trial lasts, restart.Method.Confirm is not called, and the watchdog stays.
//
// After a restart by hand-over the old process is the guard outside. It serves on until the new binary is accepted,
// and takes over again without a restart if that ends. Only if it cannot serve on is a new process started in its
// place, by exec with the sockets: when it did not get back what it had released, or the new binary was accepted or
// has called NoWayBack.
//
// # Commit
//
// When the operator finalizes an upgrade (commit), each member deletes what it keeps, notes that in its journal, and
// calls Config.Committed until that succeeds. A restored backup may bring an old commit back on record. The next turn
// after a commit has noted it in the journal as done, so it is not carried out again.
package turn
