// Package record is how one member reads and writes the shared record. Package tracking says what the record holds,
// and package decide what is to be written, and how often to poll. While nothing is staged the loop writes nothing,
// except for a trial that has outlived its run. So a cluster may still have members without this library.
//
//	update.go   Update, the one compare-and-swap loop of requests; the log lines of the transcript
//	contention.go  many turns on one value: reading again, and backing off
//	reader.go   the loop's cache of the record
//	await.go    waiting for a change, and polling in a large cluster
//	members.go  the list of members, with those that a run excludes
//	report.go, plan.go, history.go  the other keys
//	fleet.go    noticing lost commits; one cache for all requests
//	private.go  a record in memory, for a member that catches up
//	timeout.go  the time limit on the store during a trial
//
// # Writing
//
//   - A step that would change only texts and times is not written: the loop would repeat it for ever.
//   - A member's report is written by that member alone, and permits nothing.
//   - The coordinator adds a run to the history once it has ended. No upgrade waits for that.
//
// # Reading
//
//   - A store that can tell, as raft's does, wakes its waiters when the record changes or leadership moves. So a run
//     does not wait for polling.
//   - A member reads only the values that Wait reports as changed. It reads the plan and the reports of others only
//     while it leads.
//   - An idle member of a large cluster decodes only a tracking.Gist, to see whether the run concerns it.
//   - A store may block instead of failing. So while a binary is on trial, a call of the loop has ten seconds.
//   - While a run works, a member that the operator has excluded is asked for its health only every ten seconds
//     (cluster.Ignore), since one that hangs would delay every step. Once it is back it counts for the quorum again.
package record
