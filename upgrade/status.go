package upgrade

import (
	"cmp"
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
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
	v, err := o.observe(ctx)
	if err != nil {
		return Status{}, record.Unavailable(err)
	}
	members := v.Members
	inContact := slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return m.Healthy })
	unready := o.probeUnhealthy(ctx, &v, peer.IsReady)
	due := o.peers.DueCertificates(ctx, v.Members)
	peerReports := o.askVersions(ctx, &v)
	r := v.Run
	duplicated := v.Duplicates()
	s := Status{
		Schema: StatusSchema, ObservedAt: v.Now, ObservedBy: o.self, Revision: r.Rev,
		Product: o.started.Identity.Product, Status: cmp.Or(string(r.Status), "none"),
		Phase: decide.NilIfEmpty(decide.PhaseOf(&r)), FinalState: decide.NilIfEmpty(r.FinalState), Waiting: v.Waiting(), Versions: map[string]int{},
		Members:    []StatusMember{},
		Paused:     decide.Paused(&r),
		Transcript: StatusTranscript{Total: r.Lines, Lines: append([]tracking.Line{}, r.Log...)},

		ProgramPath: o.started.Program.Path,
		MaxArchive:  o.MaxArchive(),

		RollingRestart: r.Restart, Startable: o.c.Startable != nil, HandOver: o.c.Restart.ConfirmTimeout > 0,
	}
	if o.c.StopTimeout > defaultStopTimeout && o.c.Stop != nil && !o.c.Restart.Overlaps {
		s.StopTimeout = o.c.StopTimeout
	}
	s.Waiting = cmp.Or(localWait(o.life, o.shortage.Load(), &r), s.Waiting, v.Unknown())
	s.Unsigned = o.c.AllowUnsigned && !o.started.Journal.Now().Signed
	if r.ID != "" {
		s.Run = v.StatusRun()
		s.Run.Troubled = r.Troubled == r.ID
		if wasCancelled(&r) { // even if it also failed
			s.Run.Result = decide.NilIfEmpty("cancelled")
		}
	}
	if r.Leader != "" {
		s.Leader = &StatusLeader{Member: r.Leader, Takeover: r.Takeover}
	}
	if !v.Fleet { // a fleet stores readiness in the record
		unready = append(unready, o.peers.Unready(ctx, v, peerReports, o.health)...)
	}
	for i, m := range v.Members {
		sm := v.StatusMember(m)
		sm.Duplicate = slices.Contains(duplicated, sm.ID)
		runLongOver := r.Status != tracking.Working && v.Now.Sub(r.Ended) > peer.UnseenFor
		switch {
		case v.Fleet, r.Turn(sm.ID) != nil:
		case slices.Contains(unready, sm.ID):
			sm.NotServing = reasons.ServerNotReady
		case m.Healthy && !members[i].Healthy && (inContact || sm.ID == o.self) && (sm.OnTrial || runLongOver):
			sm.NotServing = reasons.CatchingUp // it responds, and the membership has had time to notice that
		}
		sm.Packaged = peerReports[sm.ID].Packaged
		sm.CommittingSince = peerReports[sm.ID].CommittingSince
		if string(m.ID) == o.self {
			sm.CommittingSince = o.turn.CommittingSince()
			sm.Previous, sm.Revoked = decide.NilIfEmpty(o.binaries.PreviousVersion()), o.trust.Revoked()
			sm.ProgramPath, sm.Packaged = s.ProgramPath, o.isPackaged()
		}
		sm.Certificate, sm.Silent = due()[sm.ID], o.peers.WhyUnreachable(m)
		if peerReports[sm.ID].Stopping {
			sm.Silent = "it is shutting down"
		}
		if !decide.UnderWay(&r) {
			sm.AtPath, sm.Damaged, sm.Restore = peerReports[sm.ID].AtPath, peerReports[sm.ID].Damaged, peerReports[sm.ID].Restore
			if sm.ID == o.self {
				sm.AtPath, sm.Damaged, sm.Restore = o.binaries.AtPath(ctx), v.Local.Standing.Damaged, o.integrity.Restore()
			}
		}
		sm.Data, sm.Bake = peerReports[sm.ID].Data, peerReports[sm.ID].Bake
		sm.Observation = cmp.Or(peerReports[sm.ID].Observation, sm.Observation)
		if sm.ID == o.self && r.Status != tracking.Working {
			sm.Data, sm.Bake, sm.Observation = o.data.Status(), o.bake.Status(), o.bake.Observation()
		}
		sm.Old = o.old.On(sm.ID, &v, peerReports)
		if slices.ContainsFunc(sm.Old, func(p api.OldProcess) bool { return p.Accepting }) {
			sm.NotServing = ""
		}
		s.Members = append(s.Members, sm)
		if sm.Version != "" {
			s.Versions[sm.Version]++
		}
		if r.Status == tracking.Working || r.Status == tracking.Finished || r.Status == tracking.Failed {
			s.Progress.Total++
			switch tracking.State(sm.State) {
			case tracking.Done:
				s.Progress.Done++
			case tracking.Skipped:
				s.Progress.Skipped++
			}
		}
	}
	o.addOutputs(ctx, &v, s.Members, peerReports)
	kept := slices.ContainsFunc(s.Members, func(m StatusMember) bool { return m.Previous != nil })
	rollback := v.PossibleRollback()
	rollback.Forward = v.LeadsForward(rollback.To)
	rollback.Unobserved = o.binaries.Unobserved()
	s.Rollback, s.Feed, s.Fleet = &rollback, o.feed.Status(ctx, &v, peerReports), v.StatusFleet()
	s.Waves = v.StatusWaves()
	if s.Waves != nil {
		s.Progress.Skipped += len(s.Waves.Failed)
	}
	s.Left, s.Analysis, s.Alarms = v.TimeLeft(s.Waves), v.StatusAnalysis(), o.alarms(&v, peerReports)
	if s.Analysis != nil {
		s.Analysis.Route = o.peers.Route(ctx, &v, s.Analysis.Evidence, peerReports, o.successor.Route)
	}
	repeats := v.DueRollback().Version != ""
	commits := kept && !repeats && !v.Committed() && r.Fleet.Halted == "" && v.Outdated() == "" && len(duplicated) == 0 &&
		!slices.ContainsFunc(s.Members, func(m StatusMember) bool { return len(m.Old) > 0 })
	moves := len(rollback.Members) > 0 || repeats
	s.Actions = decide.Actions(&r, commits, moves && !v.ResumesRollback())
	overrulable := slices.ContainsFunc(s.Alarms, func(a api.Alarm) bool { return a.Source != situation.AlarmDamage })
	if overrulable && r.Status != tracking.Working && len(s.Actions) > 0 {
		s.Actions = decide.Union([]string{"resume"}, s.Actions)
	}
	if x := r.Archive.Expires; !x.IsZero() && !v.Now.Before(x) { // an expired archive would be refused
		s.Actions = slices.DeleteFunc(s.Actions, func(verb string) bool { return verb == "start" || verb == "retry" })
	}
	if situation.Restarts(&s) {
		s.Actions = append(slices.DeleteFunc(s.Actions, func(verb string) bool { return verb != "rollback" }), "cancel")
	}
	if o.isPackaged() {
		s.Dir = o.started.Barrier().Dir
	}
	if o.c.disabledBy != nil {
		s.Disabled = o.c.disabledBy.Error()
		s.Actions = slices.DeleteFunc(s.Actions, func(verb string) bool { return verb == "stage" })
	}
	if w := v.TurnResult(o.self); o.c.Restart.Last != nil && w != nil && v.Reports[o.self].Boot == v.Boot {
		if last := o.c.Restart.Last(); last != (restart.Report{}) {
			s.Restart = &RestartReport{Waited: last.Waited, Away: last.Paused, Cut: last.Cut, Retired: last.Retired}
		}
	}
	return s, nil
}

// localWait returns, for the status and notifications, an obstacle that this member cannot write to the shared record:
// its control loop hangs, or it lacks disk space or file descriptors (shortage) during the run r. It returns nil if
// there is none.
func localWait(life *lifecycle.State, shortage *tracking.Waiting, r *tracking.Run) *tracking.Waiting {
	if no, since := life.Stalled(); no != nil {
		return &tracking.Waiting{Reason: no.Reason, Member: no.Member, Because: []string{no.Member}, Since: since,
			Message: no.Message, Do: no.Remedy}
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
func (o *Orchestrator) addOutputs(ctx context.Context, v *decide.View, members []StatusMember, peerReports map[string]PeerReport) {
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
	found := o.peers.Outputs(ctx, *v, failed, peerReports)
	own := slices.ContainsFunc(failed, func(m cluster.Member) bool { return string(m.ID) == o.self })
	if run, lines := o.output.Get(); own && run == v.Run.ID {
		found[o.self] = lines
	}
	for i := range members {
		members[i].Output = slices.Clone(found[members[i].ID])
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
