package situation

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// afterFailure adds the steps for a failed run: the fix, and the ways to retry, replace the release or roll back.
func (p *plan) afterFailure() {
	status := &p.Status
	run := p.Run
	advice := p.adviceForFailedRun()
	ways := advice.Then // the set of recoveries that suit this failure
	canRetry := Allows(status, "retry") && p.whyArchiveUnusable() == "" && !failsForData(status)
	retryWords := retryCommand(status, ways)

	// The commands are alternatives, with the most promising first.
	p.fixCause(advice)

	// An upgrade starts only on servers that are ready. A new release may be what fixes them, but a retry is not.
	unready := p.notServing(reasons.ServerNotReady)
	retriesUpgrade := canRetry && ways.includes(Retry|RetrySame) && !IsRollback(run)
	if retriesUpgrade && len(unready) > 0 && len(p.steps) == 0 {
		p.add("before a retry, make the readiness check of " + names(unready) + " pass")
	}

	// A plain retry continues the run once the cause is fixed.
	if canRetry && ways.includes(Retry) {
		p.add("continue the "+Kind(run), slices.Concat(retryWords, repeatedFlags(status, nil))...)
	}

	p.replaceRelease(ways)

	// A binary that has already failed may fail again, so its retry comes after the new release.
	if canRetry && ways.includes(RetrySame) {
		p.retrySameBinary(retryWords)
	}

	// Either kind of retry can also leave out the members that are down.
	if canRetry && ways.includes(Retry|RetrySame) {
		p.retryWithoutDownMembers(retryWords)
	}

	p.completeRollback(retryWords)

	hasRecovery := ways != 0
	if !p.hasRollbackStep() && hasRecovery {
		p.rollback()
	}
	p.add("dismiss this run; changes no binary", "unstage")
}

// adviceForFailedRun returns the advice for the reason why the run has failed. A member that has timed out and is stuck
// on the release counts as unable to roll back, because a retry would spread that release.
func (p *plan) adviceForFailedRun() Reason {
	member := value(p.Run.FailedMember)
	advice := failureReason(p.Run)
	if value(p.Run.Reason) == reasons.MemberTimeout && stuckOnRelease(&p.Status, member) {
		return ReasonOf(reasons.NoWayBack)
	}
	return advice
}

// hasRollbackStep reports whether one of the steps added so far suggests a rollback.
func (p *plan) hasRollbackStep() bool {
	return slices.ContainsFunc(p.steps, func(s Step) bool { return slices.Contains(s.Command, "rollback") })
}

// retryCommand returns the command that retries the failed run, with the flags that the recoveries in ways need.
func retryCommand(s *api.Status, ways Recovery) []string {
	command := []string{"retry"}

	// The binary may also have failed before this run, whose operator has accepted that.
	if !ways.includes(RetrySame) && !slices.Contains(s.Run.Overrides, failedBefore) {
		return command
	}

	command = append(command, "--skip-check", failedBefore)
	if s.Run.FailedNextUpgrade {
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

		// A new release is the only way out of some failed rollbacks. The old version, repacked, can be that release,
		// unless it cannot read the data.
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

// completeRollback adds the steps that get a failed rollback past the member on which it has failed. It does nothing
// after an upgrade. retry holds the words of the command that repeats the failed run.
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
	othersCanRollBack := len(RollbackOf(status).Members) > 0
	if binaryLost && othersCanRollBack && member != "" {
		command := slices.Concat(retry, repeatedFlags(status, []string{member}))
		p.add("roll back without "+member, command...)
	}

	if failedForData(status) {
		p.repeatWithCopy()
	}
}

// repeatWithCopy adds the step that repeats the failed rollback with the copies of the data, if there are any.
func (p *plan) repeatWithCopy() {
	if data := judgeData(&p.Status, p.Run.To); data.restorable() {
		restore := data.withCopy(defaultRollback(&p.Status))
		p.add(restore.Text, restore.Command...)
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
		reason := m.NotServing
		downAfterMigration := reason != "" && m.NoWayBack
		return reason == reasons.ServerNotReady || downAfterMigration
	})
}

// failedForData reports whether a rollback may have failed because the old version cannot read the current data, so
// that repeating it with --restore-data might help.
func failedForData(s *api.Status) bool {
	if !IsRollback(s.Run) || s.Run.RestoreData {
		return false
	}

	switch value(s.Run.Reason) {
	case reasons.RestartFailed, reasons.PrepareFailed, reasons.PutBack, reasons.DataNotReadable:
		return true
	}
	return false
}

// failsForData reports whether the run is a rollback that would fail again, since its target refuses the data.
func failsForData(s *api.Status) bool { return failedForData(s) && judgeData(s, s.Run.To).unreadable }
