package requests

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// checkInstalledHere checks that this member can restart into its installed file.
func (h *Handler) checkInstalledHere(ctx context.Context, opt api.CheckOptions) api.CheckReport {
	checks := []api.Check{h.Rolling.PreviewMember(ctx, opt)}
	return api.CheckReport{
		Ready:     precheck.Refuse(checks) == nil,
		Installed: true,
		Product:   h.Started.Identity.Product,
		Version:   h.Started.Identity.Version,
		Program:   h.Started.Program.Base(),
		Platform:  h.Started.Platform(),
		Members:   []api.MemberBrief{},
		Checks:    checks,
	}
}

// checkInstalled checks a restart of all members into their installed files.
func (h *Handler) checkInstalled(ctx context.Context, opt api.CheckOptions) (api.CheckReport, error) {
	if err := precheck.ValidateSkip(opt.Skip); err != nil {
		return api.CheckReport{}, err
	}
	view, unseen, err := h.observeSettled(ctx)
	if err != nil {
		return api.CheckReport{}, record.Unavailable(err)
	}
	h.askVersions(ctx, &view) // adds the members' versions to view

	skip := decide.Union(h.SkipChecks, opt.Skip) // a restart passes this member's configured skips on to the others
	machineOpt := api.CheckOptions{Here: true, Installed: true, Skip: skip, Probe: opt.Probe}
	var others []api.Check
	var whyNotChecked map[string]string
	var asking sync.WaitGroup
	if !view.Fleet { // a fleet refuses the restart as a whole
		asking.Go(func() { others, whyNotChecked = h.Peers.Check(ctx, &view, machineOpt, unseen) })
	}
	report, err := h.Check(ctx, machineOpt)
	asking.Wait()
	if err != nil {
		return api.CheckReport{}, err
	}

	// A member that has not checked itself has only results that concern an upgrade.
	others = slices.DeleteFunc(others, func(check api.Check) bool { return whyNotChecked[check.Member] != "" })
	unasked := slices.Sorted(maps.Keys(whyNotChecked))

	report.Checks = slices.Concat(h.noteUpgradesOff(&view), report.Checks, others,
		h.Rolling.PreviewCluster(ctx, &view, opt, unasked))
	if len(unasked) > 0 {
		later := checkMembersChecked(&view, whyNotChecked)
		later.Title = "Members that were not asked check their installed file in their turn."
		later.At = view.Now
		report.Checks = append(report.Checks, later)
	}

	report.Members = appendMemberBriefs(report.Members, &view)
	report.Ready = precheck.Refuse(report.Checks) == nil
	return report, nil
}

// noteUpgradesOff returns the entry that explains why a packaged member's report has no checks of an upgrade. It
// returns nil on any other member.
func (h *Handler) noteUpgradesOff(v *decide.View) []api.Check {
	if !h.Packaged {
		return nil
	}
	return []api.Check{{
		ID:       precheck.Enabled,
		Severity: api.Warning,
		Result:   api.NotRun,
		Title:    "Upgrades are off on this server, so this check is about restart --installed.",
		At:       v.Now,
	}}
}
