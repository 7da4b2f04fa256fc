package requests

import (
	"context"
	"maps"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// askVersions asks the members which binaries they run and keep, updates v.Reports, and returns the responses by member
// ID. See peer.Others.Versions. The local member also adds the crashes that it has yet to report.
func (h *Handler) askVersions(ctx context.Context, v *decide.View) map[string]peerapi.Report {
	own := v.Reports[v.Self]
	own.Keeps = h.Binaries.Kept()
	if crashes := h.Bake.CrashVerdict(v); decide.IsNewFinding(&v.Run, crashes) {
		own.Analysis = crashes
		own.AnalysisOf = own.Boot
	}
	v.Reports[v.Self] = own

	return h.Peers.Versions(ctx, v)
}

// alarms returns the alarms in v, in this member's state, and in answers, the reports of the other members.
func (h *Handler) alarms(v *decide.View, answers map[string]peerapi.Report) []api.Alarm {
	all := map[string]peerapi.Report{h.Self: h.OwnAlarms()}
	maps.Copy(all, answers)
	return v.Alarms(all)
}

// OwnAlarms returns the fields of this member's report that can hold an alarm.
func (h *Handler) OwnAlarms() peerapi.Report {
	return peerapi.Report{
		Member:  h.Self,
		Version: h.Started.Identity.Version,
		Bake:    h.Bake.Status(),
		Damaged: h.Integrity.Damaged(),
	}
}
