// Package successor is the trial of a new binary as the leader of a cluster that is no fleet. Package decide keeps the
// last old voter on its binary meanwhile, and docs/cluster-trials.md has the rules for users.
//
//   - The old leader sends its traffic to the upgraded voters with each question about their progress. They keep it in
//     their journals, since any of them may win an election, and the old leader may be gone by then.
//   - An upgraded voter compares itself with that traffic while it leads, by package rule. The comparison goes on for
//     ten minutes after the run, when it can only raise the alarm.
//   - A leader that fails totally transfers leadership to a voter with the old binary. It needs no record for that,
//     since it may be what keeps the record from working. If it hangs and cannot transfer, it rolls back.
//   - A binary may crash at the moment at which it wins an election, when nothing can be written any more. So the
//     journal says in advance whether a crash would be that of a leader.
//
// monitor.go connects the trial with the loop and the other members, trial.go has its verdict, and leadership.go
// follows who leads and gives leadership up. early.go and baseline.go cover a member that is elected in its own turn.
package successor
