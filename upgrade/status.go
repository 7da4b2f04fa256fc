package upgrade

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// Status returns the upgrade state of the whole cluster: the current or last run, each member's version and health, and
// the possible next actions. Every member returns the same status, except for:
//
//   - ObservedAt, ObservedBy, Restart, ProgramPath and Dir;
//   - the reasons why other members do not respond, and their certificates;
//   - Waiting, if this member lacks resources or its control loop is stalled;
//   - Until, which is not stored in the record and may differ by a few seconds.
//
// If the cluster has no quorum, or a fleet's database is unreachable, Status returns within three seconds with a
// [*Refusal] of kind [Unavailable]. With that error it returns what this member knows, marked as Stale.
func (o *Orchestrator) Status(ctx context.Context) (Status, error) {
	return o.statusOrStale(ctx, o.currentStatus)
}

// currentStatus builds the status from the record. It waits for as long as the store does.
func (o *Orchestrator) currentStatus(ctx context.Context) (Status, error) {
	view, err := o.observe(ctx)
	if err != nil {
		return Status{}, record.Unavailable(err)
	}
	poll := o.pollMembers(ctx, &view)
	status := o.runStatus(&view)
	o.addMembersToStatus(ctx, &view, &status, poll)

	rollback := view.PossibleRollback()
	rollback.Forward = view.LeadsForward(rollback.To)
	rollback.Unobserved = o.binaries.Unobserved()
	status.Rollback = &rollback

	status.Feed = o.feed.Status(ctx, &view, poll.reports)
	status.Fleet = view.StatusFleet()
	status.Waves = view.StatusWaves()
	if status.Waves != nil { // members whose failure the run has tolerated count as skipped
		status.Progress.Skipped += len(status.Waves.Failed)
	}
	status.Left = view.TimeLeft(status.Waves)

	status.Analysis = view.StatusAnalysis()
	status.Alarms = o.alarms(&view, poll.reports)
	if analysis := status.Analysis; analysis != nil {
		analysis.Route = o.peers.Route(ctx, &view, analysis.Evidence, poll.reports, o.successor.Route)
	}

	status.Actions = o.offeredActions(&view, &status, poll.duplicated) // they depend on everything above

	if o.isPackaged() {
		status.Dir = o.started.Barrier().Dir
	}
	if o.c.disabledBy != nil {
		status.Disabled = o.c.disabledBy.Error()
	}
	status.Restart = o.lastRestart(&view)
	return status, nil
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

// offeredActions returns the commands that an operator may use now: those of nextActions, adjusted for a restart and
// for disabled upgrades.
func (o *Orchestrator) offeredActions(v *decide.View, status *Status, duplicated []string) []string {
	actions := nextActions(v, status, duplicated)
	if situation.Restarts(status) {
		// During a rolling restart or a drain, an operator can only roll back or cancel.
		actions = slices.DeleteFunc(actions, func(verb string) bool { return verb != "rollback" })
		actions = append(actions, "cancel")
	}
	if o.c.disabledBy != nil {
		actions = slices.DeleteFunc(actions, func(verb string) bool { return verb == "stage" })
	}
	return actions
}

// A memberPoll holds what Status has learned about the members by asking them.
type memberPoll struct {
	listed     []cluster.Member // as the membership has reported them, before any was asked
	inContact  bool             // the membership has reported some member as healthy
	unready    []string         // the members that respond, but are not ready
	duplicated []string         // the IDs that several servers share
	reports    map[string]PeerReport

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
	return poll
}

// runStatus returns the part of the status that describes the run in v and this server's settings. It lists no members.
func (o *Orchestrator) runStatus(v *decide.View) Status {
	run := &v.Run
	status := Status{
		Schema:         StatusSchema,
		ObservedAt:     v.Now,
		ObservedBy:     o.self,
		Revision:       run.Rev,
		Product:        o.started.Identity.Product,
		Status:         cmp.Or(string(run.Status), "none"),
		Phase:          decide.NilIfEmpty(decide.PhaseOf(run)),
		FinalState:     decide.NilIfEmpty(run.FinalState),
		Versions:       map[string]int{},
		Members:        []StatusMember{},
		Paused:         decide.Paused(run),
		Transcript:     StatusTranscript{Total: run.Lines, Lines: append([]tracking.Line{}, run.Log...)},
		ProgramPath:    o.started.Program.Path,
		MaxArchive:     o.MaxArchive(),
		RollingRestart: run.Restart,
		Startable:      o.c.Startable != nil,
		HandOver:       o.c.Restart.ConfirmTimeout > 0,
		Unsigned:       o.c.AllowUnsigned && !o.started.Journal.Now().Signed,
	}

	hasLongStop := o.c.Stop != nil && o.c.StopTimeout > defaultStopTimeout
	if hasLongStop && !o.c.Restart.Overlaps {
		status.StopTimeout = o.c.StopTimeout
	}

	// An obstacle on this machine takes precedence over the wait in the record.
	status.Waiting = cmp.Or(localWait(o.life, o.shortage.Load(), run), v.Waiting(), v.Unknown())

	if run.ID != "" {
		status.Run = v.StatusRun()
		status.Run.Troubled = run.Troubled == run.ID
		if wasCancelled(run) { // even if it also failed
			status.Run.Result = decide.NilIfEmpty("cancelled")
		}
	}
	if run.Leader != "" {
		status.Leader = &StatusLeader{Member: run.Leader, Takeover: run.Takeover}
	}
	return status
}

// nextActions returns the commands that apply to the run in v. The members, the alarms and the rollback of status must
// be set. duplicated lists the member IDs that several servers share.
func nextActions(v *decide.View, status *Status, duplicated []string) []string {
	run := &v.Run
	rollbackDue := v.DueRollback().Version != "" // a database restore or failover has erased a rollback
	canCommit := !rollbackDue && len(duplicated) == 0 && commitApplies(v, status.Members)

	// Offer a rollback if it would change something, and would not merely continue a failed rollback.
	rollbackHasEffect := len(status.Rollback.Members) > 0 || rollbackDue
	canRollBack := rollbackHasEffect && !v.ResumesRollback()
	actions := decide.Actions(run, canCommit, canRollBack)

	// Between runs, resume overrules the alarms. A damaged replica needs a repair instead.
	overrulable := slices.ContainsFunc(status.Alarms, func(alarm api.Alarm) bool {
		return alarm.Source != situation.AlarmDamage
	})
	if overrulable && run.Status != tracking.Working && len(actions) > 0 {
		actions = decide.Union([]string{"resume"}, actions)
	}

	// An expired archive would be refused.
	expired := !run.Archive.Expires.IsZero() && !v.Now.Before(run.Archive.Expires)
	if expired {
		actions = slices.DeleteFunc(actions, func(verb string) bool { return verb == "start" || verb == "retry" })
	}
	return actions
}

// commitApplies reports whether a commit would delete a previous binary, and neither the fleet's state nor an old
// process of a hand-over prevents that.
func commitApplies(v *decide.View, members []StatusMember) bool {
	keepsPrevious := slices.ContainsFunc(members, func(m StatusMember) bool { return m.Previous != nil })
	if !keepsPrevious || v.Committed() {
		return false
	}
	if v.Run.Fleet.Halted != "" || v.Outdated() != "" {
		return false
	}
	hasOldProcess := slices.ContainsFunc(members, func(m StatusMember) bool { return len(m.Old) > 0 })
	return !hasOldProcess
}

// lastRestart returns what the restart method has measured of the restart that began this process. It returns nil if
// there is no measurement, or if this process has not reported the result of a turn in the run of v.
func (o *Orchestrator) lastRestart(v *decide.View) *RestartReport {
	hadTurn := v.TurnResult(o.self) != nil && v.Reports[o.self].Boot == v.Boot
	if !hadTurn || o.c.Restart.Last == nil {
		return nil
	}

	last := o.c.Restart.Last()
	if last == (restart.Report{}) {
		return nil
	}
	return &RestartReport{Waited: last.Waited, Away: last.Paused, Cut: last.Cut, Retired: last.Retired}
}

// localWait returns, for the status and notifications, an obstacle that this member cannot write to the shared record:
// its control loop hangs, or it lacks disk space or file descriptors (shortage) during the run r. It returns nil if
// there is none.
func localWait(life *lifecycle.State, shortage *tracking.Waiting, r *tracking.Run) *tracking.Waiting {
	if stall, since := life.Stalled(); stall != nil {
		return &tracking.Waiting{
			Reason:  stall.Reason,
			Member:  stall.Member,
			Because: []string{stall.Member},
			Since:   since,
			Message: stall.Message,
			Do:      stall.Remedy,
		}
	}

	if shortage == nil || !decide.UnderWay(r) {
		return nil
	}
	own := *shortage
	return &own
}

// maxOutputs is the number of failed members whose output a Status includes.
const maxOutputs = 3

// addOutputs sets Output, the last lines from a failed binary, for up to maxOutputs failed members, beginning with the
// one that failed the run. members must be in the order of v.Members.
func (o *Orchestrator) addOutputs(ctx context.Context, v *decide.View, members []StatusMember,
	peerReports map[string]PeerReport) {
	var failed []cluster.Member
	for i, m := range members {
		if m.ID == v.Run.FailedMember {
			failed = slices.Insert(failed, 0, v.Members[i])
		} else if m.State == string(tracking.TurnFailed) {
			failed = append(failed, v.Members[i])
		}
	}
	if len(failed) == 0 || v.Run.Status == tracking.None {
		return
	}
	failed = failed[:min(len(failed), maxOutputs)]

	// The output of this member is in memory, and the others have to be asked for theirs.
	outputs := o.peers.Outputs(ctx, *v, failed, peerReports)
	selfFailed := slices.ContainsFunc(failed, func(m cluster.Member) bool { return string(m.ID) == o.self })
	ownRun, ownLines := o.output.Get()
	if selfFailed && ownRun == v.Run.ID {
		outputs[o.self] = ownLines
	}

	for i := range members {
		members[i].Output = slices.Clone(outputs[members[i].ID])
	}
}

// wasCancelled reports whether r has ended because an operator cancelled it.
func wasCancelled(r *tracking.Run) bool {
	e, ended := r.Ending()
	return ended && e.Result == tracking.EndCancelled
}

// Installed reports whether this member already runs the binary of the staged release, or has completed the current
// rollback. It returns a [*Refusal] if nothing is staged.
func (o *Orchestrator) Installed(ctx context.Context) (bool, error) {
	v, err := o.observe(ctx)
	if err != nil {
		return false, record.Unavailable(err)
	}

	switch v.Run.Status {
	case tracking.None, tracking.Staging:
		return false, nothingStaged("stage an archive first")
	case tracking.Finished:
		return true, nil
	}
	if v.Run.Kind == tracking.KindRollback {
		return v.Finished(o.self), nil
	}

	rel, err := o.staging.Release(ctx, &v.Run)
	if err != nil {
		return false, err
	}
	return string(o.trust.BinaryIn(rel.Release()).Digest) == v.Local.Digest, nil
}
