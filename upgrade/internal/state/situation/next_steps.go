package situation

import (
	"cmp"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

const (
	// File is the verb that installs an archive.
	File = "FILE"

	failedBefore = api.CheckFailedBefore // the check that refuses a binary which was rolled back
	serverReady  = api.CheckServerReady
	nextUpgrade  = api.CheckNextUpgrade
	dataHook     = api.CheckDataHook
	cancelFirst  = "stop the run, so that a fixed release can be installed"
	maxLocal     = 3 // maximum number of machines for which a local command is suggested
)

func step(text string, command ...string) Step { return Step{Text: text, Command: command} }

// A plan collects the next steps to suggest to the operator for one status.
type plan struct {
	*moment
	steps   []Step
	routine bool // no problem concerns the release, so a commit or a rollback is optional
}

// add appends a step, unless its text is empty or the plan already has its command. It notes in the text if the command
// allows an outage.
func (p *plan) add(text string, command ...string) {
	if slices.Contains(command, "--allow-outage") && command[0] != "check" {
		text += " (with an outage)"
	}
	if text == "" {
		return
	}

	sameCommand := func(s Step) bool { return slices.Equal(s.Command, command) }
	if len(command) > 0 && slices.ContainsFunc(p.steps, sameCommand) {
		return
	}
	p.steps = append(p.steps, step(text, command...))
}

// addLocal suggests the put-back command, which rolls back a single machine, for each of the first few members.
func (p *plan) addLocal(members []string, text string, flags ...string) {
	for _, id := range members[:min(len(members), maxLocal)] {
		command := append([]string{"put-back"}, flags...)
		p.steps = append(p.steps, Step{Text: text, Command: command, Member: id})
	}
}

// nextSteps returns the next steps to suggest to the operator.
func (m *moment) nextSteps() []Step {
	status := &m.Status
	p := &plan{moment: m}

	switch down := Down(status); {
	case waitsFor(status, reasons.MemberUnhealthy) && m.Fleet == nil && len(down) > 0:
		p.add(startServers(down))
	case waitsForOperator(status):
		p.add(ReasonOf(m.Waiting.Reason).FixOn(m.Waiting.Member))
	case m.Waiting != nil && ReasonOf(m.Waiting.Reason).Wait == 0: // a newer member has written the reason
		p.add(m.Waiting.Do)
	}

	// A failed restart gets its advice here. If it has left a member down, addForState gives the advice instead.
	if RestartFailed(status) && !DownAfterRestart(status) {
		p.add(m.RollingRestart.Do)
		// Unstaging also removes the archive, which the retry of a failed run needs.
		if !runFailed(status) {
			p.add("dismiss the failure of the "+RestartKind(m.RollingRestart), "unstage")
		}
	}

	p.addForState()
	for i, next := range p.steps {
		decidesOnRelease := len(next.Command) > 0 && (next.Command[0] == "commit" || next.Command[0] == "rollback")
		p.steps[i].Optional = p.routine && decidesOnRelease
	}

	p.addLocal(ids(status, CanRestoreCopy), "restore the copy of the data", "--restore-data")
	p.repair(p.membersWith(Damaged))
	return p.steps
}

// addForState adds the steps that depend on what the cluster is doing. The first matching case wins.
func (p *plan) addForState() {
	status := &p.Status
	restart := p.RollingRestart

	switch {
	case Halted(status):
		p.add("let the fleet continue", "resume")
	case EngineStalled(status), waitsFor(status, reasons.UnknownState):
		// This member cannot carry out commands, so only the manual fix for the wait helps.
	case Restarts(status) && HeldMember(restart) != "":
		p.whileMemberFails(HeldMember(restart))
	case Restarts(status) && Holder(restart) != "":
		p.answerAlarm()
		p.whileReserved()
	case Restarts(status):
		p.answerAlarm()
		p.whileRestarting()
	case DownAfterRestart(status):
		p.add(cmp.Or(restart.Do, "check the log of "+restart.Turn.Member))
	case migrationNeedsFix(status):
		version := Migration(status)
		p.installFix()
		p.add("if "+version+" did not change the schema", "cancel", "--schema-unchanged", version)
	case Working(status), Cancelling(status), PendingRollback(status) != nil, is(status, tracking.Staging):
		p.whileWorking()
	default:
		p.betweenRuns()
	}
}

// answerAlarm adds the rollback from a release that is under an alarm, which goes before any restart or drain.
func (p *plan) answerAlarm() {
	underAlarm := func(m api.StatusMember) bool { return AlarmOn(p.Alarms, m.Version) }
	if !slices.ContainsFunc(p.Members, underAlarm) {
		return
	}

	p.leaveBadVersion()
	p.rollback()

	// Only a rollback may interrupt a restart or drain.
	p.steps = slices.DeleteFunc(p.steps, func(s Step) bool { return len(s.Command) > 0 && s.Command[0] != "rollback" })
}

// whileMemberFails adds the steps for a member that only fails its requests after a restart or reboot.
func (p *plan) whileMemberFails(member string) {
	p.add("check the log of " + member + ", and undo the patch or setting that breaks it")
	p.add("then restart it", "restart", member)
	p.add("if those failures are expected, accept it", "resume")
}

// whileRestarting adds the steps for a rolling restart in progress, or for a drain that has no reservation yet.
func (p *plan) whileRestarting() {
	restart := p.RollingRestart

	if down := p.membersWith(Unresponsive, OutOfService); len(down) > 0 {
		p.add("check the log of " + names(down) + "; if it has exited, fix the cause and start it")
	}
	p.add("watch the progress", "status", "--watch")

	if restart.Waiting != nil && restart.Waiting.Reason == reasons.MemberBusy {
		p.add("stop waiting; may cut work", "resume")
	}
	if restart.Wish != tracking.Cancel {
		p.add("stop the "+RestartKind(restart), "cancel")
	}
}

// repair adds the operator's steps to rebuild one of the members whose replicated data is damaged.
func (p *plan) repair(damaged []string) {
	if len(damaged) == 0 {
		return
	}

	// Members are repaired one at a time, since each is down meanwhile.
	id := damaged[0]
	rebuild := Step{Text: "stop " + id + ", move its replicated data away, and let it rejoin the cluster"}
	declare := Step{Text: "declare it repaired", Command: []string{"repaired"}, Member: id}

	// The repair goes last if it may turn out to be unnecessary, and otherwise first.
	if damageMayHeal(&p.Status) {
		rebuild.Text = "if the damage stays, " + rebuild.Text
		p.steps = append(p.steps, rebuild, declare)
		return
	}
	p.steps = append([]Step{rebuild, declare}, p.steps...)
}

// damageMayHeal reports whether a damaged replica may still be healed by the run in progress, by a rollback after an
// alarm, or by the rest of an upgrade whose old version mishandles the new log entries.
func damageMayHeal(s *api.Status) bool {
	restOfUpgradeMayHeal := cannotFollow(s) && !Finished(s)
	return Working(s) || analysis(s).Alarm != "" || restOfUpgradeMayHeal
}

// migrationFailed reports whether no fleet member serves because a release has begun an irreversible schema migration,
// and its upgrade has not succeeded.
func migrationFailed(s *api.Status) bool {
	version := Migration(s)
	if version == "" {
		return false
	}
	if Working(s) {
		return true
	}

	// If that release is already the fleet's target, its schema has been in use, and members only have to install it.
	return s.Fleet.Target != version
}

// migrationNeedsFix reports whether a migration has failed, and no other release is on its way yet.
func migrationNeedsFix(s *api.Status) bool {
	if !migrationFailed(s) || Staged(s) {
		return false
	}
	installingAnother := Working(s) && s.Run.To != Migration(s)
	return !installingAnother
}

// rollback adds the step to roll back, if the server allows it and it is advisable.
func (p *plan) rollback() {
	status := &p.Status
	if !Allows(status, "rollback") || !p.rollbackAdvisable() {
		return
	}
	p.addRollback(Target(status), defaultRollback(status))
}

// describeRollback returns the text of the step that rolls back to the default target.
func describeRollback(s *api.Status) string {
	target := Target(s)
	upgradeSucceeded := Finished(s) && !IsRollback(s.Run) && len(s.Alarms) == 0

	var text string
	switch {
	case lostRollback(s) != "":
		text = "repeat the rollback to " + Target(s)
	case rollbackAbandoned(s):
		text = "finish the rollback to " + target
	case upgradeSucceeded:
		text = "if needed, roll back to " + target
	default:
		text = "roll back to " + target
	}

	// A fleet skips the members that cannot roll back. Its command does not name them, so this text must.
	if unable := RollbackOf(s).Cannot; s.Fleet != nil && len(unable) > 0 {
		return text + "; " + names(unable) + " may not keep it"
	}
	if leftUnready(s) {
		return text + ", which may not be ready"
	}
	return text
}

// rollbackAdvisable reports whether the status may suggest a rollback to the default target.
func (p *plan) rollbackAdvisable() bool { return p.advisable(Target(&p.Status)) }

// advisable reports whether the status may suggest a rollback to the version target.
func (p *plan) advisable(target string) bool {
	status := &p.Status
	data := judgeData(status, target)

	// If the target has only refused the data, the alarm about that says nothing against it.
	wasRestored := IsRollback(p.Run) || returnedFrom(status, target)
	raisedAlarm := wasRestored && AlarmOn(status.Alarms, target) && !data.unreadable
	replacedUnderAlarm := Finished(status) && RollbackOf(status).Unhealthy == target

	facts := reversal.Facts{
		reversal.NoTarget:   target == "",
		reversal.Migrated:   tooOld(status, target),
		reversal.Unreadable: data.unreadable && !data.restorable(),
		reversal.Withdrawn:  Withdrawal(status, target) != "",
		reversal.Diverged:   cannotFollow(status),
		reversal.Superseded: superseded(status),
		reversal.Alarmed:    raisedAlarm || replacedUnderAlarm,
	}
	return reversal.Decide(facts, reversal.AsAdvice).Allows()
}

// cancelAndRollBack adds the step that replaces the upgrade in progress with its rollback. It reports whether it has.
func (p *plan) cancelAndRollBack() bool {
	status := &p.Status
	if !canReverseUpgrade(status) || !p.rollbackAdvisable() {
		return false
	}
	p.addRollback(Target(status), step("cancel and roll back to "+Target(status), RollbackCommand(status)...))
	return true
}

// installFix adds the step to install a fixed release.
func (p *plan) installFix() { p.add("install a fixed release", p.installCommand()...) }

// installCommand returns the command that installs an archive, with the flags that the cluster's state requires.
func (p *plan) installCommand() []string { return startCommand(&p.Status, File) }
