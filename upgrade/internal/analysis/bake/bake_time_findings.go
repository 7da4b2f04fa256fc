package bake

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const obstacleTimeout = 2 * time.Minute

// symptoms are what the checks of one tick in the bake time have found.
type symptoms struct {
	finding consequence.Finding
	text    string // a sentence that describes it
	outage  bool   // the record was unreadable while the binary was not ready
}

// findingInBakeTime returns found with its circumstances. Once the consequence is carried out, it updates the bake
// time's alarm.
func (m *Monitor) findingInBakeTime(ctx context.Context, found symptoms) response.Finding {
	if !m.refreshObstacle(ctx) {
		return response.Finding{}
	}

	bake := m.bake()
	obstacle := m.whyNotRolledBack(bake, found)
	finding := response.Finding{
		Case: consequence.Case{
			Finding:    found.finding,
			Phase:      consequence.BakeTime,
			Reversible: bake.Active() && obstacle == "",
		},
		Release: releaseOf(bake, found.text),
	}

	finding.Then = func(_ context.Context, outcome response.Outcome) {
		m.blameIfUnserved(bake, outcome)
		m.edit(bake, func(b *journal.Bake) {
			if !b.IsWatch() { // otherwise an operator has ended the bake time meanwhile
				b.Alarm = alarmText(found, obstacle, outcome)
			}
		})
	}
	return finding
}

// refreshObstacle writes to the journal what prevents a rollback, unless this member has rolled back already. It
// returns false if the application has not answered in time.
func (m *Monitor) refreshObstacle(ctx context.Context) bool {
	bake := m.bake()
	if bake.Failed != "" {
		return true
	}

	ctx, cancel := wait.Within(ctx, obstacleTimeout)
	defer cancel()
	obstacle, known := m.c.WhyNoRollback(ctx)
	if ctx.Err() != nil {
		return false
	}

	// known is false if the application's hook gave no usable answer, as when it hangs. The journal then keeps its
	// earlier answer, unless the hang itself bars a rollback.
	if known || m.hungHookBarsRollback(bake) {
		m.edit(bake, func(b *journal.Bake) { b.NoRollback = obstacle })
	}
	return true
}

// hungHookBarsRollback reports whether a hook that does not answer counts as an obstacle to the rollback of bake. It
// does so only after the run: during the run, the release may be the cause of the hang.
func (m *Monitor) hungHookBarsRollback(bake journal.Bake) bool {
	return !decide.Continues(m.c.LastRun(), bake.Run)
}

// whyNotRolledBack returns what prevents the rollback of the release of bake for the symptoms found, or "".
func (m *Monitor) whyNotRolledBack(bake journal.Bake, found symptoms) string {
	if !bake.Active() {
		return "" // the observation is over, which needs no explanation
	}
	if obstacle := m.applicableObstacle(bake); obstacle != "" {
		return obstacle
	}

	// An outage of the record excuses a binary that is not ready, provided that it has not crashed too often.
	if found.outage && bake.CrashFailure().Why == "" {
		return "the record could not be read meanwhile, so the release may not be at fault"
	}
	return ""
}

// alarmText returns the bake time's alarm, or "" if nothing is wrong.
func alarmText(found symptoms, obstacle string, outcome response.Outcome) string {
	switch {
	case found.finding == consequence.None:
		return ""
	case found.finding == consequence.Flapping:
		return found.text + "; it is not rolled back, because it is ready in between"
	case obstacle != "":
		return found.text + "; it is not rolled back: " + obstacle
	case outcome.Text != "":
		return found.text + "; " + outcome.Text
	}
	return found.text
}

// releaseOf returns the release of bake, for a rollback because of fault.
func releaseOf(bake journal.Bake, fault string) response.Release {
	// Omit the application's error, which not every reader of the status may see.
	summary, _, _ := strings.Cut(fault, ": ")
	by := decide.ByBakeTime + summary + ")" // ByBakeTime ends with the opening parenthesis
	if bake.IsWatch() {
		by = decide.ByAnalysis + " (" + summary + ")"
	}
	return response.Release{Version: bake.Version, Run: bake.Run, By: by}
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
