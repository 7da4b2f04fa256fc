package upgrade

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Commit gives up the way back after a run that has finished, and returns once that is on
// record. Then every member removes the previous program that it keeps, as soon as it has
// no turn, and calls Config.Committed. A member that is down does so when it is back.
//
// It also works if the record of that run was removed, as long as the members answer and
// all run one version. Repeating it succeeds. The error is a *Refusal if members may
// still run different binaries or a lost rollback has to be repeated (NotFinished), if an old process
// still runs after a hand-over (OldProcess), or if nothing is kept (NothingToCommit).
//
// A bake time is ended on every member first. If one does not confirm that, the commit is
// refused (Baking).
func (o *Orchestrator) Commit(ctx context.Context, opt CommitOptions) error {
	if err := o.life.AwaitRunning(); err != nil {
		return err
	}
	return o.update(ctx, func(v decide.View) (*tracking.Run, error) {
		answers := o.askVersions(ctx, v)
		if v.Committed() {
			return nil, nil
		}
		if ids := v.Duplicates(); len(ids) > 0 {
			return nil, &Refusal{Kind: api.Conflict, Reason: reasons.NotFinished, Member: ids[0],
				Message: describeDuplicates(ids) + ", so one of them may still run another version",
				Remedy:  situation.SeparateDuplicates + "; then commit"}
		}
		kept, err := v.Committable(o.binaries.PreviousVersion())
		if err != nil {
			return nil, err
		}
		if err := o.old.RefuseCommit(v, answers); err != nil {
			return nil, err
		}
		switch ended, err := o.bake.EndAll(ctx, v, answers); {
		case err != nil:
			return nil, record.Unavailable(err)
		case ended: // a member may have gone back just before
			return nil, record.ErrRetry
		}
		r := v.Draft()
		r.Committed, r.CommittedBy, r.Ran = v.Now, opt.By, []string{v.Local.Version}
		v.NoteCommit(&r, v.Local.Version)
		r.Add(v.Now, "", "run.committed", fmt.Sprintf("committed%s: %s stays, %s is removed from all members; rollback is no longer possible",
			decide.By(opt.By), v.Local.Version, kept))
		return &r, nil
	})
}
