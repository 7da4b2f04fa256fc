// Package turn carries out this member's part of a run. It writes this machine's journal, and calls the application's
// Readable and Committed hooks. Package departure stops the application, and package decide chooses when each step is
// due. There are four main types:
//
//	Checker   check*.go                   running the checks of package precheck
//	          probe_new_binary.go         probing the new binary
//	Turn      prepare.go                  writing the journal, and the new binary next to the old one
//	          drain_and_ask.go            draining, and requesting the restart
//	          postpone_while_busy.go      asking the application whether the restart must wait
//	          leadership_transfer.go      leadership transfer, with backoff
//	          install_and_restart.go      stop, install and restart, in a crash-safe order
//	          restart_permission.go       checking and renewing the permission to restart
//	          abort_restart.go            undoing a restart that has failed
//	          cut_work.go                 the time limits of these steps in a rollback, and reporting aborted work
//	          failed_handover.go          resuming after a failed hand-over
//	          restart_same_binary.go      restarting without an installation, for package rolling
//	          health_gate.go              the health of a new process, also for package rolling
//	          report.go                   writing this member's report
//	          collect_failed_output.go    collecting the output of a failed binary
//	          cleanup.go                  cleaning up after a turn
//	          commit_deletes_previous.go  deleting the previous binaries
//	          call_committed_hook.go      calling the Committed hook
//	Trial     trial*.go                   the health of the new binary, its limits, and the end of its trial
//	Shutdown  shutdown.go                 stopping this server for an automatic rollback by package guard
//
// step.go dispatches each step to its method, and fleet_solo_run.go performs a whole turn with a private record, for a
// member that catches up. fetch_and_check.go has the steps before the turn, and manual_install.go detects a binary that
// was installed manually during it. begin_observation.go starts the observation, and check_auto_rollback.go decides
// whether an automatic rollback is allowed. data_copies.go, save_baseline_extend_trial.go and next_upgrade.go connect a
// turn to packages datafiles, canary and nextupgrade. databases.go handles the databases that have no hook.
//
// The Checker stores one result, for one run. The request that starts the run sets it on the receiving member, and
// [Turn.Check] or [Turn.Hold] on the others. Parts.Started is set by Boot, and its journal and trial have their own
// locks.
//
// # Before the restart
//
//   - If a run waives readiness (see package health), the journal records whether the old binary was ready (was_ready).
//     The new one must be ready only if the old one was.
//   - The restart-method and next-start checks run again before Drain, because the run's checks may be hours old. If
//     more than two seconds pass until Stop, they run once more.
//   - A permission to restart is valid for RestartLease, counted from before the request. It expires as soon as either
//     the monotonic or the wall clock reaches that limit.
//   - If a watchdog is needed, the turn continues only once the watchdog is ready. Otherwise the turn fails before
//     anything is stopped or replaced.
//
// # In a rollback
//
// The running binary may hang anywhere, so [Turn.Do] marks the context, and hooks are called through package cutoff. A
// Drain or Stop that fails or hangs does not prevent the restart, but a data check that hangs does. The gates and the
// lease apply as in an upgrade.
//
// # Aborted work
//
// Work that a restart aborts is called cut. Stop may close the record, so its failure is written to the journal, and
// the next process adds the decide.LineCut. While Stop runs, the member keeps renewing the Stopping wait in its turn.
//
// # What clients wait for
//
// Clients wait from the last response of the old binary to the first response of the new one. In between, a standalone
// server waits for the disk three times, which TestWaitsForTheDisk counts:
//
//	what is synced          by              why it cannot be done earlier or later
//	the data                Config.Stop     clients write until the last moment
//	the copy of the data    datacopy        the new binary may damage the data that it opens
//	the binary's directory  the new binary  the rename and the count of this start must survive a
//	                                        power failure before the data are opened
//
// Everything else happens outside that pause:
//
//   - Before Drain: requesting the restart, writing the journal, starting the watchdog, saving the previous binary,
//     replacing companions, and the last check of the new file. A standalone server evaluates the pre-restart gate
//     itself, and again after Drain. A cluster member does all this after Drain, because others must agree to its
//     restart, and its clients can use the other members.
//   - After the first response: removing the list of prepared files, and the first write to the record.
//
// A custom Replacer has a single Commit, which returns when everything is on disk. The built-in one does the same if
// the journal is in a separate directory. The server then waits for the disk six times.
//
// # Manually installed binaries
//
// A binary that is installed manually stays in place, whatever the state of the turn, and the turn fails with
// WrongDigest. If it is the binary of this run, it counts as installed.
//
//   - A turn may replace only the binary that was running when the member ran its checks for this run. The journal has
//     its digest.
//   - A binary that was installed but not started is detected too: after Prepare, and again before anything is stopped.
//   - A member that restarts with the old binary must know whether the rename happened. If the prepared file still
//     exists, the rename did not happen or was lost in a power failure. A custom Replacer uses other files, so with one
//     the journal is written again between Commit and Restart.
//
// # The end of a trial
//
// The floor and the latch (see package staging) change only when the new binary is accepted, and only according to the
// release that this machine has verified. A release that never became healthy therefore blocks no older one, and write
// access to the record is not enough to lock a machine out of upgrades. During the trial, restart.Method.Confirm is not
// called, and the watchdog keeps running.
//
// After a hand-over, the old process acts as the watchdog. It keeps serving until the new binary is accepted, and takes
// over again without a restart if the new process exits. It replaces itself by exec, with the sockets, only if it
// cannot keep serving: it failed to reacquire what it had released, or the new binary was accepted or has called
// NoWayBack.
//
// # Commit
//
// When the operator commits an upgrade, each member deletes its previous binaries, records that in its journal, and
// calls Config.Committed until it succeeds. That hook runs beside the control loop, and the member begins no turn
// meanwhile. Restoring a backup can bring an old commit back into the record. The first turn after a commit marks it as
// done in the journal, so it is not carried out again.
package turn
