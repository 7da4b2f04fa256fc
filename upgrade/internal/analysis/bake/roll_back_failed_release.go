package bake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

const handleTimeout = 2 * time.Minute

// symptoms are what the checks of one tick in the bake time have found.
type symptoms struct {
	fault    string // why the release has failed; "" if it has not
	flapping string // describes intermittent readiness, which only raises the alarm
	outage   bool   // the record was unreadable while the binary was not ready
}

// handleSymptoms updates the bake time's alarm, and requests a rollback if the release has failed.
func (m *Monitor) handleSymptoms(ctx context.Context, found symptoms) {
	ctx, cancel := wait.Within(ctx, handleTimeout)
	defer cancel()

	bake := m.bake()
	if bake.Failed == "" { // this member has not rolled back yet
		obstacle, known := m.c.WhyNoRollback(ctx)
		if ctx.Err() != nil {
			return
		}

		// known is false if the application's hook gave no usable answer, as when it hangs. The journal then keeps its
		// earlier answer, unless the hang itself bars a rollback.
		if known || m.hungHookBarsRollback(bake) {
			m.edit(bake, func(b *journal.Bake) { b.NoRollback = obstacle })
		}
		bake = m.bake()
	}

	alarm := m.rollBackIfFailed(ctx, bake, found)
	if errors.Is(ctx.Err(), context.Canceled) {
		return // the monitor is stopping; after a mere timeout, the alarm is still recorded
	}

	m.edit(bake, func(b *journal.Bake) {
		if b.IsWatch() { // an operator has ended the bake time meanwhile
			return
		}
		b.Alarm = alarm
	})
}

// hungHookBarsRollback reports whether a hook that does not answer counts as an obstacle to the rollback of bake. It
// does so only after the run: during the run, the release may be the cause of the hang.
func (m *Monitor) hungHookBarsRollback(bake journal.Bake) bool {
	return !decide.Continues(m.c.LastRun(), bake.Run)
}

// rollBackIfFailed requests a rollback if found has a fault and nothing prevents that. It returns the text of the
// alarm, or "" if nothing is wrong.
func (m *Monitor) rollBackIfFailed(ctx context.Context, bake journal.Bake, found symptoms) (alarm string) {
	if found.fault == "" && found.flapping == "" {
		return ""
	}
	if found.fault == "" {
		return found.flapping + "; it is not rolled back, because it is ready in between"
	}
	if !bake.Active() { // the observation is over, so the fault only raises the alarm
		return found.fault
	}

	if obstacle := m.applicableObstacle(bake); obstacle != "" {
		return found.fault + "; it is not rolled back: " + obstacle
	}

	// An outage of the record excuses a binary that is not ready, provided that it has not crashed too often.
	if found.outage && bake.CrashFailure().Why == "" {
		return found.fault + "; it is not rolled back: " +
			"the record could not be read meanwhile, so the release may not be at fault"
	}

	outcome := m.rollBack(ctx, bake, found.fault)
	if outcome == "" { // there was nothing to roll back
		return found.fault
	}
	return found.fault + "; " + outcome
}

// applicableObstacle returns why the previous binary must not be restored, or "". That matters only if this member has
// not rolled back yet, and would use the previous binary rather than an archive, which has its own checks.
func (m *Monitor) applicableObstacle(bake journal.Bake) string {
	obstacle := cmp.Or(bake.NoRollback, bake.Barred)
	if obstacle == "" || bake.Failed != "" || m.needsArchive(bake) {
		return ""
	}
	return obstacle
}

// needsArchive reports whether rolling back the release of bake means installing an archive from the fleet, because
// this member has no previous binary of the required version.
func (m *Monitor) needsArchive(bake journal.Bake) bool {
	fleet := m.c.LastRun().Fleet
	required := fleet.Target
	if required.Version == bake.Version {
		required = fleet.Before
	}
	if m.c.Disabled || required.Digest == "" {
		return false
	}

	previous := m.c.Started.Journal.Now().Target()
	return previous == nil || previous.OldVersion != required.Version
}

// rollBack requests a rollback of the release of bake on all members, because of fault. It returns a phrase for the
// alarm that describes the outcome, or "" if there is nothing to roll back.
func (m *Monitor) rollBack(ctx context.Context, bake journal.Bake, fault string) (outcome string) {
	const unreadable = "no rollback can begin while the record cannot be read"
	view, err := m.c.Observe(ctx)
	if err != nil {
		return unreadable
	}
	history, err := m.c.Record.History(ctx)
	if err != nil {
		return unreadable
	}
	answers := m.c.Peers.Versions(ctx, &view) // the other members' reports, for checking the rollback's target

	run := &view.Run
	inProgress := run.Status == tracking.Working && run.Kind == tracking.KindRollback
	if inProgress || run.GoesBack() { // a rollback is already in progress, or is queued
		return "it is being rolled back"
	}

	// A fleet's target needs a rollback even if no member runs it, because new machines would install it.
	inUse := view.AnyRuns(bake.Version) || run.Fleet.Target.Version == bake.Version
	if !inUse {
		return ""
	}
	if why := whyNotAttempted(run, history, bake); why != "" {
		return why
	}

	target := view.RollbackPlan().To
	if why := m.whyNotTarget(&view, answers, bake.Version, target); why != "" {
		return why
	}

	options := rollbackOptions(&view, bake, fault, target)
	if _, err := m.c.Rollback(ctx, options); err != nil {
		return "it is not rolled back yet: " + err.Error()
	}
	m.blameIfUnserved(bake)
	return "it is being rolled back"
}

// whyNotAttempted returns a phrase for the alarm if the recorded run or the history rules out an automatic rollback of
// the release of bake, and otherwise "".
func whyNotAttempted(run *runstate.Run, history []tracking.Ending, bake journal.Bake) string {
	working := run.Status == tracking.Working
	if working && run.Chain() == bake.Run {
		return "" // the release is still being installed, so the history cannot show an earlier attempt
	}

	if rolledBack(history, bake) { // an automatic rollback is attempted only once
		return "its rollback did not complete on all members, and is not retried"
	}
	if working {
		return "it is not rolled back: another upgrade is in progress"
	}
	return ""
}

// whyNotTarget returns a phrase for the alarm if the members cannot roll back to target, and otherwise "". failed is
// the version that has failed, and answers are the other members' reports.
func (m *Monitor) whyNotTarget(view *decide.View, answers map[string]peerapi.Report, failed, target string) string {
	if target == "" || target == failed {
		// Just after a start no member answers, so a target may still be found.
		unanswered := func(member cluster.Member) bool {
			id := string(member.ID)
			return id != m.c.Self && answers[id].Member == ""
		}
		if slices.ContainsFunc(view.Members, unanswered) {
			return "its rollback waits until the members answer"
		}
		return "it is not rolled back: there is no version that all members can roll back to"
	}
	return whyTargetIsDistrusted(view, answers, target)
}

// whyTargetIsDistrusted returns a phrase for the alarm if a member would have to restore its previous binary, but has
// revoked the key that signed it. Otherwise it returns "". In a fleet, a member whose previous binary is not target
// installs an archive instead.
func whyTargetIsDistrusted(view *decide.View, answers map[string]peerapi.Report, target string) string {
	for _, member := range view.Members {
		answer := answers[string(member.ID)]
		usesPreviousBinary := !view.Fleet || answer.Previous == target
		if usesPreviousBinary && len(answer.Revoked) > 0 {
			return fmt.Sprintf("it is not rolled back: %s no longer trusts %s, which signed %s",
				member.ID, strings.Join(answer.Revoked, " and "), target)
		}
	}
	return ""
}

// rollbackOptions returns the request to roll back the release of bake to the version target, because of fault.
func rollbackOptions(view *decide.View, bake journal.Bake, fault, target string) api.RollbackOptions {
	// Omit the application's error, which not every reader of the status may see.
	summary, _, _ := strings.Cut(fault, ": ")
	by := decide.ByBakeTime + summary + ")" // ByBakeTime ends with the opening parenthesis
	if bake.IsWatch() {
		by = decide.ByAnalysis + " (" + summary + ")"
	}

	run := &view.Run
	options := api.RollbackOptions{By: by, To: target, Now: run.Status == tracking.Working}
	if run.Chain() != bake.Run {
		return options // the recorded run has not installed this release, so its options do not apply
	}

	// The rollback inherits the options of the run that installed the release.
	options.Skip = run.Overrides
	options.AllowOutage = run.Rules.AllowOutage
	options.Rollout = run.Rules.Rollout
	if !view.Fleet { // a fleet skips forgotten members anyway, and may have evicted them
		options.Forget = slices.DeleteFunc(slices.Clone(run.Forgotten), view.Healthy)
	}
	return options
}

// rolledBack reports whether history, the latest run first, has a rollback after the upgrade that began bake.
func rolledBack(history []tracking.Ending, bake journal.Bake) bool {
	for _, ending := range history {
		if ending.Member != "" { // one machine has rolled back, and the others must follow
			continue
		}
		if ending.Kind == tracking.KindRollback {
			return true
		}
		if ending.ID == bake.Run { // the remaining runs are older than the upgrade
			return false
		}
	}
	return false
}
