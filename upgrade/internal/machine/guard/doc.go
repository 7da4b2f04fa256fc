// Package guard supervises a new binary during its trial. It counts the binary's starts, limits its time to become
// healthy, and rolls back to the previous binary if it fails. All of this runs inside the new process, with limits that
// the old one wrote to the journal. The package also probes a new binary for its version before installing it.
//
// It knows nothing of the record or members, and reaches the application only through [Server]. Package journal decides
// what a starting process does. Package watchdog covers crashes of servers that have no supervisor.
//
// # When a new binary has failed
//
//   - It exits unexpectedly within StartTime of its start. After StartLimit such starts, the next one rolls back.
//   - It runs, but is not healthy for MinHealthy within ConfirmTimeout. The guard in its process rolls back.
//   - It repeatedly runs for a while and then dies or is stopped while unhealthy. The journal adds up the unhealthy
//     time. Once that reaches ConfirmTimeout, the next start rolls back.
//   - It exits before Boot, for example because it no longer knows a flag. Probe has already counted that start.
//   - It neither exits nor reaches Boot. A timer started by Probe rolls back.
//   - It reports a different version than in its probe, or lacks capabilities. It is rolled back at once.
//   - It fails the check of package nextupgrade, and is rolled back at once.
//   - It has no free file descriptor for ConfirmTimeout.
//   - Canary analysis rejects it. While that analysis prolongs the trial, the deadline moves, and every crash counts.
//
// ConfirmTimeout is derived from the previous binary's last startup time. A fixed limit would have to suit servers that
// load for minutes, and every other server would be down for that long. The default is also capped at half of
// MemberTimeout, so that the previous binary is running again before the turn times out.
//
// Progress in restoring a snapshot or replaying the log restarts the countdown, up to MemberTimeout.
//
// # Counting starts
//
// A start is counted durably before the application opens anything, and uncounted once it has survived StartTime.
// Subcommands of the same binary have other arguments, and never count.
//
// A start while another process runs the same binary is no evidence of failure: the command was entered twice, or a
// loop keeps retrying. Each server locks its binary from Probe or Boot on. A start that finds another process on trial
// is not counted, does not roll back, and may not write the journal.
//
// # Requested stops
//
// A requested stop does not count against a binary. The application must report it (AskedToEndBy), because a cancelled
// context does not distinguish a signal from an error. It must do so before the process can exit; a goroutine that
// waits for the context could be too late.
//
// The exception is a binary that should be healthy by then, and is not. The operator who stops it has seen it fail and
// would otherwise get the same binary again, so the next start rolls back.
//
//   - The reason is written to the journal before the process exits, so any later start finds it.
//   - A stop between main and Boot cannot be reported. The reason is therefore written as soon as the binary is
//     overdue, and Boot clears it.
//   - A stop does not count while most other voters accept no connections, since the binary may be waiting for them.
//     The journal has their addresses, because the application may not have joined its cluster yet.
//
// # Capabilities
//
// The old process records its capabilities at Boot, and the journal stores those that the new file will also grant. The
// new process must have at least these at Boot, before the application drops privileges. A capability may be missing
// where the kernel grants none: outside the bounding set, under no-new-privileges, on a nosuid file system, or while
// traced. Rolling back a good binary would be worse than missing a fault.
//
// # Rolling back
//
// A rollback takes one rename and one exec. The PID, arguments, environment and inherited sockets stay the same, so it
// works under any supervisor, and without one if the new binary hangs.
//
// An unhealthy binary may still be serving clients, so it shuts down as for any restart: Drain, Stop, and an exec with
// its listening sockets. This applies to every restart.Method: a hand-over would have nothing to wait for, and a
// supervisor need not see an exit.
//
//   - The guard does all of this itself, since Run may hang. It asks Run to stop participating. Drain and Stop are
//     abandoned after their time limits.
//   - If the exec fails after Stop, Run returns an error and the application exits.
//   - Before Run, neither hook is called. The sockets are passed on, except between restart.New, which takes them out
//     of the environment, and upgrade.New. Started.LeavesBy closes that gap, and package service calls it.
//   - While the old process of a hand-over stands by, the new one only writes the reason to the journal and exits. If
//     the old process is gone, the new one rolls back as after an exec.
//
// The files are checked again before anything is written, since they may have changed after startup. A manually
// installed binary is left in place, and a modified previous binary is not used. The turn then fails (NoWayBack, or
// RestartFailed after a hand-over), and the new binary keeps running. The same applies once the application has called
// NoWayBack.
//
// The restored binary reports the rollback to its application (PutBackFrom) at each start, until one start reaches Run.
// The journal keeps the failed binary's digest, which the failed-before check refuses until that binary is excused or
// later accepted here.
//
// # The trial of a restored binary
//
// Settings, flags and data may have changed since a binary was accepted. So after its local rollback, the restored
// binary has a trial too, which ends once it has been ready for MinHealthy. It fails after StartLimit starts, or if it
// is not ready after ConfirmTimeout. The machine then returns to the accepted binary, and rolls back no more in that
// observation. See journal.Return.
//
// # Loss of contact
//
// While the record is unreadable, the binary cannot be accepted, so the trial's clock pauses. That applies to the
// deadline, MinHealthy, the unhealthy time in the journal, and the watchdog. The clock keeps running if the binary
// itself is at fault (ShutOut). Time before Run counts, because no read has been attempted yet; an application that
// waits for its store at that point calls StillStarting.
//
// The exception is a binary in a fleet that has never used the record; see fleet_database_unreached.go. Its clock runs
// across all its starts. It is rolled back as excused, and package fleet blames it if the previous binary reads the
// record at once.
//
// # Files
//
//	boot_or_roll_back.go           Boot, and the action at startup; start here
//	count_starts.go                counting starts, with boot_late.go
//	trial.go                       the health of a binary on trial, with trial_state.go
//	trial_timeout.go               when and why a running binary fails its trial, with trial_deadline.go,
//	                               record_outage.go and fleet_database_unreached.go
//	restore_previous.go            restoring and starting the previous binary
//	no_way_back_call.go            forbidding a rollback, with no_way_back_barrier.go
//	crashes_after_acceptance.go    counting crashes in the observation; see package bake
//	roll_back_after_acceptance.go  rolling back in the observation, and undoing that
//	restored_trial.go              the trial of the binary that such a rollback restores
//	crash_in_apply.go              starting the prepared binary, if the last voter crashes on a log entry
//	prolong_or_reject.go           the interface for package canary
//	crash_relapse.go               distinguishing an exec from a crash; crashes of the previous binary after a rollback
//	stop_marks_and_last_exit.go    how the preceding process has ended, and the mark of a stop signal
//	stop_requested.go              requested stops, and those that count as failures
//	check_version_capabilities.go  version and capabilities
//	stop_for_rollback.go           Drain, Stop and exec for a rollback
//	hand_over_standby.go           yielding to the old process of a hand-over
//	out_of_descriptors.go          the rollback of a process that has no free descriptor
//	probe_binary.go                asking a new binary for its version, and answering
//	watchdog*.go                   the server's end of the link to its watchdog
package guard
