// Package record gives one member access to the record, the upgrade state that all members share. Package tracking
// defines its contents, and package decide chooses what to write and how often to poll. While nothing is staged, the
// control loop writes nothing, except for a trial that has outlived its run. A cluster may therefore still have members
// without this library.
//
//	update.go               Update, the compare-and-swap loop of all requests; logging the transcript
//	write_conflicts.go      rereading and backing off when many turns write one value
//	reader.go               the loop's cache of the record
//	await.go                waiting for a change, and polling in a large cluster
//	members.go              the list of members, including those that a run excludes
//	report.go               this member's report
//	duplicate_member_id.go  detecting duplicate IDs
//	freeze_plan.go          the plan of a run
//	history.go              the results of past runs
//	fleet_lost_commits.go   detecting lost commits; one cache for all requests
//	in_memory.go            an in-memory record, for a member that catches up
//	timeout.go              the time limit on the store during a trial
//
// # Writing
//
//   - A step that would change only texts and times is not written, because the loop would repeat it forever.
//   - A member's report is written only by that member, and grants no permission.
//   - The coordinator adds a run to the history once it has ended. No upgrade waits for that.
//
// # Reading
//
//   - Stores such as raft's wake their waiters when the record changes or leadership moves, so a run does not wait for
//     polling.
//   - A member reads only the values that Wait reports as changed. It reads the plan and other members' reports only
//     while it is the leader.
//   - An idle member of a large cluster decodes only a runstate.Gist, to see whether the run concerns it.
//   - A store may block instead of failing. While a binary is on trial, each read or write by the loop is therefore
//     limited to ten seconds.
//   - During a run, the health of a member that the operator has excluded is checked only every ten seconds
//     (cluster.Ignore), since a hanging member would delay every step. Once it recovers, it counts toward the quorum
//     again.
package record
