// Package record is how one member reads and writes the shared record. Package tracking says what the record holds,
// and package decide what is to be written.
//
//	update.go   Update, the one compare-and-swap loop of requests; the log lines of the transcript
//	reader.go   the loop's cache of the record
//	await.go    waiting for a change, and polling in a large cluster
//	members.go  the list of members, with those that a run excludes
//	report.go, plan.go, history.go  the other keys
//	timeout.go  the time limit on the store during a trial
//
// # Writing
//
//   - Nothing is written while nothing is staged, except by a member whose trial has outlived its run. So a cluster
//     may still have members without this library.
//   - A member's report is written by that member alone, and permits nothing.
//   - The coordinator adds a run to the history once it has ended. No upgrade waits for that.
//
// # Reading
//
//   - A store that can tell, as raft's does, wakes its waiters when the record changes or leadership moves. So a run
//     does not wait for polling.
//   - Who leads and who is healthy may change without a change of the record. Members poll for that every half second
//     while an archive spreads, a run works, or a cancelled run still has to go back; less often in clusters of more
//     than ten.
//   - A member reads only the values that Wait reports as changed. It reads the plan and the reports of others only
//     while it leads.
//   - In a cluster of more than ten, members with nothing to do in the run read it rarely: every 600 ms times the
//     number of members, and at least every ten minutes. They then decode only a tracking.Gist. Voters still poll who
//     leads, since they may become the leader.
//   - The run keeps only the newest 48 lines of the transcript. So a swap costs the same for any number of members.
//   - A store may block instead of failing. So while a binary is on trial, a call of the loop has ten seconds.
//   - While a run works, a member that the operator has excluded is asked for its health only every ten seconds
//     (cluster.Ignore), since one that hangs would delay every step. Once it is back it counts for the quorum again.
package record
