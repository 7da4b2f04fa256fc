// Package integrity checks that this member's replica applies the log as the others do, and keeps a faulty release from
// damaging it permanently. It needs a replica.Observer from the membership, or a checksum hook from the application.
// docs/reference/cluster-trials.md has the rules.
//
// # Evidence
//
// A state machine is deterministic, so the other replicas serve as witnesses that no client can mislead.
//
//   - If this member rejects an entry that another applies, the new binary fails. An entry that another member also
//     rejects does not count. If no witness knows the entry, package canary compares the error rate with this member's
//     baseline.
//   - Before a canary is accepted, its checksum is compared with those of the old members at one log position. It fails
//     only if at least two of them agree on a different checksum.
//   - The last voter with the old binary asks the same witnesses while it follows an upgraded leader, also if the run
//     is held or cancelled. After its upgrade, its checksum is compared with theirs.
//   - That comparison, and the one before the snapshot trial, mark upgraded members that a majority contradicts.
//
// # Damage
//
// Damage is recorded in a file next to the binary.
// Snapshots are postponed, so the next binary rebuilds the state from a good snapshot and the log. That binary verifies
// the result, and removes the file. Otherwise the file stays until an operator removes it.
//
// # Snapshots
//
// Snapshots are refused until the running binary has run on all members, and while an old binary follows an upgraded
// leader. A snapshot that is taken anyway, after the time limit or in the snapshot trial, makes the replica suspect. The
// same file records that, so that a previous binary of any library version reports it after a rollback.
//
// monitor.go connects the checks to the control loop and the other members. rejected_entries.go has the check of
// rejected entries that runs each second, compare_checksums.go the comparison, and checksum_hook.go the call of the
// hook. damaged_replica.go has the file, damage_recovery.go the next binary's check of it, refuse_snapshots.go the
// refusal of snapshots, and snapshot_trial.go their trial. compare_after_rollback.go has the comparison after a
// rollback, and replay.go its part for applications without a checksum.
package integrity
