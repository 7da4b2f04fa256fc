package decide

import (
	"fmt"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// checkFailed handles the failed prerequisite check c of member id: it tolerates the failure if MaxFailures allows, and
// otherwise fails the run. done is the number of finished members.
func (v *View) checkFailed(id string, c runstate.Checked, done int) Step {
	if v.belowMaxFailures() {
		return v.tolerate(runstate.Failure{Member: id, Reason: c.Reason, Text: "is not ready: " + c.Text})
	}
	return v.failNotReady(id, c.Reason, c.Text, done)
}

// failNotReady fails the run because member id does not meet a prerequisite, once the active turns have ended. done is
// the number of finished members.
func (v *View) failNotReady(id, reason, why string, done int) Step {
	if len(v.Run.Turns) > 0 {
		return Step{}
	}
	text := id + " is not ready: " + why
	if done == 0 {
		text += "; no member was changed"
	}
	return v.FailRun(v.Draft(), id, reason, text)
}

// AwaitsCheck reports whether member has yet to report its prerequisite checks for this run.
func (v *View) AwaitsCheck(member string) bool {
	return v.CheckResult(member) == nil && !v.Finished(member)
}

// waitForCheck waits for m to report its prerequisite checks, and fails the run after MemberTimeout.
func (v *View) waitForCheck(m cluster.Member) Step {
	if len(v.Run.Turns) > 0 {
		return Step{} // neither fail the run nor record a wait while turns are active
	}

	id := string(m.ID)
	timeout := v.Plan.Rules.MemberTimeout
	left := timeout - v.Local.WaitedFor[id]
	if left <= 0 {
		text := fmt.Sprintf("%s has not reported within %v whether it is ready", id, timeout)
		if v.OnTrial(id) {
			text = fmt.Sprintf("%s has not finished the trial of an earlier run within %v", id, timeout)
		}
		return v.FailRun(v.Draft(), id, reasons.PrerequisiteFailed, text)
	}

	// A healthy member is expected to report by itself, so the operator is told only about an unhealthy one.
	if v.Healthy(id) {
		return Step{Wait: left}
	}

	wait := v.uncheckedMemberWait(id)
	wait.Because = []string{id}
	wait.Until = v.Now.Add(left)
	wait.Owner = "the run's timeout for " + id
	return v.recordWait(wait)
}

// uncheckedMemberWait explains to the operator that the run waits for the checks of the unhealthy member id.
func (v *View) uncheckedMemberWait(id string) *tracking.Waiting {
	if v.OnTrial(id) { // the binary on trial may be the cause
		wait := trialWait(id, v.Reports[id].Version)
		wait.Message += "; it is not healthy, or does not answer"
		wait.Do = "wait for the end of its trial, or bring it back" + orRetryWithout(id)
		return wait
	}
	return &tracking.Waiting{
		Gate:    GateAdmission,
		Reason:  reasons.MemberUnhealthy,
		Member:  id,
		Message: id + " does not answer, and has not been checked",
		Do:      "bring it back; the upgrade then continues automatically" + orRetryWithout(id),
	}
}
