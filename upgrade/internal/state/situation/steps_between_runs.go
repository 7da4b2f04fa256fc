package situation

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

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
		// A member does not run its installed file yet, which "restart --installed" fixes. If that command has just
		// failed, the plan already has the advice for its failure.
		alreadyFailed := RestartFailed(status) && p.RollingRestart.Installed
		if !alreadyFailed {
			// Only a check shows whether the file would start. It would be about the archive, if one is staged.
			if !Staged(status) {
				p.add("test the installed file", "check")
			}
			p.add("start the installed file", "restart", "--installed")
		}
	case Staged(status):
		p.whileStaged()
	case lostRollback(status) != "":
		p.rollback()
		p.installFix()
	case runFailed(status) && p.Run != nil && Result(status) != StateCancelled:
		// The run has really failed. A cancelled run has the same status, but takes the default case.
		if failsForData(status) {
			p.repeatWithCopy()
		}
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
		p.add(startServers(down))
	}

	if onTrial := p.membersWith(OnTrial); len(onTrial) > 0 {
		p.add("wait for the end of the trial on " + names(onTrial))
		return
	}
	if unsynced := p.notServing(reasons.CatchingUp); len(unsynced) > 0 {
		p.add("check the log, the disk and the network of " + names(unsynced))
	}
}

// startServers returns the manual step for members outside a fleet that are down.
func startServers(down []string) string {
	return "check the log of " + names(down) + ", and start the server there"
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

	stuck := p.membersStuckBehind()
	// After a lost rollback, no member catches up until the operator repeats it. The members are then not at fault.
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

// membersStuckBehind returns the healthy fleet members that cannot catch up. While others are catching up, it omits
// those that still serve, which are probably only queued.
func (p *plan) membersStuckBehind() []string {
	othersCatchUp := len(p.Fleet.CatchingUp) > 0
	return ids(&p.Status, func(m api.StatusMember) bool {
		onlyQueued := othersCatchUp && m.NotServing == ""
		return m.Healthy && m.Behind != "" && !onlyQueued
	})
}

// notServing returns the IDs of the members that are out of service for reason.
func (p *plan) notServing(reason string) []string {
	return ids(&p.Status, func(m api.StatusMember) bool { return m.NotServing == reason })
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
	case p.versionToStayOn() != "":
		p.afterLateRollback()
	case p.releaseIsSuspect():
		p.investigateRelease()
	case rollbackAbandoned(status):
		p.rollback()
		if !p.Run.Troubled { // or else the version that the rollback left is no way out
			p.rollBackTo(p.Run.From, "undo the rollback, and return to "+p.Run.From)
		}
		p.add("install the release that should run everywhere", p.installCommand()...)
	case mixedVersions && upgradeHadFailures:
		p.add("try the failed members again", append(p.installCommand(), "--skip-check", failedBefore)...)
	case p.Fleet == nil && slices.ContainsFunc(p.Members, func(m api.StatusMember) bool { return m.ExpectedFailed }):
		p.afterPutBack()
	case mixedVersions && Packaged(status):
		p.add("install the same package on all members, and then run restart --installed")
	case mixedVersions, p.anyMemberWith(Drifted), len(p.notServing(reasons.Outdated)) > 0:
		p.add("install the release that should run everywhere", p.installCommand()...)
	default:
		p.addRoutineSteps()
	}

	p.rollback()
	p.endAlarm()
}

// afterPutBack adds the steps for a release that some member has left on its own machine. That member would refuse to
// install it again.
func (p *plan) afterPutBack() {
	p.rollback()
	p.installFix()
	if Single(&p.Status) && Allows(&p.Status, "unstage") {
		p.add("stay on "+p.Members[0].Version+", and end the warning", "unstage")
	}
}

// addRoutineSteps adds the steps for when nothing is urgent: the fix for a blocked feed, and a commit.
func (p *plan) addRoutineSteps() {
	p.routine = len(p.Alarms) == 0

	// Any step in the plan makes a commit inadvisable. The fix for the feed should not, so decide before adding it.
	suggestCommit := p.commitAdvisable()
	p.unblockFeed(reasons.RequiredFirst, reasons.BelowFloor, reasons.NoPlatform)
	if suggestCommit {
		p.add("make "+names(p.versions())+" final (no rollback)", "commit")
	}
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
	return stillDegraded(&p.Status)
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

	// A fix is the alternative to a rollback that costs data.
	p.rollback()
	canRollBack := Allows(&p.Status, "rollback") && p.rollbackAdvisable()
	if !canRollBack || judgeData(&p.Status, Target(&p.Status)).unreadable {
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

	// A member is still observing its new binary, and may yet find a reason to roll back.
	if observed(status) {
		return false
	}

	// Outside a fleet, an unreachable member counts even if it is excluded.
	if p.Fleet == nil && len(p.notServing(reasons.MemberUnhealthy)) > 0 {
		return false
	}

	// A rollback that has skipped every member has changed nothing that a commit could confirm.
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
