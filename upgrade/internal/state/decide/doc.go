// Package decide is the state machine of an upgrade: who gets the next turn, when a gate opens, how a run ends, and
// where a rollback goes. [Next] takes a [View] of the cluster and returns the one [Step] that comes next. It reads no
// clock and does no I/O, so the model tests can search every state, and the simulation can run whole upgrades.
//
// It imports the record (tracking), the members (cluster) and package api, and nothing that acts. DESIGN.md has the
// states of a turn and the three gates.
//
// # Time limits
//
// Timers measures the budgets on the coordinator's monotonic clock, and is given the time as an argument. Times in
// the record are for people. Time in which the record cannot be read counts toward no limit.
//
//   - A member that does not answer before its turn is waited for as long as a turn may take. A pause does not count.
//   - The turn in the run keeps two members from restarting at once; RestartLease does not. So a turn with a
//     permission to restart is not failed before that permission has expired.
//   - When a turn's time is up, the coordinator may see the member back with the old binary. It then waits up to three
//     seconds for the member's reason, and until the cluster sees the member. That says more than a timeout.
//
// # Polling
//
//   - Who leads and who is healthy may change without a change of the record. Members poll for that every half second
//     while an archive spreads, a run works, or a cancelled run still has to go back; less often in clusters of more
//     than ten.
//   - In such a cluster, members with nothing to do in the run read it rarely: every 600 ms times the number of
//     members, and at least every ten minutes. Voters still poll who leads, since they may become the leader.
//   - While nothing is staged no member writes by itself, unless a trial or a canary analysis has outlived its run. So
//     a cluster may still have members without this library.
//
// # A member that waits
//
// A server that is not ready gets no new binary: nobody could tell an old fault from one of the release. Its turn
// waits (ServerNotReady) until its time is up.
//
// Clients do not wait for a gate. While the pre-restart gate refuses, the member lets them in again. It also does so
// when nobody has answered its request for five seconds (10, then 20, if that repeats), and asks again once somebody
// answers. A member that has asked counts as reachable for RestartLease, because members may talk on the port that
// Drain closes.
//
// # A busy member
//
// The application is asked only in its turn. A busy member reports that, gives its turn back, and gets no other until
// its report changes, so the wait uses up no turn's time. The member's own clock limits it. A turn without Yields is
// from a released leader: the member keeps it and extends its budget, and the others wait.
//
// # After a crash
//
// The next process on the machine finds its turn in the record:
//
//	state of the turn  the new binary runs        the old binary runs
//	claimed, prepared  reports rejoining          claims again; fails after MaxAttempts
//	restarting         reports rejoining          claims again, if the new binary is still beside it. Fails if
//	                                              the restart was given up, or after a rollback by hand (WrongDigest)
//	rejoining          MinHealthy starts over     fails (WrongDigest)
//	accepted, done     writes its final result    fails (WrongDigest)
//
// A member that has rolled back automatically fails its turn with PutBack and the reason before it does anything else.
//
// # Cancellation and retry
//
//   - A grant is taken back, a prepared binary is removed, and a restart that has begun is completed. A server that is
//     alone, and is still draining, gives its permission back.
//   - A cancellation does not wait until a new binary is healthy. It drops that turn, and the last line of the
//     transcript says who runs what.
//   - If a cancelled run fails, the record keeps the reason, because that tells whether a member may still restart.
//   - A retry is a new run with the same archive. Nobody gets a turn in it before every member has checked itself for
//     this run. A member does that in the same loop in which it would restart, so nobody who still has a permission
//     from the earlier run is overlooked.
//
// # The leader's turn
//
//  1. The leader prepares the new binary.
//  2. It writes its successor into its turn: a healthy voter, if possible one that is done.
//  3. It asks the backend to transfer leadership, and does not trust the answer. It waits until it sees that it no
//     longer leads, and that another member has taken over in the record.
//  4. It waits until its successor has passed the leader's trial (Turn.LeaderTrial), if there is one.
//  5. It asks for its restart. Right before Stop it checks once more that it does not lead.
//
// A failed transfer is tried again with the next member, with growing pauses. A member that becomes leader in the
// middle of its turn does the same. If the backend cannot transfer leadership (errors.ErrUnsupported), or nobody else
// has a vote, the leader restarts while it leads, after all others. The transcript says so.
//
// A new coordinator takes over by a swap of the run that raises a counter in it. That is not written while nothing is
// staged: a program without this library would meet log entries that it does not know.
//
// # Members that come, go, or are away
//
//   - A member that joins during a run has to verify the release and pass its checks before anybody else gets a turn.
//     Then it gets its own.
//   - One that leaves before its turn is passed over. One that leaves during its turn ends the run.
//   - A run begins only when all members answer, except those that the operator has excluded (--forget): at the
//     upload, at the start, or during the run. They are written into the plan, which coordinators of every version
//     obey. After the run they count again.
//   - If an excluded member has its turn, the time of that turn ends at once. The run fails, and the next one does
//     without it: nobody can tell what that machine may still do.
//   - Of two voters, neither can restart without an outage. That is refused unless the operator allows it, and even
//     then no other member may be down.
//
// # Fleets
//
// In a fleet ([View.Fleet]) nobody is indispensable, and the rules above give way to these:
//
//   - The gates ask only that MinAvailable others serve. One serves if it sends heartbeats, is ready, is not too old
//     for the shared data, and is neither on trial nor catching up.
//   - A member that is silent or not ready is passed over, and gets its turn if it is back in time. So is one that
//     takes longer than [Patience] to check itself, whose engine hangs, or that can neither keep nor get the target of
//     a rollback, or that is stranded behind the fleet's target. Any other failed check counts toward MaxFailures.
//   - A member that leaves gives up its turn ([View.Goodbye]). One that falls silent after its permission to restart
//     keeps its turn, so no other takes its place. The run fails once it is evicted and the time of its trial is up.
//   - A finished run sets the target. A late member catches up while no run works, by a slot in the run: every permission
//     is in that one value. A run that begins meanwhile makes it give the slot back, unless it has restarted. The slots
//     are a queue: each holder checks the limits of the target's run against those before it.
//   - An outdated member needs no slot, since its restart costs nothing. It also catches up during an upgrade, and
//     withholds its check meanwhile, so that it gets no turn.
//   - After lost commits ([View.Rewound]) turns without a permission to restart are taken back, and nothing is granted
//     until an operator resumes.
//
// # Waves
//
// docs/waves.md has the rules as operators see them. Run.Wave counts the turns of the present wave that have ended with a
// result, so a member that leaves is replaced, and what an earlier version has accepted only makes a wave longer.
//
//   - Several turns are granted only while every participant has said that its program and its target know waves.
//   - While turns are in flight the run waits at no admission gate, does not pause by PauseAfter, and does not end for a member
//     without a turn.
//   - The plan of a large fleet lists no members, nor does the run who came and went: who gets a turn never depends on that.
//     Outside fleets an earlier version may come to lead, so the list is left out only above half of tracking.MaxValue.
//
// # Fetching by wave
//
// The upload decides it, and notes it in Run.Fetch: released binaries keep that field, but erase Rollout.FetchByWave.
//
//   - A member fetches and checks once the leader admits it. A member without the feature does so at once.
//   - Under a leader without the feature, all members fetch at once, and that leader skips the slow ones.
//   - A member that waits for its admission is not timed. An admitted one is skipped [Patience] after it has got
//     the release or failed to, or once the downloads have made no progress for a quarter of MemberTimeout.
//
// # Canary analysis
//
// Members judge their own binaries, and put the result into their reports.
//
//   - A member prolongs its trial by Rejoin.Soaking. A cancellation drops that turn.
//   - The coordinator keeps evidence and alarm in the run, also after its end. While the alarm is raised, it revokes
//     the turns that may not restart yet, and pauses the run in place of the next grant. After an operator's resume, it
//     does neither again.
//   - A turn that the analysis has rolled back may be deferred. The member gets a second turn before that of the leader.
//
// # A trial without a turn
//
// A run may end while a binary is on trial, or its member may be removed. The member then judges the binary itself,
// and the final line of the run names it. What happens first ends the trial:
//
//	the binary is healthy for MinHealthy             it is accepted; only here do floor and latch move
//	the guard finds that it has failed               it is rolled back
//	a rollback begins, and this member can go back   the member gets a turn like any other
//	its time is up, and there is no previous binary  it stays, so that a fix can be installed
//
// If a rollback has ended a trial, and is then cancelled or fails at another member, that binary stays.
//
// Such an automatic rollback passes no gate, so no turn may be in flight beside it: trial_alone.go says how that is
// ensured. A commit is refused meanwhile. Nobody waits for an excluded member. An earlier version on trial knows
// nothing of this: the end of its run accepts it.
//
// # The rollback target
//
// All members go to the last version that ran on all of them before the present one. The run remembers the last two
// such versions. [View.WayBack] alone says where a rollback goes and who takes part.
//
//   - The record may come from a backup, so the members' binaries count first: a version on record is a target only
//     while a member runs or keeps it. If an earlier version has led and the record has no versions, the target is the
//     one that most members run or keep.
//   - A fleet goes by its record, which names the version even if no member keeps it: see fleet_rollback.go.
//   - A version that was rolled back is a target only by name: see rejected.go.
//   - Members that run the target are passed over.
//   - A member that cannot go back may be excluded. The quorum still goes by who answers. If only one voter goes back,
//     it has to transfer leadership to an excluded member. If it runs an earlier version, which cannot, the
//     rollback is refused.
//   - A rollback that has finished is not repeated, since a reply may have been lost. If it undid a release that
//     stopped half-way, the version before is still kept, and is reached by naming it.
//   - A kept version that is newer than what runs is marked as leading forward. It is a target only by name.
//   - A rollback during an upgrade is a desired state in the run: see goback.go. It counts for that run only, so it
//     ends if an earlier version stages something first.
//   - A commit is refused while two versions run. It is about one version: a member that was upgraded since keeps its
//     previous binary.
//
// # Drift
//
// A member has drifted if it runs another version than the last run left: that of a run that finished or was
// committed, also after unstage. After a run that stopped half-way it is what the member's own turn brought, or else
// the last version that ran on all. Drift is only shown. Nothing is written for it, and nothing is decided by it.
//
// # Files
//
//	decide.go       View, Step, Next: start here
//	member.go       the member's own part
//	coordinate.go   the coordinator's part
//	schedule.go     who gets the next turn; members that come and go
//	waves.go        how many get one together, and in which order
//	limits.go       who may be out of service together
//	failures.go     the budget of failures
//	analysis.go     canary analysis: the verdicts of the members, canaries, deferred turns
//	alarm.go        its alarm: the hold, and how it ends
//	watch.go        members that lose their binary after their acceptance
//	leader_trial.go the trial of the first new leader, and the rollback after its failure
//	progress.go     which members have to confirm their progress; stalled and damaged members
//	size.go         the limit on members; bounded lists and lines
//	busy.go         members that put off their turns
//	waiting.go      where a wait is written
//	fleet*.go       skipping members; the target; rollback; NoWayBack and its retraction; catching up; fetching
//	restart*.go     rolling restarts without a new version
//	gates.go        the three gates
//	timers.go       how long things have lasted
//	features.go     what a member's program can do, and how to declare a new feature
//	handover.go     the leader's successor
//	start.go        whether a run may begin
//	way_back.go     where a rollback goes, with history.go
//	polling.go      how often a member reads the record
//	restored.go     a record that comes from a backup
//	outcomes.go     rollbacks that the record of a fleet has lost
//	objection.go    automatic runs that are no longer permitted
//	status.go       what the status shows, with plan.go, forecast.go, drift.go and remedy.go
package decide
