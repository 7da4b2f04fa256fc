// Package simtest upgrades simulated clusters under random faults, each in its own testing/synctest bubble. If an
// invariant is violated, the test fails with the seed and the last events.
//
// # Invariants
//
// A run is one upgrade or rollback of the cluster, and a turn is one member's part of it.
//
//   - At most one member is down for a restart. If Configure enables waves, several may be, but never two that count
//     towards a quorum.
//   - A restart begins only with a recent permission, which the coordinator gave while a quorum remained without that
//     member. Another member must be the leader, unless the server is standalone or leadership cannot be transferred.
//   - Files change only after the member's claim of its turn is recorded, and once per attempt. The binary's path
//     always holds a complete binary, old or new.
//   - The leader gets its turn last.
//   - A member is accepted only if its new process runs the target, has synced, and was continuously ready for
//     MinHealthy.
//   - The end of a run confirms no binary. A binary that is still on trial stays only if it was ready for MinHealthy,
//     and no turn is granted until it is confirmed or rolled back.
//   - An accepted member fails a run only if it no longer has the new binary, or that binary has failed as the leader.
//     Kills count as crashes, so either may happen to a good release.
//   - States change only by legal transitions, made by the member that is entitled to them. Final states and a run's
//     plan never change, and its transcript only grows.
//   - When a run has finished, every member runs the target, except one that has rolled back locally and could not
//     report that yet.
//   - A rollback targets the last version that ran on all members before the current one.
//   - A failed run names the member and the reason. A cancelled run correctly reports each member's version.
//   - A member that joins or leaves during a run appears in the transcript before another turn is granted.
//   - Clients wait only between Drain and the restart: not while a member transfers leadership, is refused its restart,
//     or has returned its turn.
//   - Previous binaries are deleted only after a commit, never during a turn, and then on all members.
//   - Nothing that an active turn needs is deleted. In the end, no machine has leftover files, waiting clients or an
//     open journal.
//   - Once faults stop, every run ends within its time limits, and a run started afterwards finishes without reaching
//     any.
//
// sim_maintenance_check.go adds the invariants of rolling restarts and drains.
//
// # Determinism
//
// The members' calls to the record, the membership, the archives, the files and the application run one at a time,
// while all processes are blocked, in an order chosen by the seed. Crashes, lost replies and delays happen at these
// calls. A seed therefore repeats the same events as long as the code makes the same calls, although the random IDs of
// runs and processes differ.
//
// The seed does not control the Go runtime's choices, as in a select with several ready cases, so the same seed may
// occasionally take another path. Nor does it control the goroutines of a custom Cluster.
//
// Code between two calls is never interrupted. Failures inside a call are left to the contract tests, such as
// upgradetest.TestReplacer.
package simtest
