package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
)

// ErrGivenUp is returned by Config.Ended, possibly wrapped, if it is not to be called
// again for this run.
var ErrGivenUp = errors.New("given up")

const (
	endedTime  = 30 * time.Second // for one call of Config.Ended
	endedPause = 5 * time.Second  // before the second call; then twice as long each time
	endedMost  = 10 * time.Minute // between two calls
	endedLook  = time.Second      // for each member, ten at least: until one looks again whether it is to tell
)

// A teller has the ends that this process is to tell the host of. A goroutine of its own
// does so: a hook that hangs holds up nothing else.
type teller struct {
	mu   sync.Mutex
	ends []*telling
	last string        // the run whose end was told and noted last
	more chan struct{} // there is another one
}

type telling struct {
	Ending
	told bool // and the record does not say so yet
}

func newTeller() *teller { return &teller{more: make(chan struct{}, 1)} }

func (t *teller) add(e Ending) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e.ID == t.last || slices.ContainsFunc(t.ends, func(w *telling) bool { return w.ID == e.ID }) {
		return
	}
	t.ends = append(t.ends, &telling{Ending: e})
	select {
	case t.more <- struct{}{}:
	default:
	}
}

// drop takes the end of run out: it was told, or is for another member to tell.
func (t *teller) drop(run string, told bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ends = slices.DeleteFunc(slices.Clone(t.ends), func(w *telling) bool { return w.ID == run })
	if told {
		t.last = run
	}
}

func (t *teller) all() []*telling {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ends
}

// tendEnded gives the end of the run of v to the teller, if this member coordinates and the
// record does not say that the host was told. It returns how soon to look again who
// coordinates, 0 if that does not matter.
func (o *Orchestrator) tendEnded(v decide.View) time.Duration {
	e, ended := v.Run.Ending()
	if o.c.Ended == nil || !ended || v.Run.Status == tracking.None {
		return 0
	}
	switch {
	case v.Run.Told == e.ID:
		o.tells.drop(e.ID, true)
		return 0
	case v.Leads():
		o.tells.add(e)
	default:
		o.tells.drop(e.ID, false)
	}
	return endedLook * time.Duration(max(10, len(v.Members)))
}

// tellEnded tells the host of all ends that the teller is given, until ctx is done.
func (o *Orchestrator) tellEnded(ctx context.Context) {
	pause := time.Duration(0)
	for {
		left := false
		for _, t := range o.tells.all() {
			left = o.tell(ctx, t) != nil || left
		}
		var again <-chan time.Time
		if left {
			pause = min(max(2*pause, endedPause), endedMost)
			again = time.After(pause)
		}
		select {
		case <-o.tells.more:
			pause = 0
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

func (o *Orchestrator) tell(ctx context.Context, t *telling) error {
	if !t.told {
		call, cancel := context.WithTimeoutCause(ctx, endedTime, fmt.Errorf("no answer within %v", endedTime))
		defer cancel()
		err := o.c.Ended(call, t.Ending)
		switch {
		case ctx.Err() != nil && err != nil:
			return err // the next process goes on
		case errors.Is(err, ErrGivenUp):
			o.c.Logger.Warn("nobody is told any more how the run has ended", "run", t.ID, "error", err)
		case err != nil:
			o.c.Logger.Warn("tell how the run has ended: tries again", "run", t.ID, "error", err)
			return err
		default:
			o.c.Logger.Info("told how the run has ended", "run", t.ID, "result", t.Result)
		}
		t.told = true
	}
	if err := o.noteTold(ctx, t.ID); err != nil {
		o.c.Logger.Warn("note that the end of the run was told: tries again", "run", t.ID, "error", err)
		return err
	}
	o.tells.drop(t.ID, true)
	return nil
}

// noteTold writes down that the host was told of the end of run. Where that was removed
// there is nothing to write.
func (o *Orchestrator) noteTold(ctx context.Context, run string) error {
	return o.record.Update(ctx, o.record.ReadRun, func(v decide.View) (*tracking.Run, error) {
		if v.Run.ID != run || v.Run.Status == tracking.None || v.Run.Told == run {
			return nil, nil
		}
		r := v.Draft()
		r.Told = run
		return &r, nil
	})
}
