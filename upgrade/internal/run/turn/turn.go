package turn

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A Config has the settings of a Turn: see upgrade.Config.
type Config struct {
	App          *departure.App
	Committed    func(context.Context) error // may be nil
	RestartLease time.Duration

	Checker  *Checker
	Trial    *Trial
	Shutdown *Shutdown

	permitted func(context.Context) error // Solo.Permitted; nil in an ordinary run
}

// A Turn performs the steps that package decide chooses for this member. Only the loop calls its methods, except for
// Observe, which request handlers call too.
type Turn struct {
	Parts
	c Config

	traceRemoved bool // no crashlog.Trace file exists; only the loop uses this

	departure  *departure.Departure
	commit     commitState
	postponed  postponement
	busy       atomic.Pointer[tracking.Busy] // nil unless the application is busy now
	restarting atomic.Bool                   // this process is being replaced by another

	mu        sync.Mutex
	lastSeen  tracking.Run // the run at the last Observe
	cleanedUp bool         // the files that earlier processes prepared have been removed
	fetchFor  string       // ID of the rollback for which the archive must be fetched
	request   restartRequest
	transfer  transferState
}

// New returns a Turn that has done nothing yet.
func New(p Parts, c Config) *Turn { return &Turn{Parts: p, c: c, departure: departure.New(c.App)} }

// Observe adds this machine's state to v.Local, from which the control loop decides its next step: the running and
// previous versions, failures in the journal, pending cleanup, and the progress toward a restart. v.Local.Digest must
// be set.
func (t *Turn) Observe(v *decide.View) {
	l := &v.Local
	r := v.Run
	j := t.journal()
	own := r.Turn(t.Self)
	running := archive.Digest(l.Digest)
	l.Version, l.Addr, l.Zone = t.Started.Identity.Version, v.Addr(t.Self), t.Zone
	l.OnTrial, l.CannotRollBack = t.Started.OnTrial(), cmp.Or(t.Started.Stuck, t.Started.Trial.StuckReason())
	l.RunEndedInJournal, l.Irreversible = j.HasEnded(r.ID), !v.Fleet && t.Started.Irreversible(running)
	if target := j.Target(); target != nil {
		l.Previous = target.OldVersion
		l.Rebuilt = target.OldVersion == l.Version && target.New == running
	}
	if j.Run == r.ID {
		l.RollbackReason, l.InstalledManually = j.PutBack, t.Binaries.InstalledManually(j, running, own)
		if j.Trouble != journal.ManualInstall {
			l.RestartError = j.Trouble
		}
	}
	unfinished := j.Phase == journal.PhaseClaimed ||
		(j.Phase == journal.PhaseReplacing || j.Phase == journal.PhaseReturning) && running != j.New

	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastSeen = r
	l.NeedsRollbackArchive = t.fetchFor == r.ID || t.c.Checker.usesArchive(*v)
	t.commit.observe(l, decide.CommitKey(&r))
	l.NeedsCleanup = !t.cleanedUp || t.request.drained || unfinished
	t.observeRequest(l, r.ID, own)
	t.transfer.observe(l)
}

// Apply writes the next state of the run, which the step s derives from v, to the shared record. If this member has
// just rolled back, Apply adds what happened to its data.
func (t *Turn) Apply(ctx context.Context, v *decide.View, s decide.Step) error {
	t.Data.addOutcome(v, &s.Run)
	return t.Record.Apply(ctx, v, s)
}

// applyAfterWork records the result of slow work in this member's turn, which began with the view v. Other members may
// have changed the run meanwhile, so it rereads the run and reapplies step on conflicts, as long as this member's turn
// is unchanged.
func (t *Turn) applyAfterWork(ctx context.Context, v decide.View, step func(decide.View) decide.Step) (err error) {
	for stale := v.InWaves(); ; stale = true {
		if stale {
			if v, err = t.Record.Reread(ctx, v); err != nil {
				return err
			}
		}
		if err = t.Apply(ctx, &v, step(v)); !errors.Is(err, tracking.ErrConflict) {
			return err
		}
	}
}

// fail marks this member's turn as failed in the record.
func (t *Turn) fail(ctx context.Context, v *decide.View, reason, text string) error {
	return t.applyAfterWork(ctx, *v, func(v decide.View) decide.Step { return v.FailTurn(*v.Run.Turn(t.Self), reason, text) })
}

// LogInterrupted logs a warning if the server is shutting down in the middle of its turn. The other members see only
// that it is unreachable, and refer the operator to its log.
func (t *Turn) LogInterrupted() {
	t.mu.Lock()
	r := t.lastSeen
	t.mu.Unlock()
	if written, _ := t.Record.Written(); written.Rev > r.Rev {
		r = written
	}
	own := r.Turn(t.Self)
	if own == nil || own.State == tracking.Granted || r.Status != tracking.Working || t.Restarting() {
		return // a turn that is only granted has changed nothing, and the guard logs an automatic rollback
	}
	resumes := "once this server is started again"
	if limit := r.Rules.MemberTimeout; limit > 0 {
		resumes += ", until " + own.Began.Add(limit).UTC().Format(time.RFC3339)
	}
	t.Log.Warn("upgrade interrupted: this server was asked to stop during its turn", "run", r.ID, "turn", own.State,
		"runs", t.Started.Identity.Version, "goes_on", resumes)
}
