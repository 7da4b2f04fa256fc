// Package canary is the canary analysis of one member: it compares what clients get from a new binary with what they got
// from the previous one. Package rule has the comparison, package decide what a run does about the result, and
// docs/canary.md the rules for users.
//
// Every process collects a baseline. It writes that to the journal before it restarts into an upgrade. From then on,
// the journal gives each process on the machine one of two roles:
//
//   - The new binary judges itself. In its trial, the analysis can prolong the trial, or have the guard roll back. After
//     the trial it only reports degradation: through the bake time, and for at least ten minutes after the run.
//   - The previous binary, if it is restored, reports the result of the new one. It also judges itself by its own
//     baseline. If it fails too, the release was not at fault, and is excused.
//
// Package integrity adds its findings about the replica, and package successor judges a leader by the same rule.
//
// A rollback, a member that catches up, and a run that skips the check canary-analysis get no baseline, and are not judged.
package canary
