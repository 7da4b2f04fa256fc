package decide

import (
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A fleet member that is behind the target version catches up between runs. It first takes a slot in
// Run.Fleet.CatchingUp, so that all permissions stay in one value. If a run begins meanwhile, the member releases its
// slot unless it has restarted. The slots form a queue: each holder applies the limits of the run that set the target,
// and counts the holders before it as down. See fleet_catchup_slots.go.
//
// An outdated member needs no slot, because it is out of service anyway. It also catches up during an upgrade, and
// withholds its checks meanwhile, so that it gets no turn.

// CatchUpKind returns the kind of run that brings the local member to its fleet's target version: an upgrade if it runs
// an older version, or a rollback if it runs a release that was rolled back. Otherwise it returns "".
func (v *View) CatchUpKind() (kind string) {
	running := v.Local.Version
	target := v.Run.Fleet.Target.Version
	if target == "" || target == running {
		return ""
	}
	if v.IsRejected(target) || v.TooOldForData(target) {
		return "" // no member may install the target any more
	}

	if running == v.Run.Fleet.Undone {
		return tracking.KindRollback // the fleet has rolled back from this very version
	}
	if v.precedes(running, target) {
		return tracking.KindUpgrade
	}

	// The member is not behind the target. It must still leave its release if the record rejects it, for example after
	// an earlier rollback, unless an operator has installed it again.
	if !v.ownReleaseInstalledAgain() && v.rejectedOnRecord(running) {
		return tracking.KindRollback
	}
	return ""
}

// ownReleaseInstalledAgain reports whether an operator has installed the local member's release anew, which overrides
// an earlier rollback: an upgrade to it has begun, the member has a previous binary, and no migration was retracted.
func (v *View) ownReleaseInstalledAgain() bool {
	running := v.Local.Version
	return v.unfinished(running) && v.Local.Previous != "" && v.retraction(running) == nil
}

// AcceptedInFleet reports whether version is the fleet's target, or has passed a member's trial in the current run. It
// needs no reports.
func (v *View) AcceptedInFleet(version string) bool {
	if version == v.Run.Fleet.Target.Version {
		return true
	}
	if version != v.Run.Archive.Version {
		return false
	}

	// A large wave may have pushed the acceptances out of the transcript. But a second wave needs an accepted canary.
	completesTurn := func(line tracking.Line) bool { return line.Type == "member.done" }
	return v.CurrentWave().Number > 1 || slices.ContainsFunc(v.Run.Log, completesTurn)
}

// targetTerms returns the rules of the run that set the fleet's target. Members that install the target version later,
// outside any run, obey the same rules.
func (v *View) targetTerms() runstate.Terms {
	fleet := &v.Run.Fleet
	if fleet.Terms.Of != fleet.SetBy {
		return runstate.Terms{} // the terms are those of another run
	}
	return fleet.Terms
}

// SharedBake returns the ID of the run that set the fleet's target version, the length of its bake time (the monitoring
// period after an upgrade), and how much of that remains. A member that installed the version late is monitored for the
// remainder. All are zero if there is no bake time, or the local member does not run the target.
func (v *View) SharedBake() (run string, length, left time.Duration) {
	terms := v.targetTerms()
	if terms.BakeEnds.IsZero() || v.Local.Version != v.Run.Fleet.Target.Version {
		return "", 0, 0
	}

	length = terms.Rules.BakeTime
	left = min(terms.BakeEnds.Sub(v.Now), length) // the clocks may differ
	return terms.Chain, length, left
}

// TargetWaivesReadiness reports whether the run that set the fleet's target skipped the readiness check. Members that
// install that version later then need not be ready either.
func (v *View) TargetWaivesReadiness() bool { return slices.Contains(v.Run.Fleet.Skip, checkReady) }

// outOfService reports whether the local fleet member serves no clients, because it is outdated or not ready. Its
// restart then costs nothing, so it may install the fleet's target version without waiting for other members.
func (v *View) outOfService() bool { return v.Outdated() != "" || v.Local.Presence.Unready }

// catchesUpInRun reports whether the local member installs the fleet's target even though an upgrade is in progress. An
// outdated member does, because it cannot serve, and a run may take hours or be paused.
func (v *View) catchesUpInRun() bool {
	if v.Outdated() == "" || v.CatchUpKind() != tracking.KindUpgrade {
		return false
	}
	if v.Run.Kind == tracking.KindRollback {
		return false
	}

	// The run must not replace the binary too. A member that has not passed its checks gets no turn meanwhile.
	if v.Run.Turn(v.Self) != nil || v.TurnResult(v.Self) != nil {
		return false
	}
	checked := v.CheckResult(v.Self)
	passedChecks := checked != nil && checked.Text == ""
	return !passedChecks
}

// MayCatchUp reports whether the local member is behind the fleet's target, and the record allows it to install the
// target on its own.
func (v *View) MayCatchUp() bool {
	if v.CatchUpKind() == "" || v.Local.OnTrial {
		return false
	}

	lostCommits := v.Rewound || v.Run.Fleet.Halted != ""
	if lostCommits || v.Run.GoesBack() {
		return false
	}

	// During a run, a serving member gets a turn instead.
	if v.Run.Status == tracking.Working {
		return v.catchesUpInRun()
	}
	return true
}

// CatchUpDelayReason returns why the local member must wait before it catches up, or "" if it need not. This is an
// estimate from heartbeats, because followers do not read the other reports. PermitCatchUp makes the exact check.
func (v *View) CatchUpDelayReason() string {
	drainedMember := v.Holder() // is permitted to stop at any time; "" if there is none

	// The process that was drained (OldBoot) must not restart, because its successor would be mistaken for the return
	// from the drain.
	if drainedMember == v.Self && v.Run.Restart.Turn.OldBoot == v.Boot {
		return "it is drained"
	}
	if v.Local.Committing {
		return "it waits until its Committed hook returns"
	}

	// An outdated member is out of service, so it waits for no other member.
	if v.Outdated() != "" {
		return ""
	}

	if v.Local.Presence.Unready {
		if v.mayCatchUpWhileUnready() {
			return "" // it is out of service too
		}
		return "it waits until it is ready"
	}
	return v.servingCatchUpDelayReason(drainedMember)
}

// mayCatchUpWhileUnready reports whether the local member may catch up without being ready: it rolls back, or the
// fleet's target version was installed without that requirement.
func (v *View) mayCatchUpWhileUnready() bool {
	rollsBack := v.CatchUpKind() == tracking.KindRollback || v.Local.BelowFloor
	return rollsBack || v.TargetWaivesReadiness()
}

// servingCatchUpDelayReason returns why the fleet cannot spare the local member, which is serving, while it catches up;
// "" if it can. drainedMember is the member that a drain permits to stop at any time, or "".
func (v *View) servingCatchUpDelayReason(drainedMember string) string {
	// Wait for a rolling restart or drain. The exception is another member's completed drain, which may last for hours.
	otherIsDrained := drainedMember != "" && drainedMember != v.Self
	if v.Run.Restart.InProgress() && !otherIsDrained {
		return "it waits for the rolling restart"
	}

	slots := v.Slots() // the members that are permitted to catch up
	if len(slots) >= MaxCatchingUp && !slices.Contains(slots, v.Self) {
		return "it waits for the members that are catching up"
	}

	othersUp := MemberIDsWhere(v.Members, func(id string) bool {
		mayStop := id == v.Self || id == drainedMember || slices.Contains(slots, id)
		return !mayStop && v.Healthy(id)
	})
	if len(othersUp) < v.MinAvailable {
		return "too few servers would be up during its restart"
	}
	return ""
}

// PermitCatchUp returns an error if the local member may not restart now to install its fleet's target version outside
// a run. It needs the reports of all members.
func (v View) PermitCatchUp() error {
	const changed = "the fleet has changed meanwhile"

	if _, listed := v.MemberOf(v.Self); !listed || !v.MayCatchUp() {
		return errors.New(changed)
	}
	if v.outOfService() {
		return nil // its restart costs nothing
	}

	// A serving member must be in the queue of members that catch up.
	place := slices.Index(v.Run.Fleet.CatchingUp, v.Self)
	if place < 0 {
		return errors.New(changed)
	}

	v.Run.Fleet.CatchingUp = v.Run.Fleet.CatchingUp[:place] // only those ahead count as down; the others wait
	if wait := v.checkLimitsOfTargetRun(); wait != nil {
		return errors.New(wait.Message)
	}
	return nil
}

// checkLimitsOfTargetRun returns why the local member may not restart under the availability limits of the run that set
// the fleet's target version, or nil if it may.
func (v View) checkLimitsOfTargetRun() *tracking.Waiting {
	v.Run.Rules = v.targetTerms().Rules
	v.Run.By = ""
	v.Plan = runstate.Plan{} // its AllowOutage applied only during the run
	return v.checkLimits("", v.Self)
}

// catchUp returns the local member's next step toward the fleet's target version. A serving member needs a slot for
// that, one of the few permissions to restart outside a run. The leader also frees expired slots.
func (v *View) catchUp() Step {
	slots := v.Slots()
	holdsSlot := slices.Contains(slots, v.Self)
	mayBegin := v.mayBeginCatchUp()

	// A member keeps its slot during its trial. Otherwise it keeps it only if it is serving, and about to restart.
	if holdsSlot && !v.Local.OnTrial {
		needsSlot := mayBegin && !v.outOfService()
		if !needsSlot {
			return v.freeOwnSlot()
		}
	}

	if id := v.expiredSlot(); id != "" {
		run := v.withoutSlot(id)
		run.Add(v.Now, id, "member.note", "stopped sending heartbeats while it caught up; its slot is freed")
		return writeRun(run)
	}

	if mayBegin {
		return v.beginCatchUp(slots)
	}

	// Look again later if this member may be able to begin then, or if it leads and a slot may expire.
	watchesSlots := v.Leads() && len(slots) > 0
	if v.Local.CanCatchUp || watchesSlots {
		return Step{Wait: slotPoll}
	}
	return Step{}
}

// mayBeginCatchUp reports whether the local member is able to catch up now, and has nothing to wait for.
func (v *View) mayBeginCatchUp() bool {
	able := v.Local.CanCatchUp && v.Local.Busy.Reason == ""
	return able && v.MayCatchUp() && v.CatchUpDelayReason() == ""
}

// rollbackBanRetracted reports whether the local journal bars the previous binary, although that can read the shared
// data again after an operator's retraction.
func (v *View) rollbackBanRetracted() bool {
	barred := v.Local.BarredVersion
	if barred == "" || v.TooOldForData(barred) {
		return false
	}

	// The running version's own NoWayBack may still hold, unless the fleet's minimum has fallen below that version.
	aboveMinimum := v.Local.Version != v.Run.Fleet.Oldest && !v.TooOldForData(v.Local.Version)
	return len(v.Run.Fleet.Retracted) > 0 && aboveMinimum
}
