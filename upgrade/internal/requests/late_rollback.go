package requests

import (
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/statusof"
)

// dismissed reports whether bake only describes the local rollback in report, and an operator has dealt with that
// rollback since, for example by unstaging the run. The alarm stays for as long as a member runs the failed release.
func dismissed(v *decide.View, bake *api.StatusBake, report peerapi.Report) bool {
	if bake == nil || bake.Alarm == "" || bake.Returned {
		return false
	}
	run := &v.Run
	if run.ID == "" || v.AnyRuns(bake.Version) {
		return false
	}

	rolledBack := report.Setback.Version == bake.Version && report.Version != bake.Version
	runReportsIt := run.Status == tracking.Working || run.Status == tracking.Failed
	return rolledBack && !runReportsIt && statusof.RolledBackLate(run, []peerapi.Report{report}) == ""
}

// OwnDrift returns the version that this member should run if it runs another one, and otherwise "". A standalone
// server has no member to differ from, so it may stay on its version once its rollback was dismissed.
func (h *Handler) OwnDrift(v *decide.View) string {
	expected := v.Drift(h.Self)
	if expected == "" || !v.Standalone() || v.Fleet {
		return expected
	}
	if bake := h.Bake.Status(); dismissed(v, bake, h.OwnSetback()) && bake.Version == expected {
		return ""
	}

	// An operator's put-back has no alarm to dismiss, so the removal of the run is enough.
	own := h.LocalReport()
	byOperator := slices.Contains(own.Failed, expected) && own.Setback.Version != expected
	if byOperator && v.Run.Status == tracking.None {
		return ""
	}
	return expected
}

// addLocalRollback notes in member, whose polled report is report, that a local rollback explains its drift. It removes
// the traces of one that was dismissed.
func (h *Handler) addLocalRollback(v *decide.View, member *api.StatusMember, report peerapi.Report) {
	if member.ID == h.Self {
		report = h.LocalReport()
		member.Expected = h.OwnDrift(v)
	}
	member.ExpectedFailed = member.Expected != "" && slices.Contains(report.Failed, member.Expected)

	// The alarm explains why a member differs from the others, for as long as it does.
	if member.Expected == "" && dismissed(v, member.Bake, report) {
		member.Bake = nil
	}
}

// RollbackDismissed reports whether this member's bake time only describes a local rollback that an operator has dealt
// with since.
func (h *Handler) RollbackDismissed(v *decide.View) bool {
	return dismissed(v, h.Bake.Status(), h.OwnSetback())
}
