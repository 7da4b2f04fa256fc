package decide

import (
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// executeAfterRun runs the lines of a script about findings, and about what follows a run:
//
//	install VERSION     replace a run that has ended with an upgrade
//	undo [automatic]    replace it with a rollback to the default target, for an operator or a bake time
//	find ID KEY [GOOD]  let a member report that finding, perhaps in comparison with the last good version
//	lead ID KEY         the same, as the leader
//	pass ID             let a member report that its binary has passed, and is still observed
//	settle ID           end the observation of a member
//	return ID           let a member that a rollback has restored return to the newer binary
//	damage ID           mark a replica as damaged
//	reboot ID           restart a member with the same binary
//	targets VERSION...  expect the default rollback target, and then the last good version if one is offered
//	compares BOOL       expect whether the rollback compares replicas
//	roles ID ROLE...    expect these roles of a member: old-voter, unproven, unfit, bad-leader
func (c *scriptCluster) executeAfterRun(command, arg string) {
	id, rest, _ := strings.Cut(arg, " ")

	switch command {
	case "install":
		c.install(arg)
	case "undo":
		c.undo(arg == "automatic")

	// Events of a member.
	case "find", "lead":
		key, good, _ := strings.Cut(rest, " ")
		analysis := c.judge(id, tracking.VerdictDegraded)
		analysis.Findings = []string{key}
		analysis.Text = key
		analysis.LastGood = good
		analysis.Leader = command == "lead"
	case "pass":
		c.judge(id, tracking.VerdictPassed)
	case "settle":
		c.process(id).Observed = false
	case "return":
		p := c.start(id, c.process(id).Previous)
		p.Returned = true
		p.RollbackReason = "crashed 3 times"
	case "damage":
		p := c.process(id)
		p.Standing = runstate.Standing{Boot: p.boot, Damaged: "rejected an entry"}
	case "reboot":
		c.start(id, c.process(id).Version)

	// Assertions.
	case "targets":
		leader := c.view(c.shared.Leader())
		plan := leader.RollbackPlan()
		c.expect(strings.TrimSpace(plan.To+" "+plan.LastGood), arg)
	case "compares":
		c.expect(fmt.Sprint(c.shared.ComparesReplicas()), arg)
	case "roles":
		c.expect(c.roles(id), rest)

	default:
		c.fatalf("unknown command %q", command)
	}
}

// judge replaces the canary result of a member, and returns it.
func (c *scriptCluster) judge(id, verdict string) *tracking.Analysis {
	p := c.process(id)
	run := &c.shared.Run
	p.Observed = true
	p.Analysis = &tracking.Analysis{
		Run:     run.Chain(),
		Member:  id,
		Version: p.Version,
		At:      c.shared.Now,
		Verdict: verdict,
	}
	return p.Analysis
}

// nextRun returns a run that takes all members from the leader's version to another.
func (c *scriptCluster) nextRun(kind, to string) runstate.Run {
	v := c.view(c.shared.Leader())
	return runstate.Run{
		ID: c.newID(), Kind: kind, Status: tracking.Working, Started: v.Now, Rules: scriptRules, Ran: v.Run.Ran,
		From: v.Local.Version, Archive: runstate.Archive{Version: to, Sums: to},
	}
}

func (c *scriptCluster) install(version string) {
	next := c.nextRun(tracking.KindUpgrade, version)
	c.shared.CarryAlarm(&next)
	KeepLastGood(&next, c.shared.Alarms(nil))
	c.shared.Run = next
}

func (c *scriptCluster) undo(automatic bool) {
	v := c.view(c.shared.Leader())
	next := c.nextRun(tracking.KindRollback, v.RollbackPlan().To)
	next.RollbackOf = v.Run.Chain()
	if automatic {
		next.By = ByBakeTime + "it has failed)"
	}

	v.NoteTrouble(&next, v.Alarms(nil))
	v.CarryAlarm(&next)
	c.shared.Run = next
}

// roles returns the roles that follow from the record for a member's current process.
func (c *scriptCluster) roles(id string) string {
	v := c.view(id)
	leader := c.view(c.shared.Leader())

	var roles []string
	if v.LeftOnOldVersion() {
		roles = append(roles, "old-voter")
	}
	if v.Local.Version != scriptOld && !Proven(&v.Run, "upgrade", v.Local.Version) {
		roles = append(roles, "unproven")
	}
	if leader.UnfitToLead(id) {
		roles = append(roles, "unfit")
	}
	if FailedAsLeader(&v.Run, v.Local.Version) {
		roles = append(roles, "bad-leader")
	}

	if len(roles) == 0 {
		return "none"
	}
	return strings.Join(roles, " ")
}
