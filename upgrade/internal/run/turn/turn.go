package turn

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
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

	departure    *departure.Departure
	commit       commitState
	warnedOfBusy string      // the run whose transcript says that it goes on despite the Busy hook
	restarting   atomic.Bool // this process is being replaced by another

	mu        sync.Mutex
	lastSeen  runstate.Run // the run at the last Observe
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
	local := &v.Local
	run := v.Run
	ownTurn := run.Turn(t.Self)
	running := archive.Digest(local.Digest)
	saved := t.journal()

	local.Version = t.Started.Identity.Version
	local.Addr = v.Addr(t.Self)
	local.Zone = t.Zone
	local.OnTrial = t.Started.OnTrial()
	local.CannotRollBack = cmp.Or(t.Started.Stuck, t.Started.Trial.StuckReason())
	local.RunEndedInJournal = saved.HasEnded(run.ID)
	local.Irreversible = !v.Fleet && t.Started.Irreversible(running)

	if target := saved.Target(); target != nil {
		local.Previous = target.OldVersion
		local.Rebuilt = target.OldVersion == local.Version && target.New == running
	}

	if saved.Run == run.ID { // failures count only for their own run
		t.observeJournalFailures(local, saved, ownTurn)
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastSeen = run
	local.NeedsRollbackArchive = t.fetchFor == run.ID || t.c.Checker.usesArchive(*v)
	t.commit.observe(local, decide.CommitKey(&run))
	local.NeedsCleanup = !t.cleanedUp || t.request.drained || hasOpenTurn(&saved, running)
	t.observeRequest(local, ownTurn)
	t.transfer.observe(local)
}

// observeJournalFailures copies to local what the journal saved knows of a failure in ownTurn, which may be nil: a
// local rollback, a manually installed binary, or a failed restart.
func (t *Turn) observeJournalFailures(local *decide.Local, saved journal.Journal, ownTurn *tracking.Turn) {
	local.RollbackReason = saved.PutBack
	local.InstalledManually = t.Binaries.InstalledManually(saved, archive.Digest(local.Digest), ownTurn)
	if saved.Trouble != journal.ManualInstall { // that text is stored while nothing is wrong
		local.RestartError = saved.Trouble
	}
}

// hasOpenTurn reports whether the journal saved has a turn that was begun, and that is not the trial of the running
// binary.
func hasOpenTurn(saved *journal.Journal, running archive.Digest) bool {
	switch saved.Phase {
	case journal.PhaseClaimed:
		return true
	case journal.PhaseReplacing, journal.PhaseReturning:
		return running != saved.New
	}
	return false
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
func (t *Turn) applyAfterWork(ctx context.Context, v decide.View, step func(decide.View) decide.Step) error {
	// Outside waves, v is probably still current, so try it first. In waves, a write from v would likely conflict.
	if !v.InWaves() {
		v.Now = time.Now().UTC() // the step happens after the work, which may have taken long
		err := t.Apply(ctx, &v, step(v))
		if !errors.Is(err, tracking.ErrConflict) {
			return err
		}
	}

	// Other members have changed the run, or probably have. Retry from a fresh view until no write conflicts.
	for {
		var err error
		v, err = t.Record.Reread(ctx, v) // fails if this member's turn has changed
		if err != nil {
			return err
		}

		err = t.Apply(ctx, &v, step(v))
		if !errors.Is(err, tracking.ErrConflict) {
			return err
		}
	}
}

// fail marks this member's turn as failed in the record.
func (t *Turn) fail(ctx context.Context, v *decide.View, reason, text string) error {
	return t.applyAfterWork(ctx, *v, func(v decide.View) decide.Step {
		return v.FailTurn(*v.Run.Turn(t.Self), reason, text)
	})
}

// LogInterrupted logs a warning if the server is shutting down in the middle of its turn. The other members see only
// that it is unreachable, and refer the operator to its log.
func (t *Turn) LogInterrupted() {
	t.mu.Lock()
	run := t.lastSeen
	t.mu.Unlock()

	// This member may have written the run since it last observed it.
	if written, _ := t.Record.Written(); written.Rev > run.Rev {
		run = written
	}

	own := run.Turn(t.Self)
	if own == nil || run.Status != tracking.Working {
		return
	}
	if own.State == tracking.Granted { // the turn has changed nothing yet
		return
	}
	if t.Restarting() { // a restart is no interruption, and the guard logs an automatic rollback
		return
	}

	resumes := "once this server is started again"
	if limit := run.Rules.MemberTimeout; limit > 0 {
		resumes += ", until " + own.Began.Add(limit).UTC().Format(time.RFC3339)
	}
	t.Log.Warn("upgrade interrupted: this server was asked to stop during its turn", "run", run.ID, "turn", own.State,
		"runs", t.Started.Identity.Version, "goes_on", resumes)
}
