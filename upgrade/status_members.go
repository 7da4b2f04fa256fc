package upgrade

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
func (o *Orchestrator) memberStatus(ctx context.Context, v *decide.View, i int, poll *memberPoll) StatusMember {
	member := statusof.Member(v, v.Members[i])
	report := poll.reports[member.ID]

	member.Duplicate = slices.Contains(poll.duplicated, member.ID)
	if reason := poll.whyNotServing(v, i, &member); reason != "" {
		member.NotServing = reason
	}

	if member.ID == o.self {
		o.addOwnDetails(ctx, v, &member)
	} else {
		addReportedDetails(v, &member, &report)
	}

	member.Certificate = cmp.Or(poll.dueCertificates()[member.ID], member.Certificate)
	member.Silent = o.peers.WhyUnreachable(v.Members[i])
	if report.Stopping {
		member.Silent = "it is shutting down"
	}

	o.addDataAndObservation(v, &member, &report)
	o.addLocalRollback(v, &member, report)

	// The member serves as long as the old process of a hand-over accepts its clients.
	member.Old = o.old.On(member.ID, v, poll.reports)
	if member.ID == o.self {
		member.Old = append(member.Old, o.asOld.Accepting(o.c.Restart.Control)...)
	}
	if slices.ContainsFunc(member.Old, func(p api.OldProcess) bool { return p.Accepting }) {
		member.NotServing = ""
	}
	return member
}

// addDataAndObservation sets the state of member's data, bake time and observation. Outside a run, this member reads
// its own directly. In all other cases, they come from the member's polled report.
func (o *Orchestrator) addDataAndObservation(v *decide.View, member *StatusMember, report *peerapi.Report) {
	if member.ID == o.self && v.Run.Status != tracking.Working {
		member.Data = o.data.Status()
		member.Bake = o.bake.Status()
		member.Observation = o.bake.Observation()
		return
	}
	member.Data = report.Data
	member.Bake = report.Bake
	member.Observation = cmp.Or(report.Observation, member.Observation)
}

// addOwnDetails adds the state of the local components to member, which describes this member in the state v.
func (o *Orchestrator) addOwnDetails(ctx context.Context, v *decide.View, member *StatusMember) {
	member.CommittingSince = o.turn.CommittingSince()
	member.Previous = statusof.NilIfEmpty(o.binaries.PreviousVersion())
	member.Revoked = o.trust.Revoked()
	member.DataObstacle = o.checker.DataObstacle(ctx)
	member.ProgramPath = o.started.Program.Path
	member.Packaged = o.isPackaged()
	if expiry := o.started.Certificates.Expiry(); expiry.Overdue() {
		member.Certificate = &expiry.At
	}

	// The state of the installed file and of the replica is shown only between runs.
	if !decide.UnderWay(&v.Run) {
		member.AtPath = o.binaries.AtPath(ctx)
		member.Damaged = v.Local.Standing.Damaged
		member.Restore = o.integrity.Restore()
		member.BadTLSFiles = o.peers.HasBadTLSFiles(&o.started.Certificates)
	}
}

// addReportedDetails adds the state from another member's report to member, which describes it in the state v.
func addReportedDetails(v *decide.View, member *StatusMember, report *peerapi.Report) {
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
func (p *memberPoll) whyNotServing(v *decide.View, i int, member *StatusMember) string {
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
func countMember(status *Status, member *StatusMember, runStatus tracking.Status) {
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
func (o *Orchestrator) addMembersToStatus(ctx context.Context, v *decide.View, status *Status, poll *memberPoll) {
	// A fleet stores the readiness of its members in the record, so only a cluster has to be asked.
	if !v.Fleet {
		poll.unready = append(poll.unready, o.peers.Unready(ctx, *v, poll.reports, o.health)...)
	}

	for i := range v.Members {
		member := o.memberStatus(ctx, v, i, poll)
		status.Members = append(status.Members, member)
		countMember(status, &member, v.Run.Status)
	}
	o.addOutputs(ctx, v, status.Members, poll.reports)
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
func (o *Orchestrator) pollMembers(ctx context.Context, v *decide.View) *memberPoll {
	poll := &memberPoll{
		listed:    v.Members,
		inContact: slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return m.Healthy }),
	}
	poll.unready = o.probeUnhealthy(ctx, v, peer.IsReady)
	poll.dueCertificates = o.peers.DueCertificates(ctx, v.Members)
	poll.reports = o.askVersions(ctx, v)
	poll.duplicated = v.Duplicates()
	poll.selfBehind = o.isBehind(ctx, v)
	return poll
}
