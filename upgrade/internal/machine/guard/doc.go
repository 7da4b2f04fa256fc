// Package guard judges a binary on trial: it counts its starts, gives it a time in which to become healthy, and rolls
// back to the previous binary if it fails. All of it runs inside the new program, by the limits that the old one has
// written into the journal. It also asks a new binary for its version before that is installed.
//
// It knows no record and no members, and reaches its server only through the functions of [Server]. What a start does
// is the table of package journal. Where nobody would start the server again, package watchdog stays outside.
//
// # When a new binary has failed
//
//   - It ends within StartTime of its start, and nobody had asked it to. After StartLimit such starts, the next one
//     rolls back.
//   - It runs, but is not healthy for MinHealthy within ConfirmTimeout. The guard in its process rolls back.
//   - It runs for a while and then dies or is stopped while unhealthy, again and again. The journal adds up the
//     unhealthy time. Once that reaches ConfirmTimeout, the next start rolls back.
//   - It ends before Boot, for example because it no longer knows a flag. Probe has already counted that start.
//   - It neither ends nor reaches Boot. A timer that Probe has started rolls back.
//   - It reports another version than it did to the probe, or lacks capabilities. It is rolled back at once.
//   - It fails the check of package nextupgrade, and is rolled back at once.
//   - It has no free file descriptor for ConfirmTimeout.
//   - Canary analysis rejects it. While that analysis prolongs the trial, the deadline moves, and every crash counts.
//
// ConfirmTimeout follows from the last start of the previous binary. A fixed limit would have to suit servers that
// load for minutes, and every other server would be down for that long. Its default is also bounded by half of
// MemberTimeout, so that the previous binary is back before the turn's time is up.
//
// # Counting starts
//
// A start is counted durably before anything is opened. The count is taken back once the start has lasted. Other
// commands of the same binary have other arguments, and never count.
//
// A start beside a running process of the same binary says nothing about it: somebody has typed the command twice, or
// a loop keeps trying. Each server holds a lock on the file that it runs, from Probe or Boot on. A start that finds
// another process on trial is not counted, rolls nothing back, and may not write the journal.
//
// # A stop on request
//
// It does not count against a binary. The application has to report it (AskedToEndBy), because the end of a context
// does not tell a signal from an error. It has to do so before the process may end: a goroutine that waits for the
// context could be too late.
//
// There is one exception: the binary should have been healthy by then, and is not. Whoever stops it has seen what the
// guard is waiting for, and would get the same binary again. So the next start rolls back.
//
//   - The reason is written into the journal before the process ends, so any later start finds it.
//   - Between main and Boot nobody can report a stop. There the reason is written as soon as the binary is overdue,
//     and Boot takes it back.
//   - A stop does not count while most of the other voters accept no connection: the binary may be waiting for them.
//     The journal has their addresses, because the application may not have joined its cluster yet.
//
// # Capabilities
//
// The old program notes at its Boot which capabilities it has. The journal gets those of them that the new file will
// give too. The new process must have these at its Boot, before the application gives up any rights, and may have
// more. One may be missing where the kernel gives none: outside the bounding set, under no-new-privileges, on a file
// system mounted nosuid, or while traced. To roll back a good binary would be worse than to miss a fault.
//
// # Rolling back
//
// It takes one rename and one exec. PID, arguments, environment and inherited sockets stay the same. So it works under
// any supervisor, and without one if the new binary hangs.
//
// An unhealthy binary may still answer clients. So it leaves as at any restart: Drain, Stop, and an exec with its
// listening sockets. That holds for every restart.Method: a hand-over would have nothing to wait for, and a supervisor
// need not see an exit.
//
//   - The guard does all of this itself, since Run may hang. It asks Run to stop taking part. Drain and Stop have
//     their limits, and what is not done by then is left behind.
//   - If the exec fails after Stop, Run returns an error and the application ends.
//   - Before Run, neither hook is called. The sockets are passed on, except between restart.New, which takes them out
//     of the environment, and upgrade.New. Started.LeavesBy closes that gap, and package service calls it.
//   - After a restart by hand-over, while the old process still waits, the new one only writes the reason into the
//     journal and ends. If the old process is gone, it rolls back as after an exec.
//
// The files are checked again before anything is written, since the start may be long ago. A binary that somebody has
// installed by hand meanwhile stays, and a kept file that has changed is not used. The turn then fails (NoWayBack, or
// RestartFailed after a hand-over), and the new binary serves as well as it can. The same holds once the application
// has called NoWayBack.
//
// The previous binary tells its application (PutBackFrom) at each start, until one of them has reached Run. The
// journal keeps the digest of the failed binary, which the check failed-before refuses until it is excused, or accepted
// here after all.
//
// # Loss of contact
//
// While the record cannot be read, nobody could have accepted the binary. So the clock of the trial stands still: for
// the deadline, for MinHealthy, for the sum in the journal, and for the watchdog, which is told to wait. It runs on if
// the binary itself is at fault (ShutOut). Time before Run counts, because nobody has tried to read the record yet: an
// application that waits for its store there calls StillStarting.
//
// The exception is a binary in a fleet that has never used the record: see isolated.go. Its clock runs, over all its
// starts. It is rolled back as excused, and package fleet blames it if the previous binary reads the record at once.
//
// # Files
//
//	boot.go          Boot, and the rollback at a start: start here
//	start_count.go   counting starts, with boot_late.go
//	trial.go         the verdict on a binary that runs, with deadline.go and outage.go
//	bake.go          counting crashes in the bake time, and going back then: see package bake
//	analysis.go      what package canary asks of the guard
//	crashes.go       telling an exec from a crash; counting crashes of the previous binary after a rollback
//	stop.go          a stop that counts
//	selfcheck.go     version and capabilities
//	shutdown.go      Drain, Stop and exec for a rollback
//	descriptors.go   the rollback of a process that has no free descriptor
//	probe.go         asking a new binary for its version, and answering
//	watchdog*.go     the server's end of the link to its watchdog
package guard
