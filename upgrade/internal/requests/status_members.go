package requests

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/statusof"
)

// memberStatus describes v.Members[i]. Details of another member come from its report in poll, and those of this member
// from the local components.
func (h *Handler) memberStatus(ctx context.Context, v *decide.View, i int, poll *memberPoll) api.StatusMember {
	member := statusof.Member(v, v.Members[i])
	report := poll.reports[member.ID]

	member.Duplicate = slices.Contains(poll.duplicated, member.ID)
	if reason := poll.whyNotServing(v, i, &member); reason != "" {
		member.NotServing = reason
	}

	if member.ID == h.Self {
		h.addOwnDetails(ctx, v, &member)
	} else {
		addReportedDetails(v, &member, &report)
	}

	member.Certificate = cmp.Or(poll.dueCertificates()[member.ID], member.Certificate)
	member.Silent = h.Peers.WhyUnreachable(v.Members[i])
	if report.Stopping {
		member.Silent = "it is shutting down"
	}

	h.addDataAndObservation(v, &member, &report)
	h.addLocalRollback(v, &member, report)

	// The member serves as long as the old process of a hand-over accepts its clients.
	member.Old = h.Old.On(member.ID, v, poll.reports)
	if member.ID == h.Self {
		member.Old = append(member.Old, h.AsOld.Accepting(h.Restart.Control)...)
	}
	if slices.ContainsFunc(member.Old, func(p api.OldProcess) bool { return p.Accepting }) {
		member.NotServing = ""
	}
	return member
}

// addDataAndObservation sets the state of member's data, bake time and observation. Outside a run, this member reads
// its own directly. In all other cases, they come from the member's polled report.
func (h *Handler) addDataAndObservation(v *decide.View, member *api.StatusMember, report *peerapi.Report) {
	if member.ID == h.Self && v.Run.Status != tracking.Working {
		member.Data = h.Data.Status()
		member.Bake = h.Bake.Status()
		member.Observation = h.Bake.Observation()
		return
	}
	member.Data = report.Data
	member.Bake = report.Bake
	member.Observation = cmp.Or(report.Observation, member.Observation)
}

// addOwnDetails adds the state of the local components to member, which describes this member in the state v.
func (h *Handler) addOwnDetails(ctx context.Context, v *decide.View, member *api.StatusMember) {
	member.CommittingSince = h.Turn.CommittingSince()
	member.Previous = statusof.NilIfEmpty(h.Binaries.PreviousVersion())
	member.Revoked = h.Trust.Revoked()
	member.DataObstacle = h.Checker.DataObstacle(ctx)
	member.ProgramPath = h.Started.Program.Path
	member.Packaged = h.Packaged
	if expiry := h.Started.Certificates.Expiry(); expiry.Overdue() {
		member.Certificate = &expiry.At
	}

	// The state of the installed file and of the replica is shown only between runs.
	if !decide.UnderWay(&v.Run) {
		member.AtPath = h.Binaries.AtPath(ctx)
		member.Damaged = v.Local.Standing.Damaged
		member.Restore = h.Integrity.Restore()
		member.BadTLSFiles = h.Peers.HasBadTLSFiles(&h.Started.Certificates)
	}
}

// addReportedDetails adds the state from another member's report to member, which describes it in the state v.
func addReportedDetails(v *decide.View, member *api.StatusMember, report *peerapi.Report) {
	member.CommittingSince = report.CommittingSince
	member.Packaged = report.Packaged
	member.DataObstacle = report.DataObstacle

	// The state of the installed file and of the replica is shown only between runs.
	if !decide.UnderWay(&v.Run) {
		member.AtPath = report.AtPath
		member.Damaged = report.Damaged
		member.Restore = report.Restore
		member.BadTLSFiles = report.BadTLSFiles
	}
}

// whyNotServing returns the reason that the poll has found why member, which describes v.Members[i], serves no clients.
// It returns "" if it has found none.
func (p *memberPoll) whyNotServing(v *decide.View, i int, member *api.StatusMember) string {
	if v.Fleet || v.Run.Turn(member.ID) != nil {
		// The record describes this member.
		return ""
	}
	if slices.Contains(p.unready, member.ID) {
		return reasons.ServerNotReady
	}

	if member.ID == v.Self && p.selfBehind {
		return reasons.CatchingUp
	}

	// A member is catching up if it responds, but the membership, which has had time to notice that, still reports it
	// as unhealthy.
	respondsUnnoticed := v.Members[i].Healthy && !p.listed[i].Healthy
	membershipKnows := p.inContact || member.ID == v.Self
	runLongOver := v.Run.Status != tracking.Working && v.Now.Sub(v.Run.Ended) > peer.UnseenFor
	hadTime := member.OnTrial || runLongOver
	if respondsUnnoticed && membershipKnows && hadTime {
		return reasons.CatchingUp
	}
	return ""
}

// countMember adds member to the count of versions in status and, once the run has started, to its progress.
func countMember(status *api.Status, member *api.StatusMember, runStatus tracking.Status) {
	if member.Version != "" {
		status.Versions[member.Version]++
	}

	started := runStatus == tracking.Working || runStatus == tracking.Finished || runStatus == tracking.Failed
	if !started {
		return
	}
	status.Progress.Total++
	switch tracking.State(member.State) {
	case tracking.Done:
		status.Progress.Done++
	case tracking.Skipped:
		status.Progress.Skipped++
	}
}

// addMembersToStatus describes each member of v in status, and counts their versions and their progress.
func (h *Handler) addMembersToStatus(ctx context.Context, v *decide.View, status *api.Status, poll *memberPoll) {
	// A fleet stores the readiness of its members in the record, so only a cluster has to be asked.
	if !v.Fleet {
		poll.unready = append(poll.unready, h.Peers.Unready(ctx, *v, poll.reports, h.Health)...)
	}

	for i := range v.Members {
		member := h.memberStatus(ctx, v, i, poll)
		status.Members = append(status.Members, member)
		countMember(status, &member, v.Run.Status)
	}
	h.addOutputs(ctx, v, status.Members, poll.reports)
}

// A memberPoll holds what Status has learned about the members by asking them.
type memberPoll struct {
	listed     []cluster.Member // as the membership has reported them, before any was asked
	inContact  bool             // the membership has reported some member as healthy
	selfBehind bool             // this member does not follow the log
	unready    []string         // the members that respond, but are not ready
	duplicated []string         // the IDs that several servers share
	reports    map[string]peerapi.Report

	// dueCertificates waits for the expiry of each certificate whose renewal is overdue, by member ID.
	dueCertificates func() map[string]*time.Time
}

// pollMembers asks the members for their state, and updates their health and their reports in v.
func (h *Handler) pollMembers(ctx context.Context, v *decide.View) *memberPoll {
	poll := &memberPoll{
		listed:    v.Members,
		inContact: slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return m.Healthy }),
	}
	poll.unready = h.ProbeUnhealthy(ctx, v, peer.IsReady)
	poll.dueCertificates = h.Peers.DueCertificates(ctx, v.Members)
	poll.reports = h.askVersions(ctx, v)
	poll.duplicated = v.Duplicates()
	poll.selfBehind = h.isBehind(ctx, v)
	return poll
}
