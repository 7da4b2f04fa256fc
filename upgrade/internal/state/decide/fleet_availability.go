package decide

import (
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// This file answers which members a fleet can spare: any, as long as MinAvailable others serve.

func (*fleetRules) unhealthyAtGate(string) *tracking.Waiting { return nil }

func (f *fleetRules) tooFewUp(gate, member string) *tracking.Waiting {
	v := f.view()

	return v.tooFewWithout(gate, member, len(v.Members), v.MinAvailable)
}

func (f *fleetRules) countsAsInService(member cluster.Member) bool { return f.view().serves(member) }

func (f *fleetRules) restartsWhileDown(id string) bool { return f.view().outage().down[id] }

// exemptFromMaxDown returns how many unreachable members do not count toward Rollout.MaxDown: the one that vanished in
// its rollback turn and, in an automatic rollback during the bake time, those that have had no turn.
func (f *fleetRules) exemptFromMaxDown() int {
	v := f.view()

	unattended := isBakeTime(v.Run.By)
	vanished := v.CurrentWave().Lost

	exempt := 0
	for _, id := range v.outage().order {
		if v.Healthy(id) || v.Run.Turn(id) != nil {
			continue
		}

		hadNoTurn := v.TurnResult(id) == nil && v.ToleratedFailure(id) == nil
		switch {
		case id == vanished:
			exempt++
		case unattended && hadNoTurn:
			exempt++
		}
	}
	return exempt
}

// WithinMaxDown also limits how many members an automatic update may skip.
func (f *fleetRules) WithinMaxDown(settings tracking.Rollout, by string) error {
	if isBakeTime(by) {
		return nil // an automatic rollback in a bake time has no operator who could relax the limit
	}
	if f.view().outageAfterMigration() {
		return nil // no member serves anyway
	}
	if by == ByPolicy { // an automatic update
		if err := f.checkSkipLimit(settings); err != nil {
			return err
		}
	}
	return f.view().checkUnreachable(settings)
}

func (f *fleetRules) minimumUp() int { return f.MinAvailable }

func (*fleetRules) neededForQuorum(cluster.Member) bool { return false }

func (*fleetRules) Quorumless() bool { return true }

// Indispensable returns all members or none, because they are interchangeable.
func (f *fleetRules) Indispensable(down ...string) []string {
	v := f.view()

	if len(v.Members)-len(down) <= v.MinAvailable {
		return memberIDs(v.Members)
	}
	return nil
}

// checkStart returns a refusal if too few fleet members are up for any of them to restart.
func (f *fleetRules) checkStart(launch Launch, _ []string) error {
	v := f.view()

	up := len(MemberIDsWhere(v.Members, v.Healthy))
	if isBakeTime(launch.By) && up < len(v.Members) {
		return nil // the gates wait for the eviction, after which fewer may have to serve
	}
	if launch.AllowOutage || up > v.MinAvailable || v.outageAfterMigration() {
		return nil
	}

	return &api.Refusal{
		Kind:   api.NotReady,
		Reason: reasons.QuorumAtRisk,
		Message: fmt.Sprintf("too few servers would be up while one restarts: %d of %d, but %d are required",
			up-1, len(v.Members), v.MinAvailable),
		Remedy: "bring back or add a server; or allow the outage (--allow-outage) if your clients can wait",
	}
}

// serves reports whether a fleet member can be relied on to serve clients: it sends heartbeats, is ready, can read the
// shared data, and is neither drained, on trial nor catching up. It needs the reports.
func (v *View) serves(member cluster.Member) bool {
	id := string(member.ID)
	if id == v.Holder() || !v.isHealthy(member) {
		return false
	}

	if v.vanishedAndNotReportedBack(id) {
		return false
	}

	report := v.Reports[id]
	if report.Boot == "" || report.Presence.Unready {
		return false
	}
	if v.TooOldForData(v.RunningVersion(id)) {
		return false
	}
	return !v.OnTrial(id) && !slices.Contains(v.Run.Fleet.CatchingUp, id)
}

// vanishedAndNotReportedBack reports whether member id vanished in its turn of the current run, and has not reported
// the new version since. Its heartbeats may return before that report, and do not show that it serves.
func (v *View) vanishedAndNotReportedBack(id string) bool {
	lostInThisRun := id == v.Run.Wave.Lost && v.Run.Status == tracking.Working
	return lostInThisRun && v.RunningVersion(id) != v.Run.Archive.Version
}
