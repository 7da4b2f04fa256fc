package peer

import (
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// CheckRollback asks the other healthy members whether they can roll back to the version target. It is called before
// that rollback is written to the record.
//
// The result has an entry for each member that cannot roll back. A member whose library is too old takes no part, and
// is not asked.
func (o *Others) CheckRollback(ctx context.Context, v decide.View, target string, l decide.Launch) []*api.Refusal {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	opt := api.CheckOptions{
		Here:        true,
		Skip:        l.Skip,
		Rollback:    target,
		RestoreData: l.RestoreData,
		Unattended:  decide.IsAutomatic(l.By),
	}
	check := o.checker(ctx, v.Members, opt)
	refusals := make([]*api.Refusal, len(v.Members))
	o.each(v.Members, func(i int, m cluster.Member) {
		id := string(m.ID)
		if !v.CanTakePart(id) {
			return
		}
		report, err := check(m)
		if err == nil && report.Rollback != nil { // the member has given its own verdict
			refusals[i] = refusalIn(report, id)
			return
		}

		// The member has given no verdict, and will run its checks only once the run has begun. So the record decides.
		refusals[i] = rollbackObstacleInRecord(&v, id, target, l)
	})

	return slices.DeleteFunc(refusals, func(r *api.Refusal) bool { return r == nil })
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

// refusalIn returns why the member id cannot roll back, according to its check report, or nil if it can.
func refusalIn(report api.CheckReport, id string) *api.Refusal {
	answer := report.Rollback
	if answer.Reason == "" {
		return nil
	}
	return &api.Refusal{Kind: api.NotReady, Reason: answer.Reason, Member: id,
		Message: answer.Message, Remedy: answer.Remedy, Checks: report.Checks}
}
