// Package decide is the state machine of an upgrade. Every member repeatedly observes a [View], calls [Next], and
// performs the returned [Step]. Next reads no clock and does no I/O, and the package imports nothing that acts, so
// tests can explore every order of events.
//
// # States and transitions
//
// A run is one upgrade or rollback of the cluster. It is a single value in the shared record, changed only by
// compare-and-swap. The current leader is its coordinator. An operator can pause or cancel it.
//
//	none -> staging -> staged -> working -> finished     A retry or rollback is a new run that starts as working.
//	           |                    |                    A cancelled run fails, and is then removed (none).
//	           +--------------------+-----> failed
//
// While the run is working, each member checks its prerequisites, and then gets a turn to replace its binary:
//
//	from        to          by           when
//	pending     granted     coordinator  admission gate: all are healthy, and the cluster can spare the member
//	granted     claimed     member       it has seen the grant
//	claimed     prepared    member       the new binary is next to the old one; it then drains and asks to restart
//	prepared    restarting  coordinator  pre-restart gate: the member can still be spared, and is not the leader
//	restarting  rejoining   member       the new binary has started, and is on trial
//	rejoining   accepted    coordinator  health gate: the new binary has stayed healthy for MinHealthy
//	accepted    done        coordinator  the member has reported its result; the turn is removed
//
//	restarting  prepared    member       its permission has expired, or it has become the leader
//	restarting  claimed     member       the old binary has started again (also from prepared)
//	prepared    pending     either       the turn is revoked or released, as on cancellation (also earlier)
//	any         failed      either       a local rollback, the wrong binary, or a timeout; the run normally fails
//
// # Invariants
//
//  1. A member installs a run's binary only in its turn, with an unexpired permission for its own process.
//  2. A restart is permitted only if a quorum remains without the member, unless the server is standalone or the
//     operator allows an outage.
//  3. Only one turn is active, unless waves allow more. Voters of a quorum always restart one at a time.
//  4. The leader goes last, and transfers leadership before it restarts, if that is possible.
//  5. No turn is granted while a member is unchecked, or still on trial from an earlier run.
//  6. A binary is accepted only by passing its trial, never because its run has ended.
//  7. Nothing is permitted after a run has ended, and no turn times out while its permission is valid.
//  8. A rollback restores the last version that ran on all members before the current one.
//  9. Any process may crash between any two steps. Its successor continues from the record and the journal.
//  10. Timeouts use one process's monotonic clock, and exclude time in which the record was unreadable.
//
// A fleet has a minimum of serving members instead of a quorum, and skips members instead of waiting for them. [Rules]
// lists every question that the two answer differently. model_test.go lists the exact properties that the exhaustive
// search verifies.
//
// # Reading order
//
// Begin with the scripts in testdata, which show whole runs step by step. Then read:
//
//	decide.go                   Next
//	view.go, local.go, step.go  its input and output
//	member.go, member_turn.go   the steps of a member, outside its turn and within it
//	coordinate*.go              the steps of the coordinator: for the run, for a turn, for staging
//	rules.go                    what differs between a quorum and a fleet; quorum_*.go and fleet_*.go answer it
//	quorum_turns.go             which member goes next; the leader goes last
//	gates.go, how_many_down.go  when a member may restart
//	health_gate.go              when a restarted member is accepted
//	leader_*.go                 the leader's turn
//
// Each remaining file adds one topic, and documents its own rules:
//
//	may_run_start.go, run_finish.go    starting and finishing a run
//	wait_for_checks.go                 members whose checks fail
//	participants.go                    members that join or leave
//	exclude_members.go                 members that an operator excludes
//	timers.go, polling.go              timeouts, how often members read the record
//	turn_timeout.go                    turns that run out of time, or whose member is unreachable
//	zones.go                           one zone at a time
//	waves.go, tolerated_failures.go    concurrent turns, tolerated failures
//	confirm_progress.go                members that have stopped applying the log
//	canary_verdicts.go, second_turn.go, alarm.go, undone_after_acceptance.go
//	                                   canary analysis, failures after acceptance
//	alarm_pauses_run.go, alarm_ends.go, alarm_of_earlier_release.go
//	                                   what an alarm holds up, when it ends, and how it outlives its run
//	alarm_list.go                      the one list of alarms, which every output reads
//	alarm_accepted.go, last_good.go    findings that an operator has accepted; the release before an alarm
//	trial_detached.go                  trials that outlive their run
//	snapshot_trial.go                  the test of a release's snapshot code
//	rollback_*.go, version_history.go  rollback targets, queued and observed rollbacks
//	commit.go                          deleting the previous binaries
//	wait_for_committed_hook.go         waiting for the Committed hook
//	restart*.go, drain*.go             rolling restarts, drains
//	library_version.go                 members whose library is too old
//
// Packages statusof, planning and forecast describe a View for operators.
package decide
