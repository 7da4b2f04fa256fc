package decide

import "github.com/leaderlast/leaderlast/internal/runstate"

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
