package requests

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Commit makes a finished run final.
func (h *Handler) Commit(ctx context.Context, opt api.CommitOptions) error {
	if err := h.Life.AwaitRunning(); err != nil {
		return err
	}
	return h.update(ctx, func(v decide.View) (*runstate.Run, error) {
		return h.committedRun(ctx, &v, opt.By)
	})
}

// committedRun returns the run of v, marked as committed by the operator by, or nil if the run is already committed. If
// a member still observes the new binary, committedRun ends that observation and returns record.ErrRetry instead.
func (h *Handler) committedRun(ctx context.Context, v *decide.View, by string) (*runstate.Run, error) {
	// askVersions also updates v with the running versions, which decide whether an earlier commit still counts.
	reports := h.askVersions(ctx, v)
	if v.Committed() {
		return nil, nil
	}

	// Every server must be known to run the same binary.
	if ids := v.Duplicates(); len(ids) > 0 {
		return nil, &api.Refusal{Kind: api.Conflict, Reason: reasons.NotFinished, Member: ids[0],
			Message: describeDuplicates(ids) + ", so one of them may still run another version",
			Remedy:  situation.SeparateDuplicates + "; then commit"}
	}
	previous, err := v.Committable(h.Binaries.PreviousVersion())
	if err != nil {
		return nil, err
	}
	if err := h.Old.RefuseCommit(v, reports); err != nil {
		return nil, err
	}

	endedObservation, err := h.Bake.EndAll(ctx, v, reports)
	if err != nil {
		return nil, record.Unavailable(err)
	}
	if endedObservation {
		// A member may have rolled back just before its observation ended, so repeat the checks.
		return nil, record.ErrRetry
	}

	return draftCommit(v, by, previous), nil
}

// draftCommit returns the run of v, marked as committed by operator. previous is the version that the commit removes.
func draftCommit(v *decide.View, operator, previous string) *runstate.Run {
	run := v.Draft()
	run.Committed = v.Now
	run.CommittedBy = operator
	run.Ran = []string{v.Local.Version}
	v.NoteCommit(&run, v.Local.Version)
	text := fmt.Sprintf("committed%s: %s stays, %s is removed from all members; rollback is no longer possible",
		decide.By(operator), v.Local.Version, previous)
	run.Add(v.Now, "", "run.committed", text)
	return &run
}
