// Package bake observes a binary after its acceptance, and has it rolled back if it keeps crashing or, in a bake time,
// stays unhealthy. A trial must be short, since members take their turns one after another. The observation runs on all
// members at once. Package observation decides how long it lasts, and package consequence what follows from a failure.
//
// # Responsibilities
//
//   - The new binary writes the bake time to its journal when it is accepted. The countdown starts when the run has
//     ended, and pauses while the server is down. It expires in any case [limits.MaxDowntime] after its scheduled end, by the wall
//     clock. A running server extends that deadline by each forward step of the clock.
//   - Crashes are counted by the next start, or by the watchdog. After StartLimit crashes, the machine rolls back
//     locally (package guard), which needs no record.
//   - A member that has rolled back locally, or has long been unhealthy, requests an ordinary rollback. Unhealthy time
//     counts only while the record is readable, because an outage is not the release's fault.
//   - Each run gets at most one rollback, which appears in the record and the history. It uses only the options of that
//     run.
//
// check_readiness_loop.go has the checks for failures, countdown.go the remaining time and its end, and
// bake_time_findings.go the findings for package response, and their alarm.
//
// # The watch
//
// The watch is the part of the observation that is no bake time. It is stored as a bake time of length zero
// (journal.Bake.IsWatch), and does not count a clean exit or a reboot as a crash. During the run, crashes roll back only
// their member. Afterwards they roll back only if a hook vouches for the data; that is stored as a failed bake time, so
// the other members follow. readable_poll.go polls the Readable hook from the start of a trial.
//
// crash_alarm.go reports a panic or a second crash as a degraded verdict, from which the leader raises the alarm.
// unjudged_release_fails.go finds a binary that was accepted unjudged and fails totally.
//
// # Alarms without a rollback
//
// A binary that is not ready for more than half of a sliding window, but is ready in between, only raises an alarm.
//
// So does a failure whose rollback is prevented: by an outage of the record, a previous binary that cannot read the
// data or whose key is revoked, a member that is down, another upgrade in progress, or an earlier failed rollback. A
// starting process cannot ask the application whether the data are readable, so the running server keeps the answer in
// the journal. If the previous binary cannot start, or would need the copy of the data, the member returns to the new
// binary once (journal.Return).
//
// # After a rollback
//
// A binary that a rollback run has restored has a watch too (journal.Bake.Restored). Its crashes make only their own
// member return to the newer binary, and the run then fails.
//
// The journal records each automatic rollback, including one in a trial (journal.Setback). If the previous binary then
// fails in the same way, it excuses the release: excuse_same_failure.go compares readiness, and package guard counts
// crashes. Package autoupdate decides on retries.
//
// # Commit
//
// A local rollback does not know about commits. A commit therefore first ends the observation on every member, and is
// refused if one that could still roll back does not confirm that.
package bake
