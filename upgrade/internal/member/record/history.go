package record

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// History returns the results of the last runs, the latest first. The error is a refusal.
func (r *Record) History(ctx context.Context) ([]tracking.Ending, error) {
	// Read the run first: if it is replaced meanwhile, the history will contain it.
	run, err := r.Run(ctx)
	if err != nil {
		return nil, err
	}
	h, _, err := r.readHistory(ctx)
	if err != nil {
		return nil, Unavailable(err)
	}
	if e, ended := run.Ending(); ended {
		h, _ = merge(h, e)
	}
	all := append([]tracking.Ending{}, h.Runs...)
	slices.Reverse(all)
	return all, nil
}

// AddToHistory adds the result of run to the history, or updates its entry. It does nothing until run has ended. No
// upgrade waits for the history: a failure is logged, and the next call tries again.
func (r *Record) AddToHistory(ctx context.Context, run *runstate.Run) {
	e, ended := run.Ending()

	key := fmt.Sprint(run.ID, " ", e.Result, " ", cutLines(e)) // identifies this result
	done := r.isHandledResult(key)
	if !ended || done {
		return
	}

	err := r.editHistory(ctx, func(h runstate.History) (runstate.History, bool) { return merge(h, e) })
	if err != nil && ctx.Err() == nil {
		r.c.Log.Warn("cannot add a run to the history", "run", run.ID, "error", err)
	}

	// A history in a newer format or a damaged one is left alone, so a retry would not help.
	if err == nil || errors.Is(err, tracking.ErrFormat) || errors.Is(err, tracking.ErrDamaged) {
		r.markResultHandled(key)
	}
}

// isHandledResult reports whether key identifies the last result that AddToHistory has handled. A repeated call then
// need not read the history.
func (r *Record) isHandledResult(key string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.inHistory == key
}

// markResultHandled remembers that AddToHistory has handled the result that key identifies.
func (r *Record) markResultHandled(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inHistory = key
}

// merge returns h with the result e added. If h already has an entry for that run, merge fills in its missing notes and
// aborted work.
func merge(h runstate.History, e tracking.Ending) (_ runstate.History, changed bool) {
	i := slices.IndexFunc(h.Runs, func(old tracking.Ending) bool { return old.ID == e.ID })
	if i < 0 {
		return h.With(e), true
	}
	old := h.Runs[i]
	h.Runs = slices.Clone(h.Runs)
	entry := &h.Runs[i]
	if old.Result == tracking.EndFinished && e.Result == tracking.EndFailed { // a rollback can fail in its observation
		*entry = e
	}
	entry.Note = cmp.Or(old.Note, e.Note)
	entry.CancelNote = cmp.Or(old.CancelNote, e.CancelNote)
	entry.CancelledBy = cmp.Or(old.CancelledBy, e.CancelledBy)
	if cutLines(e) > cutLines(old) {
		entry.Cut = e.Cut
	}
	return h, *entry != old
}

// cutLines returns how many times the run with the result e has reported work, such as open requests, that a restart
// aborted. Such reports can arrive after the run, so the count shows whether its history entry needs an update.
func cutLines(e tracking.Ending) int { return cmp.Or(e.Cut, &tracking.CutWork{}).Total }

// EditRun applies edit to the run with that ID and writes the result, unless edit returns false. It retries on
// conflicts. found is false if the run is neither current nor in the history, or if the record is damaged.
func (r *Record) EditRun(ctx context.Context, id string, edit func(*runstate.Run) bool) (found bool, err error) {
	err = r.Update(ctx, r.ReadRun, func(v decide.View) (*runstate.Run, error) {
		if v.Rewound {
			return nil, errors.New("upgrade: the record has lost commits")
		}
		run := v.Draft()
		run.Waiting = v.Run.Waiting // an edit does not end a wait
		found = run.ID == id
		if !found || !edit(&run) {
			return nil, nil
		}
		return &run, nil
	})

	if err == nil && !found {
		// Another run has replaced this one, so edit its history entry. That keeps only changes to Run.Cut.
		found, err = r.editPastRun(ctx, id, edit)
	}

	if errors.Is(err, tracking.ErrDamaged) { // a retry would not help
		return false, nil
	}
	return found, err
}

// editPastRun implements EditRun for a run that has been replaced. Its history entry keeps only the aborted work that
// edit adds.
func (r *Record) editPastRun(ctx context.Context, id string, edit func(*runstate.Run) bool) (found bool, err error) {
	err = r.editHistory(ctx, func(h runstate.History) (runstate.History, bool) {
		i := slices.IndexFunc(h.Runs, func(e tracking.Ending) bool { return e.ID == id })
		found = i >= 0
		if !found {
			return h, false
		}
		past := runstate.Run{ID: id, Cut: h.Runs[i].Cut}
		edit(&past)
		return merge(h, tracking.Ending{ID: id, Cut: past.Cut})
	})
	return found, err
}

func (r *Record) readHistory(ctx context.Context) (runstate.History, tracking.Revision, error) {
	data, rev, err := r.c.Store.Load(ctx, runstate.KeyHistory)
	if err != nil {
		return runstate.History{}, "", fmt.Errorf("upgrade: read the history: %w", err)
	}
	h, err := runstate.DecodeHistory(data)
	return h, rev, err
}

// editHistory applies edit to the history, and writes the result if edit reports a change. It retries on conflicts.
func (r *Record) editHistory(ctx context.Context, edit func(runstate.History) (runstate.History, bool)) error {
	h, rev, err := r.readHistory(ctx)
	if err != nil {
		return err
	}

	h, changed := edit(h)
	if !changed {
		return nil
	}
	data, err := h.Encode()
	if err != nil {
		return err
	}

	_, err = r.c.Store.Swap(ctx, runstate.KeyHistory, rev, data)
	if errors.Is(err, tracking.ErrConflict) {
		return r.editHistory(ctx, edit)
	}
	if err != nil {
		return fmt.Errorf("upgrade: write the history: %w", err)
	}
	return nil
}

// AddLocalRollback adds e, a rollback without a run, to the history. run is the current run, whose result comes first.
func (r *Record) AddLocalRollback(ctx context.Context, run *runstate.Run, e tracking.Ending) error {
	r.AddToHistory(ctx, run)
	return r.editHistory(ctx, func(h runstate.History) (runstate.History, bool) { return merge(h, e) })
}
