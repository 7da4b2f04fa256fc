package situation

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// whileWorking adds the steps for a run that is in progress, being staged or being cancelled.
func (p *plan) whileWorking() {
	status := &p.Status

	// A paused run is the operator's chance to bring members back. A fleet skips those members instead.
	// This advice is generic, so any step that the plan already has takes its place.
	down := p.membersWith(Unresponsive)
	if p.Paused != nil && p.Fleet == nil && len(down) > 0 && len(p.steps) == 0 {
		p.add(startServers(down))
	}

	// A late member has not become healthy in time after its restart.
	if late := p.membersWith(Overdue, Unready); len(late) > 0 {
		p.whileMembersLate(late)
		return
	}

	switch {
	case Cancelling(status):
		// The run is already ending, so the operator needs no command to replace or stop it.
		p.continueOrWatchRun()
	case Held(status):
		p.whileHeld()
	default:
		p.continueOrWatchRun()
		// Only a run in progress can be replaced or stopped. One that is still being staged has not started.
		if Working(status) {
			p.replaceOrStopRun()
		}
	}
}

// whileMembersLate adds the steps for a run in which the members late have not become healthy in time after their
// restarts. It omits the commands of replaceOrStopRun, which would have to wait for those members.
func (p *plan) whileMembersLate(late []string) {
	status := &p.Status

	// Some members can still roll back on their own machines.
	reversible := ids(status, func(m api.StatusMember) bool {
		return slices.Contains(late, m.ID) && Reversible(status, m)
	})
	someIrreversible := len(reversible) < len(late)
	if someIrreversible {
		p.add("check the log of " + names(late))
	}
	p.addLocal(reversible, "roll back immediately")

	p.continueOrWatchRun()
	if someIrreversible && !Cancelling(status) && !p.anyMemberWith(Overdue) {
		p.add(cancelFirst, "cancel")
	}
}

// continueOrWatchRun adds the commands that let the run continue.
func (p *plan) continueOrWatchRun() {
	status := &p.Status
	if p.Paused != nil {
		// Resuming would spread a release that its maintainer has withdrawn.
		if upgradeWithdrawn(status) {
			return
		}
		p.add("continue", "resume")
		return
	}

	p.add("watch the progress", "status", "--watch")
	if waitsFor(status, reasons.MemberBusy) && !Cancelling(status) {
		p.add("stop waiting; may cut work", "resume")
	}
}

// replaceOrStopRun adds the commands that end the run in progress: a retry without some members, a rollback, and a
// cancellation.
func (p *plan) replaceOrStopRun() {
	status := &p.Status

	p.offerRetryDuringRun()
	p.cancelAndRollBack()

	// A member that is out of resources may be unable to record a cancellation.
	if waitsFor(status, reasons.OutOfResources) {
		return
	}
	blocked := waitsForOperator(status) || waitsFor(status, reasons.MemberBusy)
	if blocked || upgradeWithdrawn(status) {
		p.add("stop the "+Kind(p.Run), "cancel")
	}
}

// offerRetryDuringRun adds a retry that excludes the members that are down and block the run. It also repeats the
// exclusion of any that are still down from before.
func (p *plan) offerRetryDuringRun() {
	status := &p.Status
	down := p.awaitedDown()
	retry := append([]string{"retry"}, exclusionFlags(status, down)...)
	if len(down) > 0 && p.Fleet == nil {
		p.add("continue without "+names(down)+", if permanently lost", retry...)
	}

	// With the quorum at risk, offer the retry even if it only repeats earlier exclusions.
	canReplaceRun := slices.Contains(retry, "--forget") // only a retry that excludes a member can
	if len(down) == 0 && waitsFor(status, reasons.QuorumAtRisk) && canReplaceRun {
		p.add("continue", retry...)
	}
}
