// Package autoupdate implements automatic updates from the product's feed. As far as the update policy allows, it polls
// the feed, sends notifications, downloads releases and starts runs. It uses the same engine operations as an operator.
// docs/reference/feed.md is the manual.
//
// # Responsibilities
//
//   - The leader polls. If it has failed three times, or follows no feed, the first three other members poll too.
//   - Members fetch the signed feed from each other, and each verifies it. The feed is never stored in the record: it
//     is large, and the notify mode must write nothing there, since a member without this library could not read the
//     raft log.
//   - Each machine stores the newest feed that it has seen in a file, and thereby the highest serial. The file is
//     verified when it is read, so the serial is discarded once its key is no longer trusted.
//   - The record holds the policy, the releases that are not tried again, and the last download. That key is first
//     written on an operator's request, and only once every member has answered. It never holds an address.
//   - A fleet replaces its machines, so its record also holds, under a separate key, when each release was first seen
//     and which notifications were sent. The local file is used for neither.
//   - The member assigned to a download finishes it, even after a restart or a leader change. The leader takes over if
//     that member stays unreachable.
//   - Only the leader stages and starts runs automatically. It starts only automatically staged releases, by the ID of
//     the plan, and after polling the source once more.
//
// # Safety times
//
// The minimum age, the phased rollout, the daily limit and the retry delay count from stored timestamps. Each is read
// through a [steady.Clock], so a step of the wall clock does not shorten it, and time in which the machine is suspended
// does not count. A timestamp in the future counts as the moment at which the process first reads it. The daily limit
// ignores a run that is dated more than a day ahead. The minimum age runs only while a release is offered: a pause, a
// withdrawal or a change of channel resets it.
//
// # Retries
//
// A release is normally tried once. It is retried if a member has excused it, because an outage may have caused the
// failure, or if it was rolled back automatically and the policy allows retries. Any action of an operator against the
// release prevents retries, as does a local rollback that its member does not report as automatic. The leader stores
// the runs and the cause before it retries, because the history is bounded and members get replaced. A retry is the
// only automatic run that skips a check: failed-before.
//
// # Dead releases
//
// With the policy install, the leader reports a release that is under an alarm and withdrawn to package response, which
// has it rolled back. The history shows that attempt, so it is made once. A fix goes first, for a limited time. The
// leader keeps that time only in memory, so a new leader begins it again.
//
// No error in this package stops the server. Errors appear in the status instead.
//
// # Files
//
//	choose_release.go               which release comes next, or why none does; no I/O; start here
//	already_tried.go                the releases that were tried or unstaged before
//	required_releases.go            releases that must be installed or committed first
//	only_patch_or_minor.go          how large a step the policy allows
//	min_age_rollout_and_window.go   the minimum age, the phased rollout and the maintenance window
//	daily_limit_between_updates.go  the pause between two automatic updates
//	retry_rolled_back.go            which releases are retried, and when
//	first_seen.go                   since when each release has been offered
//	variant.go                      releases that lack the build of a member's variant
//	follower.go                     the loop
//	poll_feed.go                    getting the feed from the source
//	feed_from_peers.go              exchanging the feed with other members
//	accept_feed.go                  verifying and storing a feed
//	local_state.go                  this machine's state file
//	survey.go                       gathering the facts
//	status.go                       the status of the feed
//	shared_state.go                 the state in the record
//	set_policy.go                   validating and setting the policy
//	fleet_seen_and_notified.go      the state that a fleet keeps in the record instead of local files
//	request_download.go             requesting a download
//	who_downloads.go                finding a member that can reach the source
//	download_worker.go              performing that download
//	download_archive.go             a fleet member's own download of an archive
//	archives_for_catchup.go         the archives with which a fleet member can catch up
//	stage_and_start.go              the leader's steps
//	checks_that_block.go            the checks that block an automatic update
//	stop_if_withdrawn.go            stopping an automatic run that the policy or the feed no longer permits
//	dead_release.go                 whether a withdrawn release under an alarm is rolled back; no I/O
//	dead_release_monitor.go         reporting such a release to package response, and to the status
//	notices.go                      notifying the application
//
// The tests with complete members are in the directory scenariotest.
package autoupdate
