// Package integrity judges what this member's replica does with the log, and keeps a bad release from doing lasting
// damage to it. It works where the membership offers a replica.Observer, or the application a checksum hook.
// docs/cluster-trials.md has the rules.
//
// # Evidence
//
// A state machine is deterministic, so the other replicas are witnesses that no client can mislead.
//
//   - An entry that this member rejects and another applies fails the new binary. One that another rejects too is not
//     its fault. Where no witness knows the entry, package canary compares the errors with this member's own past.
//   - Before a canary is accepted, its checksum is compared with those of the old members at one log position. It
//     fails only if at least two of them agree on another one.
//   - The last voter with the old binary asks the same witnesses during the leader's trial.
//
// # Damage
//
// A finding is written to a file next to the binary, which released binaries do not erase as they would a field of
// the journal. Snapshots are postponed, so the next binary rebuilds the state from a good snapshot and the log. That
// binary verifies the result, and removes the file. Otherwise the file stays until an operator removes it.
//
// monitor.go has the checks of each second, checksum.go the comparison, hook.go the call of the hook, and damage.go
// the file.
package integrity
