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
	if !v.Run.Restart.InProgress() {
		return v.nextInRun()
	}
	s := v.nextInRestart()
	if s.Do == ActNothing && v.Local.Restart.Nonce == "" { // start no other work while drained
		wait := s.Wait
		s = v.nextInRun()
		if s.Do == ActNothing {
			s.Wait = Soonest(s.Wait, wait)
		}
	}
	return s
}

// nextInRun returns the next step, ignoring any rolling restart. It wraps nextByRole with the additional duties of a
// fleet member, and with the end of a trial that has outlived its turn.
func (v View) nextInRun() Step {
	if v.rollsBackBesideHolder() {
		v = v.WithDown(v.Holder())
	}

	next := v.nextByRole
	if v.Fleet {
		next = func() Step { return v.nextInFleet(v.nextByRole) }
	}
	t := v.Local.Trial
	if t == nil {
		return next()
	}
	s := t.Verdict()
	if s.Do == ActNothing {
		s = next()
	}
	if s.Do == ActNothing {
		s.Wait = Soonest(s.Wait, v.healthPollInterval())
	}
	return s
}

// nextByRole returns the local member's step as a participant of the run or, if it has none, as the coordinator. In
// that order, work that is already permitted never waits for a new permission. Before either, the member ends a run
// that was restored from a backup, and updates its report.
func (v *View) nextByRole() Step {
	_, member := v.MemberOf(v.Self)
	if member && v.restored() {
		return v.endRestored()
	}
	unreported := v.Local.Irreversible && UnderWay(&v.Run) && v.Reports[v.Self].NoWayBack != v.Boot
	unreported = unreported || v.Reports[v.Self].Busy != v.Local.Busy || v.standingUnreported() || v.LostBinary() != nil
	unreported = unreported || v.trialsUnreported() || v.Reports[v.Self].Observed != v.ObservedBoot()
	if member && (v.Reports[v.Self].OnTrial != v.TrialBoot() || unreported || v.analysisUnreported()) {
		return Step{Do: ActReport} // even after the run was removed, because a commit relies on the reports
	}
	if member && v.Local.Diverged && RollbackBar(&v.Run) == "" { // also after a cancellation, for the rollback's warning
		return v.upgradeAtOnce(v.Self, v.Self+" rejects log entries that the upgraded members apply")
	}
	if v.Run.Status == tracking.None {
		switch {
		case member && v.Run.GoesBack():
			return v.startQueuedRollback() // an older coordinator removed the run, and ignored the queued rollback
		case v.Local.NeedsCleanup:
			return Step{Do: ActCleanUp}
		case v.Local.StaleBlobs:
			return Step{Do: ActSweep}
		case v.mustFinalize():
			return Step{Do: ActDeletePrevious}
		}
		return v.updateAnalysis()
	}
	if !member {
		// This process has not joined the cluster yet, or was removed, so it takes no part in the run.
		if v.Local.NeedsCleanup {
			return Step{Do: ActCleanUp}
		}
		return Step{Wait: v.pollInterval()}
	}
	s := v.memberStep()
	if s.Do == ActNothing && (s.Wait == 0 || v.Leads()) {
		c := v.Coordinate()
		c.Wait = Soonest(s.Wait, c.Wait)
		s = c
	}
	if s.Do == ActNothing {
		s.Wait = Soonest(s.Wait, v.pollInterval())
	}
	return s
}
