// Package follow follows the feed of the product: it polls, tells, downloads and starts runs, as far as the policy
// says. It asks the engine for each of these as an operator would. docs/feed.md has the rules for users.
//
// # Who does what
//
//   - The leader polls. If it has failed three times, or follows no feed, the first three other members do too.
//   - Members take the signed feed from each other, and each verifies it for itself. It is never on record: it is
//     large, and telling must write nothing there, since a member without this library could not read raft's log.
//   - Each machine keeps the newest feed that it has seen in a file, and with it the highest serial. The file is verified
//     when it is read, so the serial is forgotten once its key is not trusted any more.
//   - The record has the policy, the releases that are not tried again, and the last download. That key is first
//     written for a person's request, and only once every member has answered. It never holds an address.
//   - A fleet replaces its machines, so its record also has when each release was first seen and which notices were
//     sent, under a key of their own. The machine's file does not count for either there.
//   - The member that the download names finishes it, whoever leads, and also after a restart. The leader takes it over
//     if that member stays away.
//   - Only the leader stages and starts by itself. It starts only what it has staged, by the ID of its plan, after the
//     source has been asked once more.
//
// # Safety times
//
// The minimum age, the phased rollout, the daily limit and the retry delay count from stored timestamps. Each is read
// through a [steady.Clock], so a step of the wall clock does not shorten it, and a timestamp in the future counts as
// now. The minimum age runs only while a release is offered: a pause, a withdrawal or a change of channel resets it.
//
// # Retries
//
// A release that was tried is barred, unless a member has excused it, or it was rolled back automatically and the
// policy allows retries. Anything that an operator did against it overrides both, and so does a local rollback that its
// member does not report as automatic. The leader stores the runs and the cause before it begins another try, because
// the history forgets and members are replaced. A retry is the only automatic run that skips a check: failed-before.
//
// Nothing here can fail the server: every error becomes a part of the status.
//
// # Files
//
//	choose.go    which release comes next, and why nothing happens: no I/O; start here
//	retry.go     which releases get another try, and when
//	age.go       since when each release has been offered
//	variant.go   releases that lack the build of a member's variant
//	follower.go  the loop
//	poll.go      the source, and the feeds of other members; memory.go has this machine's file
//	survey.go    gathering the facts; the status
//	shared.go    the value on record; policy.go sets the policy
//	fleet.go     what a fleet remembers in place of its machines
//	fetch.go     asking for a download; worker.go makes it
//	archive.go   a download for a member of a fleet, which each makes for itself
//	late.go      the archives by which a late member can reach its fleet's target
//	auto.go      the steps of the leader
//	objection.go stopping an automatic run that the policy or the feed no longer permits
//	notices.go   telling the application
package autoupdate
