package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Rules are the answers in which a fleet differs from a quorum. The rest of the state machine is the same for both.
//
// Each group of questions is answered in a file of its own for each type, such as quorum_availability.go and
// fleet_availability.go. The methods are documented here. Their implementations add only what is particular to them.
type Rules interface {
	availabilityRules
	absenceRules
	stagingRules
	turnRules
	leadershipRules
	communicationRules
	restartRules
	versionRules
}

// quorumRules are the rules of a cluster whose members are known individually, and are waited for. A standalone server
// is a quorum of one, and a fixed list of servers may have a minimum in place of a majority.
type quorumRules View

func (q *quorumRules) view() *View { return (*View)(q) }

// fleetRules are the rules of identical replicas that may join and leave at any time.
type fleetRules View

func (f *fleetRules) view() *View { return (*View)(f) }

// Rules returns the rules that apply to the members of v. They read v itself, and not a copy.
//
// Both types are defined from View. Embedding it would add a wrapper for each method to every binary.
func (v *View) Rules() Rules {
	if v.Fleet {
		return (*fleetRules)(v)
	}
	return (*quorumRules)(v)
}

// availabilityRules answer which members can be spared.
type availabilityRules interface {
	// Quorumless reports whether each voter serves clients independently, so that a configured minimum, rather than a
	// quorum, determines how many must be up.
	Quorumless() bool
	// Indispensable returns the members without which too few would be up, even if all others are healthy, except
	// those in down.
	Indispensable(down ...string) []string
	// WithinMaxDown returns a refusal if so many members are unreachable that a run with settings could grant no turn.
	// by is the requester of the run.
	WithinMaxDown(settings tracking.Rollout, by string) error

	// minimumUp returns how many voters must be up.
	minimumUp() int
	// neededForQuorum reports whether m counts toward a quorum, rather than toward a configured minimum.
	neededForQuorum(m cluster.Member) bool
	// countsAsInService reports whether the availability limits may rely on member, regardless of turns.
	countsAsInService(member cluster.Member) bool
	// checkStart returns a refusal if too few members are up for launch. The members in excluded count as down.
	checkStart(launch Launch, excluded []string) error
	// unhealthyAtGate returns a wait reason if unhealthy members keep member from being granted a turn.
	unhealthyAtGate(member string) *tracking.Waiting
	// tooFewUp returns a wait reason if too few members would be up while member, which is at gate, restarts.
	tooFewUp(gate, member string) *tracking.Waiting
	// restartsWhileDown reports whether member id counts as down already, and so may pass the admission gate although
	// an earlier member was refused.
	restartsWhileDown(id string) bool
	// exemptFromMaxDown returns how many unreachable members do not count toward Rollout.MaxDown.
	exemptFromMaxDown() int
}

// absenceRules answer what happens to a member that cannot take part.
type absenceRules interface {
	// SkipsMembers reports whether a run or a commit goes on without such a member, which catches up later. Otherwise
	// it waits for the member, or needs the operator to exclude it.
	SkipsMembers() bool
	// ExcuseMembers returns checks, adjusted for the members that an upgrade with settings would skip.
	ExcuseMembers(checks []api.Check, settings tracking.Rollout) []api.Check
	// LostMemberTimeLeft returns how much longer a rollback waits for the member of turn, which has not returned from
	// its restart. ok is false if only the turn's timeout applies.
	LostMemberTimeLeft(turn tracking.Turn) (left time.Duration, ok bool)

	// cannotTakeTurn reports whether member id is passed over now, in a rolling restart and as the next leader.
	cannotTakeTurn(id string) bool
	// endStuckTurn returns the step that ends turn if it will not complete, and otherwise the zero Step.
	endStuckTurn(turn tracking.Turn) Step
	// mayStayOutOfRollback returns the members that may be excluded from a rollback although they have not refused it.
	mayStayOutOfRollback() []string
	// describeAbsent returns the clauses of a finished run's final message that name the skipped and unreachable
	// members, or "" if there are none.
	describeAbsent() string
}

// stagingRules answer when a release is staged.
type stagingRules interface {
	// StoresOnly reports whether an uploaded archive of version is only stored, rather than staged for an upgrade.
	StoresOnly(version string, counter, ownFloor uint64) bool

	// coordinateStaging returns the step that marks the run as staged, or fails it because the release is refused or
	// its archive is lost. Until then it returns the zero Step.
	coordinateStaging() Step
}

// turnRules answer who goes next, and which failures a run survives.
type turnRules interface {
	// nextStep returns the local member's next step, apart from rolling restarts and detached trials.
	nextStep() Step
	// grant returns the step that grants the next turns, or ends the run if no member is left.
	grant() Step
	// byFitness sorts due, the members that await a turn, by the condition of their replicas.
	byFitness(due []string) []string
	// noteGrant completes run, a draft in which member has just been granted a turn.
	noteGrant(run *runstate.Run, member string)
	// announce lets the first members of waiting know, through run, that their turns are near.
	announce(run *runstate.Run, waiting []string)
	// toleratesFailure reports whether MaxFailures may cover the failure of member's turn for reason.
	toleratesFailure(member, reason string) bool
	// toleratesLateFailure reports whether MaxFailures covers one more member that has lost its binary after
	// acceptance.
	toleratesLateFailure() bool
	// listsAreFull reports whether the run records no more members that join or leave.
	listsAreFull() bool
}

// leadershipRules answer what it means to lead.
type leadershipRules interface {
	// Replicates reports whether other members follow the leader's log. The leader's role then matters to clients, and
	// replicas can be compared.
	Replicates() bool

	// leaderMustTransfer reports whether the local member, which leads other members, may not stop as the leader.
	leaderMustTransfer() bool
	// leaderFailure returns the failure of the new binary as the leader, or nil if it has not failed.
	leaderFailure() *runstate.Failure
}

// communicationRules answer how members learn about each other, and how long they have waited for that.
type communicationRules interface {
	// Witnesses returns the other members that must confirm that they are applying the log before step is taken.
	// transfer reports whether step leads to a leadership transfer.
	Witnesses(step Step) (members []cluster.Member, transfer bool)
	// DrainWitnesses is like Witnesses, before the absence of the drained member is reserved.
	DrainWitnesses(member string) []cluster.Member
	// ReliedOn returns the other members to ask whether they are shutting down, before step is taken.
	ReliedOn(step Step) []cluster.Member

	// currentReport returns what is known about the current process of member id.
	currentReport(id string) runstate.Report
	// confirmedBoot returns the ID of the process that another member runs now, or "" if it has not confirmed that.
	confirmedBoot(member string) string
	// changesArriveLate reports whether a write to the record may take as long as a heartbeat to reach a member.
	changesArriveLate() bool
	// throttlesReads reports whether members read fewer than all changes of the run. See [View.Polling].
	throttlesReads() bool
	// onlyWaitsInRun reports whether the local member, which has no turn, has nothing to do until it is granted one.
	onlyWaitsInRun() bool
	// membershipPoll returns how often to check leadership and health during a run, or 0 if that is unnecessary.
	membershipPoll() time.Duration
	// observeWaits updates those timers in t that measure a wait for other members.
	observeWaits(t *Timers, now time.Time)
}

// restartRules answer which rolling restarts and drains are allowed.
type restartRules interface {
	// restartRisksOutage reports whether restart must meet the conditions under which an upgrade could start.
	restartRisksOutage(restart *tracking.Restart) bool
	// checkInstalledRestart returns a refusal if the members cannot restart into installed files.
	checkInstalledRestart() error
	// checkDrain returns a refusal if no wait could make drain safe.
	checkDrain(drain *tracking.Restart) error
	// isDownForDrain reports whether the membership shows that member cannot be drained now.
	isDownForDrain(member string) bool
	// beforeRestartOf returns the view in which the gates judge a rolling restart or drain of member.
	beforeRestartOf(member string) *View
}

// versionRules answer which version the members should run, and which one a rollback restores.
type versionRules interface {
	// RanAtStart returns the history of versions that ran on all members (Run.Ran) for an upgrade that begins now.
	RanAtStart() []string

	// isTarget reports whether the record names version as the one that new members install.
	isTarget(version string) bool
	// setTarget records that target in run, the draft of a run that has finished.
	setTarget(run *runstate.Run)
	// versionToExpect returns the version that a member should run, if the last run has left it the version recorded.
	versionToExpect(recorded string) string
	// versionsShowHistory reports whether a version that all participants run at the next grant in run enters Run.Ran.
	versionsShowHistory(run *runstate.Run) bool
	// ranBefore returns the version that a rollback of release restores, or "" if only the members' versions can tell.
	ranBefore(release string) string
	// predecessorOf returns the entry of Run.Ran before version, unless only the members' versions can tell.
	predecessorOf(version string) (replaced string, known bool)
	// isAlternativeTarget reports whether an operator may name version in place of usual, the default rollback target,
	// although it is neither rejected nor the last good one.
	isAlternativeTarget(version, usual string) bool
	// rollbackAbandoned reports whether the target of a removed rollback must be kept for the next one.
	rollbackAbandoned() bool
	// historyAfterFailedRollback returns Run.Ran for a finished rollback that fails afterwards.
	historyAfterFailedRollback() []string

	// commitBarsOlder reports whether a commit would bar older binaries, even if no member keeps one.
	commitBarsOlder() bool
	// barOlder records that effect of a commit of version in run.
	barOlder(run *runstate.Run, version string)
	// runsCommittedVersion reports whether the recorded commit applies to the local member.
	runsCommittedVersion() bool
	// checkRetractable returns a refusal unless an operator may retract the NoWayBack of version.
	checkRetractable(version string) error
}
