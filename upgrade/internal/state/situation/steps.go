package situation

import (
	"cmp"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// A Step is something to do next. Steps without a command are manual, and have to be done before the commands that
// follow them. The commands are alternatives, and the server accepts each of them. The exception is a rollback: only
// its request verifies the previous binary and the data, and AfterRefusal has the step if that fails.
type Step struct {
	Text    string   `json:"text"`
	Command []string `json:"command,omitempty"` // verb and flags; the verb File stands for an archive
	Member  string   `json:"member,omitempty"`  // on whose machine to run it; "" for anywhere
}

const (
	// File is the verb that installs an archive.
	File = "FILE"

	failedBefore = "failed-before" // the check that refuses a binary which was rolled back
	serverReady  = "server-ready"
	nextUpgrade  = "next-upgrade"
	restoreCopy  = "roll back with the copy of the data; later writes are set aside"
	cancelFirst  = "stop the run, so that a fixed release can be installed"
	maxLocal     = 3 // maximum number of machines for which a local command is suggested
)

func step(text string, command ...string) Step { return Step{Text: text, Command: command} }

// A plan collects the next steps to suggest to the operator for one status.
type plan struct {
	*moment
	steps []Step
}

// add appends a step, unless its text is empty or the plan already has its command. It notes in the text if the command
// allows an outage.
//
//go:noinline
func (p *plan) add(text string, command ...string) {
	if slices.Contains(command, "--allow-outage") && command[0] != "check" {
		text += " (with an outage)"
	}
	if text == "" {
		return
	}

	sameCommand := func(s Step) bool { return slices.Equal(s.Command, command) }
	if len(command) > 0 && slices.ContainsFunc(p.steps, sameCommand) {
		return
	}
	p.steps = append(p.steps, step(text, command...))
}

// addLocal suggests the put-back command, which rolls back a single machine, for each of the first few members.
func (p *plan) addLocal(members []string, text string, flags ...string) {
	for _, id := range members[:min(len(members), maxLocal)] {
		command := append([]string{"put-back"}, flags...)
		p.steps = append(p.steps, Step{Text: text, Command: command, Member: id})
	}
}

// nextSteps returns the next steps to suggest to the operator.
func (m *moment) nextSteps() []Step {
	status := &m.Status
	p := &plan{moment: m}

	if waitsForOperator(status) {
		p.add(ReasonOf(m.Waiting.Reason).FixOn(m.Waiting.Member))
	}
	if RestartFailed(status) && !DownAfterRestart(status) {
		p.add(m.RollingRestart.Do)
		// Unstaging also removes the archive, which the retry of a failed run needs.
		if !runFailed(status) {
			p.add("dismiss the failure of the "+RestartKind(m.RollingRestart), "unstage")
		}
	}

	p.addForState()

	p.addLocal(ids(status, CanRestoreCopy), "restore the copy of the data", "--restore-data")
	p.repair(p.membersWith(Damaged))
	return p.steps
}

// addForState adds the steps that depend on what the cluster is doing. The first matching case wins.
func (p *plan) addForState() {
	status := &p.Status
	restart := p.RollingRestart

	switch {
	case Halted(status):
		p.add("let the fleet continue", "resume")
	case EngineStalled(status), waitsFor(status, reasons.UnknownState):
		// This member cannot carry out commands, so only the manual fix for the wait helps.
	case Restarts(status) && Holder(restart) != "":
		p.whileReserved()
	case Restarts(status):
		p.whileRestarting()
	case DownAfterRestart(status):
		p.add(cmp.Or(restart.Do, "check the log of "+restart.Turn.Member))
	case migrationNeedsFix(status):
		version := Migration(status)
		p.add("install a fixed release", p.installCommand()...)
		p.add("if "+version+" did not change the schema", "cancel", "--schema-unchanged", version)
	case Working(status), Cancelling(status), PendingRollback(status) != nil, is(status, tracking.Staging):
		p.whileWorking()
	default:
		p.betweenRuns()
	}
}

// whileRestarting adds the steps for a rolling restart in progress, or for a drain that has no reservation yet.
func (p *plan) whileRestarting() {
	restart := p.RollingRestart

	if down := p.membersWith(Unresponsive, OutOfService); len(down) > 0 {
		p.add("check the log of " + names(down) + "; if it has exited, fix the cause and start it")
	}
	p.add("watch the progress", "status", "--watch")

	if restart.Waiting != nil && restart.Waiting.Reason == reasons.MemberBusy {
		p.add("stop waiting; may cut work", "resume")
	}
	if restart.Wish != tracking.Cancel {
		p.add("stop the "+RestartKind(restart), "cancel")
	}
}

// repair adds the operator's steps to rebuild one of the members whose replicated data is damaged.
func (p *plan) repair(damaged []string) {
	if len(damaged) == 0 {
		return
	}
	status := &p.Status

	// Members are repaired one at a time, since each is down meanwhile.
	id := damaged[0]
	rebuild := Step{Text: "stop " + id + ", move its replicated data away, and let it rejoin the cluster"}
	declare := Step{Text: "declare it repaired", Command: []string{"repaired"}, Member: id}

	// The repair goes first, unless a rollback or the rest of an upgrade may still heal the member.
	lacksRelease := cannotFollow(status) && !Finished(status)
	mayHeal := Working(status) || analysis(status).Alarm != "" || lacksRelease
	if mayHeal {
		rebuild.Text = "if the damage stays, " + rebuild.Text
		p.steps = append(p.steps, rebuild, declare)
		return
	}
	p.steps = append([]Step{rebuild, declare}, p.steps...)
}

// migrationFailed reports whether no fleet member serves because a release has begun an irreversible schema migration,
// and its upgrade has not succeeded.
func migrationFailed(s *api.Status) bool {
	version := Migration(s)
	if version == "" {
		return false
	}
	if Working(s) {
		return true
	}

	// If that release is already the fleet's target, its schema has been in use, and members only have to install it.
	return s.Fleet.Target != version
}

// migrationNeedsFix reports whether a migration has failed, and no other release is on its way yet.
func migrationNeedsFix(s *api.Status) bool {
	if !migrationFailed(s) || Staged(s) {
		return false
	}
	installingAnother := Working(s) && s.Run.To != Migration(s)
	return !installingAnother
}

// rollback adds the step to roll back, if the server allows it and it is advisable.
func (p *plan) rollback() {
	status := &p.Status
	if !Allows(status, "rollback") && !resumesRollback(status) {
		return
	}
	if status.Rollback != nil && !p.rollbackAdvisable() {
		return
	}
	if nothingToUndo(status) {
		return
	}
	p.add(describeRollback(status), RollbackCommand(status)...)
}

// describeRollback returns the text of the step that rolls back to the default target.
func describeRollback(s *api.Status) string {
	target := cmp.Or(Target(s), "the previous version")
	upgradeSucceeded := Finished(s) && !IsRollback(s.Run) && analysis(s).Alarm == ""

	var text string
	switch {
	case lostRollback(s) != "":
		text = "repeat the rollback to " + Target(s)
	case upgradeSucceeded:
		text = "if needed, roll back to " + target
	default:
		text = "roll back to " + target
	}

	// A fleet skips these members without a --forget flag, so name them in the text.
	if unable := rollbackOf(s).Cannot; s.Fleet != nil && len(unable) > 0 {
		return text + "; " + names(unable) + " may not keep it"
	}
	if leftUnready(s) {
		return text + ", which may not be ready"
	}
	return text
}

// rollbackAdvisable reports whether the status may suggest a rollback to the default target.
func (p *plan) rollbackAdvisable() bool { return p.advisable(Target(&p.Status)) }

// advisable reports whether the status may suggest a rollback to the version target.
func (p *plan) advisable(target string) bool {
	status := &p.Status
	raisedAlarm := IsRollback(p.Run) && AlarmOn(Alarms(status), target)
	replacedUnderAlarm := Finished(status) && p.Rollback != nil && p.Rollback.Unhealthy == target

	facts := reversal.Facts{
		reversal.NoTarget:   target == "",
		reversal.Migrated:   tooOld(status, target),
		reversal.Withdrawn:  Withdrawal(status, target) != "",
		reversal.Diverged:   cannotFollow(status),
		reversal.Superseded: superseded(status),
		reversal.Alarmed:    raisedAlarm || replacedUnderAlarm,
	}
	return reversal.Decide(facts, reversal.AsAdvice).Allows()
}

// installCommand returns the command that installs an archive, with the flags that the cluster's state requires.
func (p *plan) installCommand() []string { return startCommand(&p.Status, File) }

// whileWorking adds the steps for a run that is in progress, being staged or being cancelled.
func (p *plan) whileWorking() {
	status := &p.Status
	paused := p.Paused != nil
	cancelling := Cancelling(status)

	// First the manual steps. This advice is generic, so it is given only if there is no other.
	membersDown := p.Fleet == nil && p.anyMemberWith(Unresponsive)
	if paused && membersDown && len(p.steps) == 0 {
		p.add(bringBack)
	}
	late := p.membersWith(Overdue, Unready)
	reversible := ids(status, func(m api.StatusMember) bool {
		return slices.Contains(late, m.ID) && Reversible(status, m)
	})
	someIrreversible := len(reversible) < len(late)
	if someIrreversible {
		p.add("check the log of " + names(late))
	}
	p.addLocal(reversible, "roll back immediately")

	if Held(status) && len(late) == 0 && !cancelling {
		p.whileHeld()
		return
	}

	// Then the commands that let the run continue.
	if paused {
		if !upgradeWithdrawn(status) {
			p.add("continue", "resume")
		}
	} else {
		p.add("watch the progress", "status", "--watch")
		if waitsFor(status, reasons.MemberBusy) && !cancelling {
			p.add("stop waiting; may cut work", "resume")
		}
	}

	// Last, the commands that end it.
	if cancelling {
		return
	}
	if someIrreversible && !p.anyMemberWith(Overdue) {
		p.add(cancelFirst, "cancel")
	}
	// The remaining commands would wait for a late member.
	if Working(status) && len(late) == 0 {
		p.replaceOrStopRun()
	}
}

// replaceOrStopRun adds the commands that end the run in progress: a retry without some members, a rollback, and a
// cancellation.
func (p *plan) replaceOrStopRun() {
	status := &p.Status

	down := p.awaitedDown()
	retry := append([]string{"retry"}, exclusionFlags(status, down)...)
	if len(down) > 0 && p.Fleet == nil {
		p.add("continue without "+names(down)+", if permanently lost", retry...)
	}
	// Only a retry that excludes a member can replace a run in progress.
	excludesMember := slices.Contains(retry, "--forget")
	if len(down) == 0 && waitsFor(status, reasons.QuorumAtRisk) && excludesMember {
		p.add("continue", retry...)
	}

	if RollbackCancels(status) && p.rollbackAdvisable() {
		p.add("cancel and roll back to "+Target(status), RollbackCommand(status)...)
	}

	// A member that is out of resources may be unable to record a cancellation.
	if waitsFor(status, reasons.OutOfResources) {
		return
	}
	blocked := waitsForOperator(status) || waitsFor(status, reasons.MemberBusy)
	if blocked || upgradeWithdrawn(status) {
		p.add("stop the "+Kind(p.Run), "cancel")
	}
}

// afterFailure adds the steps for a failed run: the fix, and the ways to retry, replace the release or roll back.
func (p *plan) afterFailure() {
	status := &p.Status
	run := p.Run
	member := value(run.FailedMember)

	advice := failureReason(run)
	if value(run.Reason) == reasons.MemberTimeout && stuckOnRelease(status, member) {
		// A retry would spread that release.
		advice = ReasonOf(reasons.NoWayBack)
	}
	ways := advice.Then
	canRetry := Allows(status, "retry") && p.whyArchiveUnusable() == ""
	retry := retryCommand(status, ways)

	// The commands are alternatives, with the most promising first.
	p.fixCause(advice)
	if canRetry && ways.includes(Retry) {
		p.add("continue the "+Kind(run), slices.Concat(retry, repeatedFlags(status, nil))...)
	}
	p.replaceRelease(ways)
	if canRetry && ways.includes(RetrySame) {
		p.retrySameBinary(retry)
	}
	if canRetry && ways.includes(Retry|RetrySame) {
		p.retryWithoutDownMembers(retry)
	}
	p.completeRollback(retry)

	suggestsRollback := slices.ContainsFunc(p.steps, func(s Step) bool { return slices.Contains(s.Command, "rollback") })
	if ways != 0 && !suggestsRollback {
		p.rollback()
	}
	p.add("dismiss this run; changes no member", "unstage")
}

// retryCommand returns the command that retries the failed run, with the flags that the recoveries in ways need.
func retryCommand(s *api.Status, ways Recovery) []string {
	command := []string{"retry"}
	if !ways.includes(RetrySame) {
		return command
	}

	command = append(command, "--skip-check", failedBefore)
	if failedNextUpgrade(s) {
		// Otherwise the same binary fails in the same way.
		command = append(command, "--skip-check", nextUpgrade)
	}
	return command
}

// fixCause adds the manual fix for the failure of the run, and the command that verifies the fix.
func (p *plan) fixCause(advice Reason) {
	run := p.Run
	reason := value(run.Reason)

	// The advice for these reasons is generic, and adds nothing to an earlier step that names the members.
	generic := []string{
		reasons.MemberUnhealthy, reasons.QuorumAtRisk, reasons.TooManyDown,
		reasons.NoWayBack, reasons.LeaderFailed, reasons.MemberTimeout,
	}
	redundant := slices.Contains(generic, reason) && len(p.steps) > 0
	if !redundant {
		p.add(advice.FixOn(value(run.FailedMember)))
	}
	p.unblockFeed(reasons.RequiredFirst)

	if reason == reasons.PrerequisiteFailed && advice.Then.includes(Retry) && !IsRollback(run) {
		check := append([]string{"check"}, repeatedFlags(&p.Status, nil)...)
		p.add("repeat the checks", check...)
	}
}

// replaceRelease adds the steps after a failure whose cause may be the release or its archive.
func (p *plan) replaceRelease(ways Recovery) {
	run := p.Run
	releaseIsBad := ways.includes(NewRelease)
	archiveUsable := p.whyArchiveUnusable() == ""

	// While members still run the bad release, the rollback comes first.
	if releaseIsBad && Undoes(&p.Status) && !IsRollback(run) {
		p.rollback()
	}

	if releaseIsBad || !archiveUsable {
		text := "install a fixed release"
		oldVersionWouldWork := ways == NewRelease && value(run.Reason) != reasons.DataNotReadable
		if IsRollback(run) && oldVersionWouldWork {
			text += ", or the old one repacked with a higher --counter"
		}
		p.add(text, p.installCommand()...)
	}

	if ways.includes(Restage) && archiveUsable {
		p.add("upload the release again", p.installCommand()...)
	}
}

// retrySameBinary adds the steps that give a failed binary another trial. They extend the command retry.
func (p *plan) retrySameBinary(retry []string) {
	status := &p.Status
	flags := repeatedFlags(status, nil)

	p.add("try the same binary again", slices.Concat(retry, flags)...)
	if analysis(status).Evidence.Verdict == tracking.VerdictFailed {
		overrule := slices.Concat(retry, []string{"--skip-check", api.CheckCanary}, flags)
		p.add("overrule the analysis, if the release is not at fault", overrule...)
	}
}

// retryWithoutDownMembers adds the step that excludes the members that are down. It extends the command retry.
func (p *plan) retryWithoutDownMembers(retry []string) {
	// A fleet skips those members anyway.
	down := Down(&p.Status)
	if len(down) == 0 || p.Fleet != nil {
		return
	}

	command := slices.Concat(retry, repeatedFlags(&p.Status, down))
	p.add("continue without "+names(down)+", if permanently lost", command...)
}

// completeRollback adds the ways past the member on which a rollback has failed, if the run is a rollback. The command
// retry repeats that run.
func (p *plan) completeRollback(retry []string) {
	status := &p.Status
	run := p.Run
	if !IsRollback(run) {
		return
	}
	member := value(run.FailedMember)
	reason := value(run.Reason)

	binaryLost := reason == reasons.NoPrevious || reason == reasons.PreviousIsRunning ||
		reason == reasons.PreviousChanged
	othersCanRollBack := len(rollbackOf(status).Members) > 0
	if binaryLost && othersCanRollBack && member != "" {
		command := slices.Concat(retry, repeatedFlags(status, []string{member}))
		p.add("roll back without "+member, command...)
	}

	if failedForData(status) && hasCopy(status, member, run.To) {
		p.add(restoreCopy, restoreCommand(status)...)
	}
}

// stuckOnRelease reports whether a member is out of service on the new binary, and will not roll back automatically.
// The operator is then advised to install a fixed release rather than retry.
func stuckOnRelease(s *api.Status, id string) bool {
	if IsRollback(s.Run) {
		return false
	}

	return slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		if m.ID != id || m.Version != s.Run.To {
			return false
		}
		reason := NotServing(s, &m)
		downAfterMigration := reason != "" && m.NoWayBack
		return reason == reasons.ServerNotReady || downAfterMigration
	})
}

// betweenRuns adds the steps for a cluster in which neither a run nor a restart is in progress.
func (p *plan) betweenRuns() {
	status := &p.Status

	if p.Fleet != nil {
		p.recoverFleetMembers()
	} else {
		p.recoverMembers()
		// No other step makes sense until the trial has ended.
		if p.anyMemberWith(OnTrial) {
			return
		}
	}

	switch {
	case slices.ContainsFunc(p.Members, awaitsRestart):
		// If that restart has just failed, its own advice stands.
		alreadyFailed := RestartFailed(status) && p.RollingRestart.Installed
		if !alreadyFailed {
			p.add("start the installed file", "restart", "--installed")
		}
	case Staged(status):
		p.whileStaged()
	case lostRollback(status) != "":
		p.rollback()
		p.add("install a fixed release", p.installCommand()...)
	case runFailed(status) && p.Run != nil && Result(status) != StateCancelled:
		p.leaveBadVersion()
		p.afterFailure()
	case AwaitsVerdict(status):
		p.add("check again in a few seconds", "status")
	default:
		p.leaveBadVersion()
		p.atRest()
		p.offerLastGood()
	}
}

// recoverMembers adds the manual steps that members outside a fleet need before a run can start.
func (p *plan) recoverMembers() {
	if down := Down(&p.Status); len(down) > 0 {
		p.add("check the log of " + names(down) + ", and start the server there")
	}

	if onTrial := p.membersWith(OnTrial); len(onTrial) > 0 {
		p.add("wait for the end of the trial on " + names(onTrial))
		return
	}
	if unsynced := p.notServing(reasons.CatchingUp); len(unsynced) > 0 {
		p.add("check the log and the network of " + names(unsynced))
	}
}

// recoverFleetMembers adds the manual steps that the members of a fleet need before a run can start.
func (p *plan) recoverFleetMembers() {
	status := &p.Status

	// A fleet skips the members that are down, so they matter only if it has none to spare.
	serving := CountServing(status)
	noneToSpare := serving.Count <= p.Fleet.MinAvailable && len(Down(status)) > 0
	tooSmall := serving.Total < serving.Needed
	if noneToSpare || tooSmall {
		p.add("bring the unavailable members back, or add members")
	}

	if p.anyMemberWith(Duplicated) {
		p.add(SeparateDuplicates)
	}

	// While some members catch up, the other late ones mostly wait for them.
	othersCatchUp := len(p.Fleet.CatchingUp) > 0
	stuck := ids(status, func(m api.StatusMember) bool {
		onlyQueued := othersCatchUp && m.NotServing == ""
		return m.Healthy && m.Behind != "" && !onlyQueued
	})
	if len(stuck) == 0 || lostRollback(status) != "" {
		return
	}
	text := "fix or replace the members that cannot catch up: " + names(stuck)
	if IsRollback(p.Run) && Finished(status) {
		// The current image would have the version that was rolled back.
		text += " (from an image of " + p.Run.To + ")"
	}
	p.add(text)
}

// notServing returns the IDs of the members that are out of service for reason.
func (p *plan) notServing(reason string) []string {
	return ids(&p.Status, func(m api.StatusMember) bool { return NotServing(&p.Status, &m) == reason })
}

// whileStaged adds the steps for an archive that is staged.
func (p *plan) whileStaged() {
	status := &p.Status
	if p.whyArchiveUnusable() == "" {
		p.add("run the checks", startCommand(status, "check")...)
		p.add("start the upgrade, if they pass", startCommand(status, "start")...)
	} else {
		p.add("install another release", p.installCommand()...)
	}
	p.add("remove the archive", "unstage")
}

// atRest adds the operator's next steps after a run that has finished or was cancelled, or without a run.
func (p *plan) atRest() {
	status := &p.Status
	feed := feedOf(status)
	mixedVersions := len(p.versions()) > 1
	upgradeHadFailures := len(Tolerated(status)) > 0 && !IsRollback(p.Run)

	// The most urgent problem decides.
	switch {
	case feed.Withdrawn != "" && feed.Latest != "":
		p.add("install "+feed.Latest, startCommand(status, "latest")...)
	case feed.Withdrawn != "":
		p.add("look for a fixed release", "available")
	case p.releaseIsSuspect():
		p.investigateRelease()
	case mixedVersions && upgradeHadFailures:
		p.add("try the failed members again", append(p.installCommand(), "--skip-check", failedBefore)...)
	case mixedVersions && Packaged(status):
		p.add("install the same package on all members, and then run restart --installed")
	case mixedVersions, p.anyMemberWith(Drifted), len(p.notServing(reasons.Outdated)) > 0:
		p.add("install the release that should run everywhere", p.installCommand()...)
	default:
		// Decide first, since a blocked feed is no reason against a commit.
		suggestCommit := p.commitAdvisable()
		p.unblockFeed(reasons.RequiredFirst, reasons.BelowFloor, reasons.NoPlatform)
		if suggestCommit {
			p.add("make "+names(p.versions())+" final (no rollback)", "commit")
		}
	}

	p.rollback()
	p.endAlarm()
}

// releaseIsSuspect reports whether there is an alarm, or a member is degraded or fails its readiness check.
func (p *plan) releaseIsSuspect() bool {
	if analysis(&p.Status).Alarm != "" {
		return true
	}
	return len(p.alarmedMembers()) > 0 || len(p.notServing(reasons.ServerNotReady)) > 0
}

// alarmedMembers returns the members that have raised an alarm, or else those that canary analysis found degraded.
func (p *plan) alarmedMembers() []string {
	if alarmed := p.membersWith(Alarmed); len(alarmed) > 0 {
		return alarmed
	}
	return analysis(&p.Status).Degraded
}

// investigateRelease adds the steps for a release that may be at fault for an alarm or for unready members.
func (p *plan) investigateRelease() {
	unready := p.notServing(reasons.ServerNotReady)
	alarmed := p.alarmedMembers()
	switch {
	case len(unready) > 0:
		p.add(`run the "check" command to see why the readiness check fails on ` + names(unready))
	case len(alarmed) > 0:
		p.add("check the log of " + names(alarmed))
	}

	canRollBack := Allows(&p.Status, "rollback") && p.rollbackAdvisable()
	if !canRollBack {
		p.add("replace the release, if at fault", p.installCommand()...)
	}
}

// commitAdvisable reports whether the status may suggest a commit, which rules out a rollback.
func (p *plan) commitAdvisable() bool {
	status := &p.Status
	if !Allows(status, "commit") {
		return false
	}

	// Something else has to be done first.
	if len(p.steps) > 0 || p.anyMemberWith(OutOfService, Replaced, OnTrial, Damaged) {
		return false
	}
	if observed(status) {
		return false
	}

	// Outside a fleet, an unreachable member counts even if it is excluded.
	if p.Fleet == nil && len(p.notServing(reasons.MemberUnhealthy)) > 0 {
		return false
	}

	allSkipped := p.Progress.Total > 0 && p.Progress.Skipped == p.Progress.Total
	rollbackChangedNothing := Finished(status) && IsRollback(p.Run) && allSkipped
	return !rollbackChangedNothing
}

// observed reports whether a member still observes its new binary, so that a commit would be premature.
func observed(s *api.Status) bool {
	return slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		baking := m.Bake != nil && !m.Bake.Until.IsZero()
		return m.Observation != nil || baking
	})
}

// unblockFeed suggests the manual fix if automatic updates are blocked for one of the reasons in among.
func (p *plan) unblockFeed(among ...string) {
	wait := feedOf(&p.Status).Waiting
	if wait != nil && slices.Contains(among, wait.Reason) {
		p.add("for updates from the feed, " + ReasonOf(wait.Reason).Fix)
	}
}
