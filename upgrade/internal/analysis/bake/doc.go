// Package bake watches a binary after its upgrade, and has it rolled back if it keeps crashing or stays unhealthy. A
// trial is short, since members have theirs one after the other. All members bake at the same time.
//
// # Who does what
//
//   - The new binary writes the bake time into its journal when it is accepted. The time begins to run when the run has
//     ended, and runs only while the server does. A server that was down leaves it by the clock, [Grace] later.
//     A running server postpones that time by each forward step of the clock.
//   - Crashes are counted by the next start, or by the watchdog. After StartLimit of them the machine goes back by its
//     journal (package guard), which needs no record.
//   - A member that has gone back, or has been unhealthy for long, asks for an ordinary rollback. Unhealthy time counts
//     toward that only while the record can be read: an outage is no fault of the release.
//   - A member that has gone back to an earlier version of the library cannot ask. So the leader and the first two
//     members look out for those.
//   - There is one rollback for a run, which the record and the history show. It has the options of that run, and no others.
//
// # The watch
//
// A member of a cluster or fleet without a bake time has one of no length (journal.Bake.IsWatch), which ends with the
// run. Only its crashes count, and they roll back only that member. readable.go follows the Readable hook from the
// start of a trial.
//
// # What only raises the alarm
//
// A binary that is not ready for more than half of a sliding window, but is ready in between.
//
// An outage of the record; a previous binary that cannot read the data, or whose key is revoked; a member that is down;
// another upgrade that is under way; a rollback that has failed. A start cannot ask the application whether the data
// are readable, so the running server notes the answer in the journal. If the previous binary finds at its start that it
// would need the copy of the data, it makes way for the new one again.
//
// # After a rollback
//
// The journal notes each automatic rollback, also one in a trial (journal.Setback). The previous binary then excuses
// the release if it fails in the same way: excuse.go compares readiness, and package guard counts crashes. Package
// follow decides on retries.
//
// # Commit
//
// A member that goes back by its journal does not know of a commit. So a commit first ends the bake time on every
// member, and is refused if one does not confirm that.
package bake
