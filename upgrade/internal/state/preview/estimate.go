package preview

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Estimate returns what status suggests that the server decides about the request opt, if it accepts that.
func Estimate(status *api.Status, opt *api.RollbackOptions) *Decision {
	decision := &Decision{Excluded: opt.Forget, Rollout: opt.Rollout, RestoreData: opt.RestoreData}
	decision.estimateTarget(status, opt.To)

	switch {
	case opt.Now && situation.RollbackCancels(status):
		decision.Action = api.RollbackQueued
		decision.Rollout = rollout.Resolve(opt.Rollout, situation.Rollout(status))
	case repeatsRollback(status, opt.To), opt.Now && isUndone(status, opt.To):
		decision.Action = api.RollbackRepeats
	default:
		decision.Action = api.RollbackStarts
	}
	return decision
}

// Refusal returns the refusal that status shows for the estimate d, or nil. A server without a preview refuses only
// once the operator has confirmed.
func (d *Decision) Refusal(status *api.Status) *api.Refusal {
	usual := situation.RollbackOf(status)
	unable := slices.DeleteFunc(slices.Clone(d.Cannot), func(id string) bool { return slices.Contains(d.Excluded, id) })
	refuse := func(kind api.Kind, reason, message string) *api.Refusal {
		return &api.Refusal{Kind: kind, Reason: reason, Message: message, Remedy: "run status for the next steps"}
	}

	switch {
	case d.Action != api.RollbackStarts:
		return nil
	case situation.Working(status) && !(situation.IsRollback(status.Run) && situation.Held(status)):
		return refuse(api.Conflict, reasons.RunInProgress, "a run is in progress, and has to be cancelled first")
	case status.Run != nil && status.Run.CommittedAt != nil:
		return refuse(api.Conflict, reasons.Committed, "the version was committed")
	case d.To == "" && usual.Forward:
		return refuse(api.Conflict, reasons.OtherTarget, usual.To+" may be a release that was rolled back")
	case d.To == "" && len(usual.Cannot) > 0:
		return refuse(api.NotReady, reasons.DataNotReadable, "the previous version cannot read the migrated data")
	case d.To == "":
		return refuse(api.NotReady, reasons.NoPrevious, "no member keeps a version that ran on all members")
	case usual.To != "" && d.To != usual.To && !slices.Contains(usual.ByName, d.To):
		return refuse(api.Conflict, reasons.OtherTarget, "a rollback goes to "+usual.To+", not to "+d.To)
	case status.Fleet == nil && len(unable) > 0:
		refusal := refuse(api.NotReady, reasons.NoPrevious, unable[0]+" cannot roll back to "+d.To)
		refusal.Member = unable[0]
		return refusal
	}
	return nil
}

// estimateTarget sets the target and the members. named is the version that the operator has named, or "".
func (d *Decision) estimateTarget(status *api.Status, named string) {
	target := situation.RollbackOf(status)
	if named != "" {
		target = situation.WithTarget(status, named).Rollback
	} else if target.Forward {
		return // only the operator may name a newer version, and a request names the target of its preview
	}

	d.To = target.To
	if d.To != "" {
		d.Members = target.Members
		d.Cannot = target.Cannot
	}
}

// repeatsRollback reports whether a request for the version named, which may be "", only repeats the last run.
func repeatsRollback(status *api.Status, named string) bool {
	run := status.Run
	if !situation.IsRollback(run) {
		return false
	}

	namesOther := named != "" && named != run.To
	if situation.Working(status) {
		return !namesOther || !situation.Held(status) // a rollback that an alarm holds can be reversed
	}
	if namesOther || !situation.Finished(status) || run.CommittedAt != nil {
		return false
	}

	allRolledBack := len(situation.RollbackOf(status).Members) == 0 && status.Versions[run.To] > 0
	return allRolledBack || situation.Further(status)
}

// isUndone reports whether the last run is an upgrade that has left no member on its version, and a member runs the
// version named, unless that is "".
func isUndone(status *api.Status, named string) bool {
	run := status.Run
	if run == nil || situation.IsRollback(run) {
		return false
	}
	if status.Fleet != nil && situation.Finished(status) {
		return false // a fleet may have lost a later upgrade
	}

	undone := run.StartedAt != nil && run.From != run.To && !situation.Undoes(status)
	runsNamed := slices.ContainsFunc(status.Members, func(m api.StatusMember) bool { return m.Version == named })
	return undone && (named == "" || runsNamed)
}
