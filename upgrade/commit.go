package upgrade

import (
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
)

// Commit gives up the way back after a run that has finished, and returns once that is on
// record. Then every member removes the previous program that it keeps, as soon as it has
// no turn, and calls Config.Committed. A member that is down does so when it is back.
//
// It also works if the record of that run was removed, as long as the members answer and
// all run one version. Repeating it succeeds. The error is a *Refusal if members may
// still run different programs (NotFinished), or if nothing is kept (NothingToCommit).
func (o *Orchestrator) Commit(ctx context.Context, opt CommitOptions) error {
	if err := o.life.AwaitRunning(); err != nil {
		return err
	}
	return o.update(ctx, func(v decide.View) (*tracking.Run, error) {
		o.askVersions(ctx, v)
		if v.Committed() {
			return nil, nil
		}
		kept, err := v.Committable(o.binaries.PreviousVersion())
		if err != nil {
			return nil, err
		}
		r := v.Draft()
		r.Committed, r.CommittedBy, r.Ran = v.Now, opt.By, []string{v.Local.Version}
		r.Add(v.Now, "", "run.committed", fmt.Sprintf("committed%s: %s stays, no member keeps %s any more; there is no way back",
			decide.By(opt.By), v.Local.Version, kept))
		return &r, nil
	})
}

// committedTime bounds a call of Config.Committed.
const committedTime = 10 * time.Second

// forget removes the program from before, and tells the host. The journal comes
// after the files: it says what may still lie there.
func (o *Orchestrator) forget(ctx context.Context, v decide.View) error {
	key := decide.ForgetKey(v.Run)
	if o.journal().HasEnded(key) { // it has come back with a backup of the record
		o.remember(func(m *memory) { m.forgot = key })
		return nil
	}
	if j := o.journal(); j.Phase != journal.PhaseNone && !(j.Phase == journal.PhaseRunning && j.Confirmed) {
		return fmt.Errorf("upgrade: the program from before is not given up while the journal says %q", j.Phase)
	}
	if err := o.binaries.DeleteAll(ctx); err != nil {
		return fmt.Errorf("upgrade: give the way back up: %w", err)
	}
	if err := o.journalize(func(j *journal.Journal) {
		*j = j.Forgotten()
		j.Commit = key
	}); err != nil {
		return err
	}
	if o.c.Committed != nil {
		tell, cancel := wait.Within(ctx, committedTime)
		defer cancel()
		if err := o.c.Committed(tell); err != nil {
			return fmt.Errorf("upgrade: tell the host that the way back is given up: %w", err)
		}
	}
	o.remember(func(m *memory) { m.forgot = key })
	return nil
}
