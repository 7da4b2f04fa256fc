package peer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// CheckRollback asks the other healthy members whether they can roll back to the version target. It is called before
// that rollback is written to the record.
//
// refusals has an entry for each member that cannot roll back. stuck is set if the rollback would be left without a
// leader to finish it.
func (o *Others) CheckRollback(ctx context.Context, v decide.View, target string,
	l decide.Launch) (refusals []*api.Refusal, stuck error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	opt := api.CheckOptions{Here: true, Skip: l.Skip, Rollback: target, RestoreData: l.RestoreData}
	onlyVoter := v.OnlyVoter(l.Forget) // "" unless the exclusions leave exactly one of several voters
	check := o.checker(ctx, v.Members, opt)
	refusals = make([]*api.Refusal, len(v.Members))
	o.each(v.Members, func(i int, m cluster.Member) {
		if !m.Healthy {
			return
		}
		id := string(m.ID)
		report, err := check(m)
		if err == nil && report.Rollback != nil { // the member has given its own verdict
			refusals[i] = refusalIn(report, id)
			return
		}

		// The member has given no verdict, and will run its checks only once the run has begun. So the record decides.
		refusals[i] = rollbackObstacleInRecord(&v, id, target, l)

		// The only voter that rolls back must transfer leadership to an excluded member.
		// A library that is too old for the rollback check is also too old for that transfer.
		changesVersion := v.Reports[id].Version != target
		if id == onlyVoter && changesVersion && lacksRollbackCheck(report, err) {
			stuck = cannotTransferLeadership(id, target) // at most one member gets here, so there is no race
		}
	})

	return slices.DeleteFunc(refusals, func(r *api.Refusal) bool { return r == nil }), stuck
}

// rollbackObstacleInRecord returns a refusal if the record shows that the member id, which has not checked itself,
// cannot roll back to the version to with the options l.
func rollbackObstacleInRecord(v *decide.View, id, to string, l decide.Launch) *api.Refusal {
	// A check that the member has failed in an earlier rollback counts only if it is to be excluded.
	countFailedCheck := slices.Contains(l.Forget, id)
	if refusal := v.KnownObstacle(id, to, countFailedCheck); refusal != nil {
		return refusal
	}

	if l.RestoreData && v.Reports[id].Version != to {
		// The member would roll back without restoring its data. Without a data status, Restorable always refuses.
		return datafiles.Restorable(id, nil, to)
	}
	return nil
}

// CheckRollbackNow returns a refusal if the members cannot carry out the rollback b, which is to follow an upgrade that
// is still in progress. The members' files are still changing, so it relies on their reports in the record. excluded
// lists the members that the operator leaves out of the rollback.
func (o *Others) CheckRollbackNow(ctx context.Context, v *decide.View, b tracking.Back, excluded []string) error {
	var cannot []*api.Refusal
	for _, id := range v.PossibleRollback().Cannot {
		const countFailedCheck = false
		if refusal := v.KnownObstacle(id, b.To, countFailedCheck); refusal != nil {
			cannot = append(cannot, refusal)
		}
	}
	if err := v.CheckRollbackExclusions(cannot, excluded); err != nil {
		return err
	}

	voter, found := v.MemberOf(v.OnlyVoter(b.Forgotten))
	if !found || len(cannot) == 0 { // no single voter is left, or all members can roll back
		return nil
	}
	return o.requireLeadershipTransfer(ctx, v, voter, b)
}

// requireLeadershipTransfer returns a refusal if voter, the only voter in the rollback b, could not transfer leadership
// to an excluded member before its restart. Its library version can do that if it supports the rollback check.
func (o *Others) requireLeadershipTransfer(ctx context.Context, v *decide.View, voter cluster.Member,
	b tracking.Back) error {
	id := string(voter.ID)
	running := v.Reports[id].Version
	if running == b.To {
		return nil // it need not restart
	}
	if id == o.self || v.Supports(id, features.RollbackCheck) {
		return nil
	}

	// Ask the voter itself. A check for its running version touches no file, and shows whether it supports the request.
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	report, err := o.checkOne(ctx, voter, api.CheckOptions{Here: true, Rollback: running})
	if lacksRollbackCheck(report, err) {
		return cannotTransferLeadership(id, b.To)
	}
	return nil
}

// lacksRollbackCheck reports whether the response to a rollback check shows that the member's library version is too
// old to support that request.
func lacksRollbackCheck(report api.CheckReport, err error) bool {
	if err != nil {
		return errors.Is(err, errOlderLibrary)
	}
	return report.Rollback == nil
}

// cannotTransferLeadership returns the refusal for a rollback in which id is the only voter, and has a library version
// that cannot transfer leadership to an excluded member.
func cannotTransferLeadership(id, to string) error {
	return &api.Refusal{Kind: api.Unsupported, Reason: reasons.EarlierVersion, Member: id,
		Message: id + " is the only voter that would roll back, " +
			"and runs an earlier version, which cannot transfer leadership to an excluded member",
		Remedy: fmt.Sprintf("install %s manually on another voter and start it, then try again", to)}
}

// refusalIn returns why the member id cannot roll back, according to its check report, or nil if it can.
func refusalIn(report api.CheckReport, id string) *api.Refusal {
	answer := report.Rollback
	if answer.Reason == "" {
		return nil
	}
	return &api.Refusal{Kind: api.NotReady, Reason: answer.Reason, Member: id,
		Message: answer.Message, Remedy: answer.Remedy, Checks: report.Checks}
}
