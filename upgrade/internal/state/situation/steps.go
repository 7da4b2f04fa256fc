package situation

import (
	"cmp"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// A Step is something to do next. Steps without a command are manual, and have to be done before the commands that
// follow them. The commands are alternatives, and the server accepts each of them. The exception is a rollback: only
// its request verifies the previous binary and the data, and AfterRefusal has the step if that fails.
type Step struct {
	Text    string   `json:"text"`
	Command []string `json:"command,omitempty"` // verb and flags; the verb File stands for an archive
	Member  string   `json:"member,omitempty"`  // on whose machine to run it; "" for anywhere
}

const (
	// File is the verb that installs an archive.
	File = "FILE"

	failedBefore = "failed-before" // the check that refuses a binary which was rolled back
	serverReady  = "server-ready"
	nextUpgrade  = "next-upgrade"
	restoreCopy  = "roll back with the copy of the data; later writes are set aside"
	cancelFirst  = "stop the run, so that a fixed release can be installed"
	maxLocal     = 3 // maximum number of machines for which a local command is suggested
)

func step(text string, command ...string) Step { return Step{Text: text, Command: command} }

// A plan collects the next steps to suggest to the operator for one status.
type plan struct {
	*moment
	all []Step
}

// add appends a step if when is true and text is not empty. It notes in the text if the command allows an outage.
//
//go:noinline
func (p *plan) add(when bool, text string, command ...string) {
	if slices.Contains(command, "--allow-outage") && command[0] != "check" {
		text += " (with an outage)"
	}
	repeated := len(command) > 0 && slices.ContainsFunc(p.all, func(s Step) bool { return slices.Equal(s.Command, command) })
	if when && text != "" && !repeated {
		p.all = append(p.all, step(text, command...))
	}
}

// addLocal suggests the put-back command, which rolls back a single machine, for each of the first few members.
func (p *plan) addLocal(members []string, text string, flags ...string) {
	for _, id := range members[:min(len(members), maxLocal)] {
		p.all = append(p.all, Step{text, append([]string{"put-back"}, flags...), id})
	}
}

// steps returns the next steps to suggest to the operator.
func (m *moment) steps() []Step {
	s := m.Status
	p := &plan{moment: m}
	if w := s.Waiting; w != nil && ReasonOf(w.Reason).Wait == Manual {
		p.add(true, ReasonOf(w.Reason).FixOn(w.Member))
	}
	if RestartFailed(&s) && !DownAfterRestart(&s) {
		p.add(true, s.RollingRestart.Do)
		// A retry of a failed run needs the archive.
		p.add(!is(&s, tracking.Failed), "dismiss the failure of the "+RestartKind(s.RollingRestart), "unstage")
	}
	switch version := Migration(&s); {
	case Halted(&s):
		p.add(true, "let the fleet continue", "resume")
	case EngineStalled(&s), waitsFor(&s, reasons.UnknownState):
	case Restarts(&s) && Holder(s.RollingRestart) != "":
		p.whileReserved()
	case Restarts(&s):
		down := p.with(Unresponsive, OutOfService)
		p.add(len(down) > 0, "check the log of "+names(down)+"; if it has exited, fix the cause and start it")
		p.add(true, "watch the progress", "status", "--watch")
		if w := s.RollingRestart.Waiting; w != nil && w.Reason == reasons.MemberBusy {
			p.add(true, "stop waiting; may cut work", "resume")
		}
		p.add(s.RollingRestart.Wish != tracking.Cancel, "stop the "+RestartKind(s.RollingRestart), "cancel")
	case DownAfterRestart(&s):
		p.add(true, cmp.Or(s.RollingRestart.Do, "check the log of "+s.RollingRestart.Turn.Member))
	case migrationFailed(&s) && !Staged(&s) && !(Working(&s) && s.Run.To != version):
		p.add(true, "install a fixed release", p.install()...)
		p.add(true, "if "+version+" did not change the schema", "cancel", "--schema-unchanged", version)
	case Working(&s), Cancelling(&s), PendingRollback(&s) != nil, is(&s, tracking.Staging):
		p.whileWorking()
	case !p.recoverMembers():
	case len(ids(&s, awaitsRestart)) > 0: // after a failure, its own advice stands
		p.add(!RestartFailed(&s) || !s.RollingRestart.Installed, "start the installed file", "restart", "--installed")
	case lostRollback(&s) != "" && !Staged(&s):
		p.rollback()
		p.add(true, "install a fixed release", p.install()...)
	case Staged(&s):
		usable := m.unusableArchive() == ""
		p.add(usable, "run the checks", startCommand(&s, "check")...)
		p.add(usable, "start the upgrade, if they pass", startCommand(&s, "start")...)
		p.add(!usable, "install another release", p.install()...)
		p.add(true, "remove the archive", "unstage")
	case is(&s, tracking.Failed) && s.Run != nil && Result(&s) != StateCancelled:
		p.leaveBadVersion()
		p.afterFailure()
	case AwaitsVerdict(&s):
		p.add(true, "check again in a few seconds", "status")
	default:
		p.leaveBadVersion()
		p.atRest()
		p.offerLastGood()
	}
	p.addLocal(ids(&s, CanRestoreCopy), "restore the copy of the data", "--restore-data")
	p.repair(p.with(Damaged))
	return p.all
}

// repair adds the operator's steps to rebuild the first of the members whose replicated data is damaged. They are
// repaired one at a time, since each is down meanwhile. The steps go first, unless a rollback or the rest of an
// upgrade may still heal the member.
func (p *plan) repair(damaged []string) {
	if len(damaged) == 0 {
		return
	}
	id := damaged[0]
	steps := []Step{
		{Text: "stop " + id + ", move its replicated data away, and let it rejoin the cluster"},
		{"declare it repaired", []string{"repaired"}, id},
	}
	lacksRelease := cannotFollow(&p.Status) && p.Status.Status != string(tracking.Finished)
	if Working(&p.Status) || analysis(&p.Status).Alarm != "" || lacksRelease {
		steps[0].Text = "if the damage stays, " + steps[0].Text
		p.all = append(p.all, steps...)
	} else {
		p.all = append(steps, p.all...)
	}
}

// migrationFailed reports whether no fleet member serves because a release has begun an irreversible schema migration,
// and its upgrade has not succeeded. If that release is already the fleet's target version, its schema has been in use,
// and the members only have to install it.
func migrationFailed(s *api.Status) bool {
	return Migration(s) != "" && (Working(s) || s.Fleet.Target != Migration(s))
}

// whileWorking adds the steps for a run that is in progress, being staged or being cancelled.
func (p *plan) whileWorking() {
	s, late, down := p.Status, p.with(Overdue, Unready), p.awaitedDown()
	stuck := ids(&s, func(m api.StatusMember) bool { return slices.Contains(late, m.ID) && Reversible(&s, m) })
	withdrawn := s.Run != nil && !IsRollback(s.Run) && Withdrawal(&s, s.Run.To) != ""
	p.add(s.Paused != nil && s.Fleet == nil && len(p.all) == 0 && len(p.with(Unresponsive)) > 0, bringBack)
	p.add(len(stuck) < len(late), "check the log of "+names(late))
	p.addLocal(stuck, "roll back immediately")
	if Held(&s) && len(late) == 0 && !Cancelling(&s) {
		p.whileHeld(withdrawn)
		return
	}
	p.add(s.Paused != nil && !withdrawn, "continue", "resume")
	p.add(s.Paused == nil, "watch the progress", "status", "--watch")
	p.add(waitsFor(&s, reasons.MemberBusy) && s.Paused == nil && !Cancelling(&s), "stop waiting; may cut work", "resume")
	p.add(len(stuck) < len(late) && len(p.with(Overdue)) == 0 && !Cancelling(&s), cancelFirst, "cancel")
	if !Working(&s) || Cancelling(&s) || len(late) > 0 { // the steps below would wait for a late member
		return
	}
	retry := append([]string{"retry"}, exclusions(&s, down)...)
	p.add(len(down) > 0 && s.Fleet == nil, "continue without "+names(down)+", if permanently lost", retry...)
	excludes := slices.Contains(retry, "--forget") // only such a retry can replace a run in progress
	p.add(len(down) == 0 && waitsFor(&s, reasons.QuorumAtRisk) && excludes, "continue", retry...)
	p.add(RollbackCancels(&s) && p.rollbackAdvisable(), "cancel and roll back to "+Target(&s), RollbackCommand(&s)...)
	blocked := s.Waiting != nil && ReasonOf(s.Waiting.Reason).Wait == Manual || waitsFor(&s, reasons.MemberBusy)
	// A member that is out of resources may be unable to record a cancellation.
	p.add((blocked || withdrawn) && !waitsFor(&s, reasons.OutOfResources), "stop the "+Kind(s.Run), "cancel")
}

// recoverMembers adds the manual steps that members need before a run can start. It returns false if a member is still
// on trial, so that no other step should be suggested.
func (p *plan) recoverMembers() bool {
	s := p.Status
	count := CountServing(&s)
	if s.Fleet != nil { // a fleet skips the members that are down
		p.add(count.Count <= s.Fleet.MinAvailable && len(Down(&s)) > 0 || count.Total < count.Needed,
			"bring the unavailable members back, or add members")
		p.add(len(p.with(Duplicated)) > 0, SeparateDuplicates)
		queued := len(s.Fleet.CatchingUp) > 0 // late members then mostly wait for each other
		stuck := ids(&s, func(m api.StatusMember) bool {
			return m.Healthy && m.Behind != "" && (!queued || m.NotServing != "")
		})
		text := "fix or replace the members that cannot catch up: " + names(stuck)
		if IsRollback(s.Run) && Finished(&s) { // the current image would have the version that was rolled back
			text += " (from an image of " + s.Run.To + ")"
		}
		p.add(len(stuck) > 0 && lostRollback(&s) == "", text)
		return true
	}
	trials := p.with(OnTrial)
	unsynced := p.notServing(reasons.CatchingUp)
	p.add(len(Down(&s)) > 0, "check the log of "+names(Down(&s))+", and start the server there")
	p.add(len(trials) > 0, "wait for the end of the trial on "+names(trials))
	p.add(len(trials) == 0 && len(unsynced) > 0, "check the log and the network of "+names(unsynced))
	return len(trials) == 0
}

// notServing returns the IDs of the members that are out of service for reason.
func (p *plan) notServing(reason string) []string {
	return ids(&p.Status, func(m api.StatusMember) bool { return NotServing(&p.Status, &m) == reason })
}

// afterFailure adds the steps for a failed run: the fix, and the ways to retry, replace the release or roll back.
func (p *plan) afterFailure() {
	s, run, r := p.Status, p.Run, failureReason(p.Run)
	id := value(run.FailedMember)
	reason := value(run.Reason)
	down := Down(&s)
	retries := Allows(&s, "retry") && p.unusableArchive() == ""
	retry := []string{"retry"}
	if reason == reasons.MemberTimeout && stuckOnRelease(&s, id) { // a retry would spread that release
		r = ReasonOf(reasons.NoWayBack)
	}
	if r.Then&RetrySame != 0 {
		retry = append(retry, "--skip-check", failedBefore)
		if failedNextUpgrade(&s) { // or the same binary fails again
			retry = append(retry, "--skip-check", nextUpgrade)
		}
	}
	// The advice for these reasons is generic, and adds nothing to a step that names the members.
	generic := []string{reasons.MemberUnhealthy, reasons.QuorumAtRisk, reasons.TooManyDown, reasons.NoWayBack,
		reasons.LeaderFailed, reasons.MemberTimeout}
	p.add(!slices.Contains(generic, reason) || len(p.all) == 0, r.FixOn(id))
	p.unblockFeed(reasons.RequiredFirst)
	p.add(reason == reasons.PrerequisiteFailed && r.Then&Retry != 0 && !IsRollback(run), "repeat the checks",
		append([]string{"check"}, options(&s, nil)...)...)
	p.add(retries && r.Then&Retry != 0, "continue the "+Kind(run), slices.Concat(retry, options(&s, nil))...)
	if r.Then&NewRelease != 0 && Undoes(&s) && !IsRollback(run) { // members still run the bad release
		p.rollback()
	}
	another := "install a fixed release"
	if IsRollback(run) && r.Then == NewRelease && reason != reasons.DataNotReadable {
		another += ", or the old one repacked with a higher --counter"
	}
	p.add(r.Then&NewRelease != 0 || p.unusableArchive() != "", another, p.install()...)
	p.add(r.Then&Restage != 0 && p.unusableArchive() == "", "upload the release again", p.install()...)
	p.add(retries && r.Then&RetrySame != 0, "try the same binary again", slices.Concat(retry, options(&s, nil))...)
	p.add(retries && r.Then&RetrySame != 0 && analysis(&s).Evidence.Verdict == tracking.VerdictFailed,
		"overrule the analysis, if the release is not at fault",
		slices.Concat(retry, []string{"--skip-check", api.CheckCanary}, options(&s, nil))...)
	p.add(retries && r.Then&(Retry|RetrySame) != 0 && len(down) > 0 && s.Fleet == nil,
		"continue without "+names(down)+", if permanently lost", slices.Concat(retry, options(&s, down))...)
	lost := reason == reasons.NoPrevious || reason == reasons.PreviousIsRunning || reason == reasons.PreviousChanged
	p.add(IsRollback(run) && lost && s.Rollback != nil && len(s.Rollback.Members) > 0 && id != "",
		"roll back without "+id, slices.Concat(retry, options(&s, []string{id}))...)
	p.add(failedForData(&s) && hasCopy(&s, id, run.To), restoreCopy, restoreCommand(&s)...)
	if r.Then != 0 && !slices.ContainsFunc(p.all, func(st Step) bool { return slices.Contains(st.Command, "rollback") }) {
		p.rollback()
	}
	p.add(true, "dismiss this run; changes no member", "unstage")
}

// stuckOnRelease reports whether a member is out of service on the new binary, and will not roll back automatically.
// The operator is then advised to install a fixed release rather than retry.
func stuckOnRelease(s *api.Status, id string) bool {
	return !IsRollback(s.Run) && slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		why := NotServing(s, &m)
		return m.ID == id && m.Version == s.Run.To && (why == reasons.ServerNotReady || why != "" && m.NoWayBack)
	})
}

// atRest adds the operator's next steps after a run that has finished or was cancelled, or without a run.
func (p *plan) atRest() {
	s, feed, mixed := p.Status, cmp.Or(p.Feed, &api.StatusFeed{}), len(p.versions()) > 1
	unready := p.notServing(reasons.ServerNotReady)
	alarmed := p.with(Alarmed)
	if len(alarmed) == 0 {
		alarmed = analysis(&s).Degraded
	}
	switch {
	case feed.Withdrawn != "" && feed.Latest != "":
		p.add(true, "install "+feed.Latest, startCommand(&s, "latest")...)
	case feed.Withdrawn != "":
		p.add(true, "look for a fixed release", "available")
	case len(unready)+len(alarmed) > 0 || analysis(&s).Alarm != "":
		p.add(len(unready) > 0, `run the "check" command to see why the readiness check fails on `+names(unready))
		p.add(len(unready) == 0 && len(alarmed) > 0, "check the log of "+names(alarmed))
		p.add(!Allows(&s, "rollback") || !p.rollbackAdvisable(), "replace the release, if at fault", p.install()...)
	case len(Tolerated(&s)) > 0 && !IsRollback(s.Run) && mixed:
		p.add(true, "try the failed members again", append(p.install(), "--skip-check", failedBefore)...)
	case mixed && Packaged(&s):
		p.add(true, "install the same package on all members, and then run restart --installed")
	case mixed || len(p.with(Drifted)) > 0 || len(p.notServing(reasons.Outdated)) > 0:
		p.add(true, "install the release that should run everywhere", p.install()...)
	default:
		sound := len(p.with(OutOfService, Replaced, OnTrial, Damaged)) == 0 && len(p.all) == 0 && !observed(&s)
		unchanged := Finished(&s) && IsRollback(s.Run) && s.Progress.Total > 0 && s.Progress.Skipped == s.Progress.Total
		absent := s.Fleet == nil && len(p.notServing(reasons.MemberUnhealthy)) > 0 // even if it is excluded
		p.unblockFeed(reasons.RequiredFirst, reasons.BelowFloor, reasons.NoPlatform)
		p.add(sound && !absent && !unchanged && Allows(&s, "commit"), "make "+names(p.versions())+" final (no rollback)", "commit")
	}
	p.rollback()
	p.endAlarm()
}

// observed reports whether a member still observes its new binary, so that a commit would be premature.
func observed(s *api.Status) bool {
	return slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		return m.Observation != nil || m.Bake != nil && !m.Bake.Until.IsZero()
	})
}

// unblockFeed suggests the manual fix if automatic updates are blocked for one of the reasons in among.
func (p *plan) unblockFeed(among ...string) {
	if w := cmp.Or(p.Feed, &api.StatusFeed{}).Waiting; w != nil {
		p.add(slices.Contains(among, w.Reason), "for updates from the feed, "+ReasonOf(w.Reason).Fix)
	}
}

// rollback adds the step to roll back, if the server allows it and it is advisable.
func (p *plan) rollback() {
	s := p.Status
	text := "roll back to " + cmp.Or(Target(&s), "the previous version")
	if lostRollback(&s) != "" {
		text = "repeat the rollback to " + Target(&s)
	} else if Finished(&s) && !IsRollback(s.Run) && analysis(&s).Alarm == "" {
		text = "if needed, " + text
	}
	// A fleet skips these members without a --forget flag, so name them in the text.
	if way := s.Rollback; way != nil && s.Fleet != nil && len(way.Cannot) > 0 {
		text += "; " + names(way.Cannot) + " may not keep it"
	} else if leftUnready(&s) {
		text += ", which may not be ready"
	}
	p.add((Allows(&s, "rollback") || resumesRollback(&s)) && (s.Rollback == nil || p.rollbackAdvisable()) &&
		!nothingToUndo(&s), text, RollbackCommand(&s)...)
}

// rollbackAdvisable reports whether the status may suggest a rollback to the default target.
func (p *plan) rollbackAdvisable() bool { return p.advisable(Target(&p.Status)) }

// advisable reports whether the status may suggest a rollback to the version to.
func (p *plan) advisable(to string) bool {
	s := &p.Status
	raisedAlarm := IsRollback(s.Run) && AlarmOn(Alarms(s), to)
	replacedUnderAlarm := Finished(s) && s.Rollback != nil && s.Rollback.Unhealthy == to
	return reversal.Decide(reversal.Facts{
		reversal.NoTarget:   to == "",
		reversal.Migrated:   tooOld(s, to),
		reversal.Withdrawn:  Withdrawal(s, to) != "",
		reversal.Diverged:   cannotFollow(s),
		reversal.Superseded: superseded(s),
		reversal.Alarmed:    raisedAlarm || replacedUnderAlarm,
	}, reversal.AsAdvice).Allows()
}

// install returns the command that installs an archive, with the flags that the cluster's state requires.
func (p *plan) install() []string { return startCommand(&p.Status, File) }
