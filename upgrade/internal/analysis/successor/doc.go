// Package successor implements the leader's trial, which tests a new binary as the leader of a cluster. Fleets have
// none. Package decide keeps the last voter on the old binary meanwhile, and docs/reference/cluster-trials.md is the
// manual.
//
//   - The old leader sends its traffic baseline to the upgraded voters with each question about their progress. They
//     store it in their journals, since any of them may win an election, and the old leader may be gone by then.
//   - While an upgraded voter leads, it compares itself with that baseline, using package rule. The comparison
//     continues through the observation, but after the run it can only raise the alarm.
//   - A leader that fails totally transfers leadership to a voter with the old binary. It does so without the record,
//     which its own failure may have made unavailable. If it hangs and cannot transfer, it rolls back.
//   - A leader whose followers fail totally, or whose own total failure cannot fail the run, gives leadership back too,
//     and raises the alarm. No member is judged while the leader declares a warm-up.
//   - A binary may crash at the moment when it wins an election, and can then write nothing. The journal therefore
//     records in advance whether a crash would count as a leader's.
//
// monitor.go connects the trial to the control loop, leader_trial.go has its state, and verdict.go its verdict, which
// report_result.go reports. poll.go polls for the leader, and stepdown.go gives leadership back after a failure.
// baseline.go sends and receives the old leader's traffic. term.go covers the warm-up and the followers, and
// early_election.go a member that is elected during its own turn. leader_watch.go judges a leader while the versions
// differ and after a rollback. yield_if_damaged.go makes a damaged leader step down, and transfer_at_shutdown.go one
// that is shutting down.
package successor
