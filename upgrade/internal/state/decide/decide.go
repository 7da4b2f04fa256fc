package decide

import "github.com/leaderlast/leaderlast/tracking"

// Next returns the step that the local member takes next. It reads no clock and does no I/O, so the same view always
// yields the same step.
//
// A rolling restart takes precedence over the run. All other steps come from nextInRun.
func Next(v View) Step {
	if v.mustUndrain() {
		return Step{Do: ActRestartUndrain}
	}
	if v.mustRollBackOnReturn() {
		return v.rollBackOnReturn()
	}
	if !v.Run.Restart.InProgress() {
		return v.nextInRun()
	}

	restartStep := v.nextInRestart()
	if restartStep.Do != ActNothing {
		return restartStep
	}

	// Nonce is set while this member is drained for the restart. It then starts no other work, and only waits.
	if v.Local.Restart.Nonce != "" {
		return restartStep
	}

	step := v.nextInRun()
	if step.Do == ActNothing {
		step.Wait = Soonest(step.Wait, restartStep.Wait)
	}
	return step
}

// nextInRun returns the next step, ignoring any rolling restart. It wraps nextByRole with the additional duties of a
// fleet member, and with the end of a trial that has outlived its turn.
func (v View) nextInRun() Step {
	// A drained member may stop at any time, so a rollback counts it as down.
	if v.rollsBackBesideHolder() {
		v = v.WithDown(v.Holder())
	}

	trial := v.Local.Trial
	if trial != nil {
		if verdict := trial.Verdict(); verdict.Do != ActNothing {
			return verdict
		}
	}

	step := v.Rules().nextStep()

	// A trial without a verdict needs further health checks.
	if trial != nil && step.Do == ActNothing {
		step.Wait = Soonest(step.Wait, v.healthPollInterval())
	}
	return step
}

// nextByRole returns the local member's step as a participant of the run or, if it has none, as the coordinator.
func (v *View) nextByRole() Step {
	_, isMember := v.MemberOf(v.Self)
	if isMember {
		if step, due := v.stepBeforeRun(); due {
			return step
		}
	}

	switch {
	case v.Run.Status == tracking.None:
		return v.nextWithoutRun()
	case isMember:
		return v.participateOrCoordinate()
	}

	// A process that has not joined the cluster yet, or was removed, takes no part in the run.
	if v.Local.NeedsCleanup {
		return Step{Do: ActCleanUp}
	}
	return Step{Wait: v.pollInterval()}
}

// stepBeforeRun returns a step that a member takes before any work in the run, and whether one is due.
func (v *View) stepBeforeRun() (step Step, due bool) {
	if v.restored() {
		return v.endRestored(), true
	}

	// Report even after the run was removed, because a commit relies on the reports.
	if v.ownReportOutdated() {
		return Step{Do: ActReport}, true
	}

	// A member that rejects the new version's log entries turns automatic rollback off, and waits no longer. It does so
	// even after a cancellation, so that a later rollback can warn about it.
	if v.Local.Diverged && RollbackBar(&v.Run) == "" {
		return v.upgradeAtOnce(v.Self, v.Self+" rejects log entries that the upgraded members apply"), true
	}
	return Step{}, false
}

// participateOrCoordinate returns the local member's own step in the run or, if it has none, the coordinator's.
func (v *View) participateOrCoordinate() Step {
	// The member's own step comes first, so that work that is already permitted never waits for a new permission.
	step := v.memberStep()
	if step.Do != ActNothing {
		return step
	}

	// The member has nothing to do now, so it acts as the coordinator if it leads. Its own wait still applies.
	if v.Leads() {
		ownWait := step.Wait
		step = v.Coordinate()
		step.Wait = Soonest(ownWait, step.Wait)
	}
	if step.Do == ActNothing {
		step.Wait = Soonest(step.Wait, v.pollInterval())
	}
	return step
}

// ownReportOutdated reports whether the local member knows something that its report must show, but does not.
func (v *View) ownReportOutdated() bool {
	report := v.Reports[v.Self]
	if v.Local.Irreversible && UnderWay(&v.Run) && report.NoWayBack != v.Boot {
		return true
	}
	if report.Busy != v.Local.Busy {
		return true
	}
	if report.OnTrial != v.TrialBoot() || report.Observed != v.ObservedBoot() {
		return true
	}
	if v.LostBinary() != nil {
		return true
	}
	return v.standingUnreported() || v.trialsUnreported() || v.analysisUnreported()
}

// nextWithoutRun returns the local process's step while the record has no run.
func (v *View) nextWithoutRun() Step {
	switch {
	case v.Local.NeedsCleanup:
		return Step{Do: ActCleanUp}
	case v.Local.StaleBlobs:
		return Step{Do: ActSweep}
	case v.mustFinalize():
		return Step{Do: ActDeletePrevious}
	}
	return v.updateAnalysis()
}
