package guard

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// A trial is the time of a new program from its start until it is confirmed.
type trial struct {
	Over     chan struct{}
	once     sync.Once
	rejected chan journal.Failure // by Reject, with the reason
	hangs    atomic.Bool          // by RequestsHang

	mu           sync.Mutex
	app          *Server         // nil before New
	ran          bool            // Run was called: it does not hang before that
	lastRead     time.Time       // when the record could be read last
	healthySince time.Time       // since when the program is well; zero while it is not
	problem      journal.Failure // what is wrong with it, as the end of a sentence

	outages outages
	// The total of outages at the times well, works, noted and prolonged.
	outagesAtHealthy, outagesAtProgress, outagesAtNoted, outagesAtProlonged time.Duration

	prolonged time.Time // when canary analysis last kept a healthy binary on trial; zero if never

	lastProgress time.Time // when the host said last that it is at something long; zero if never
	shutOutSince time.Time // since when it is out of a cluster that it can reach; zero while it is not
	shutOutWhy   string    // the end of a sentence

	lasted bool      // the count of this start was taken back
	noted  time.Time // until when the journal knows how this start was

	settled bool // it was confirmed, or the attempt to put it back has failed

	failed error  // why it could not be put back; nil once it was told
	stuck  string // why it is no good, and left in place; the end of a sentence
}

func newTrial() *trial {
	return &trial{Over: make(chan struct{}), rejected: make(chan journal.Failure, 1)}
}

// End ends the trial: nobody puts this program back any more.
func (t *trial) End() { t.once.Do(func() { close(t.Over) }) }

func (t *trial) Runs() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ran = true
	t.outages.note(time.Now(), false, false)
}

func (t *trial) hasRun() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ran
}

// Reached notes that the record could be read.
func (t *trial) Reached(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastRead, t.shutOutSince = now, time.Time{}
	t.outages.note(now, false, false)
}

// Judged notes how the program is; "" is well.
func (t *trial) Judged(now time.Time, trouble journal.Failure) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case trouble.Why != "":
		t.healthySince, t.problem = time.Time{}, trouble
	case t.healthySince.IsZero():
		t.healthySince, t.outagesAtHealthy = now, t.outages.total(now)
	}
}

// healthyFor is how long the program has been healthy without a break. An outage of the
// record is no break, and does not add to it. mu is held.
func (t *trial) healthyFor(now time.Time) time.Duration {
	if t.healthySince.IsZero() {
		return 0
	}
	return now.Sub(t.healthySince) - (t.outages.total(now) - t.outagesAtHealthy)
}

// maxContactTimeout is how long the record may be silent before it counts as out of
// reach: longer than an election.
const maxContactTimeout = 30 * time.Second

func contactTimeout(g journal.Guard) time.Duration { return min(maxContactTimeout, g.Confirm/2) }

// MoreTime ends the reason why a program was put back for its time, where it may have been slow and not hung. The setting is
// named in plain words: the library does not know by which flag or file an application sets it.
const MoreTime = " (if it is only slow, raise the server's confirm timeout)"

// StillStarting is that of upgrade.Started.
func (s *Started) StillStarting() {
	t := s.Trial
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastProgress = time.Now()
	t.outagesAtProgress = t.outages.total(t.lastProgress)
}

// progressing reports whether the host has said that it is at something long, and its time
// since then is not up. mu is held.
func (t *trial) progressing(g journal.Guard, now time.Time) bool {
	return !t.lastProgress.IsZero() && now.Sub(t.lastProgress)-(t.outages.total(now)-t.outagesAtProgress) < g.Confirm
}

// verdict says what is wrong with a program that is not confirmed when its time
// is up; "" if it is left alone: it is well, and waits for others; it is still at
// something long, by the word of the host; or it has lost contact, which is no reason
// to put it back. It is one that others answer and it cannot take part.
func (t *trial) verdict(g journal.Guard, now time.Time) journal.Failure {
	t.mu.Lock()
	defer t.mu.Unlock()
	patience, since := contactTimeout(g), "its start"
	if !t.lastProgress.IsZero() {
		since = "it last reported that it was still starting"
	}
	if t.prolonged.After(t.lastProgress) {
		since = "it was last healthy"
	}
	switch {
	case t.progressing(g, now), !t.prolonged.IsZero() && now.Sub(t.prolonged) < g.Confirm:
		return journal.Failure{}
	case !t.ran && t.lastProgress.IsZero():
		return journal.CauseUnready.Failure("did not become ready within %v", g.Confirm)
	case !t.ran:
		return journal.CauseUnready.Failure("did not become ready within %v after %s", g.Confirm, since)
	case now.Sub(t.lastRead) > patience && !t.shutOutSince.IsZero() && now.Sub(t.shutOutSince) > patience:
		return journal.CauseOther.Failure("%s, %v after %s", t.shutOutWhy, g.Confirm, since)
	case now.Sub(t.lastRead) > patience:
		return journal.Failure{}
	case !t.healthySince.IsZero() && t.healthyFor(now) >= g.MinHealthy:
		return journal.Failure{}
	case t.problem.Why != "":
		return t.problem.Reword("%s, %v after %s", t.problem.Why, g.Confirm, since)
	}
	return journal.CauseUnready.Failure("did not stay healthy for %v within %v after %s", g.MinHealthy, g.Confirm, since)
}

// minRecheck keeps the guard from spinning while an outage puts off a deadline that is near.
const minRecheck = 100 * time.Millisecond

// watch ends with the trial. A start that has lasted is not counted, and a
// program that is not confirmed in time is put back, out of this process.
func (s *Started) watch(g journal.Guard) {
	lasts, confirm := time.NewTimer(g.Lasts), time.NewTimer(s.firstCheck(g))
	defer lasts.Stop()
	defer confirm.Stop()
	for {
		select {
		case <-s.Trial.Over:
			return
		case <-s.Process.Gone:
			return
		case why := <-s.Trial.rejected:
			if err := s.rollBack(why); err != nil {
				s.Trial.fail(err)
			}
			return
		case <-lasts.C:
			if !s.keepCount() {
				s.markSurvived(journal.Failure{})
			}
			lasts.Reset(g.Lasts)
		case <-confirm.C:
			if left := time.Until(s.deadline(g)); left > 0 {
				s.Life.Say(MsgExtend) // the watcher gives it all of its time again
				confirm.Reset(max(left, minRecheck))
				continue
			}
			why, j := s.Trial.verdict(g, time.Now()), s.Ledger.Now()
			advice, isolated := MoreTime, s.Isolated() && s.Trial.hasRun()
			if isolated {
				why, advice = journal.CauseOther.Failure(whyIsolated), ""
			}
			if why.Why != "" && s.OutOfDescriptors() {
				why, advice, isolated = journal.CauseOther.Failure(whyExhausted), "", false
			}
			rollsBack := why.Why != "" && !j.NoWayBack
			if rollsBack && !s.hasStandby(j) { // else that one looks
				if err := s.checkRollback(); err != nil {
					rollsBack = false
					s.Trial.setStuck(fmt.Sprintf("%s, and is left in place: %v", why.Why, err))
				}
			}
			if !rollsBack {
				s.Life.Say(MsgExtend)
				confirm.Reset(max(g.Confirm/10, time.Second))
				continue
			}
			if isolated {
				s.excuseIsolation()
			}
			if err := s.rollBack(why.Reword("%s%s", why.Why, advice)); err != nil {
				s.Trial.fail(err)
			}
			return
		}
	}
}

// fail keeps what the guard could not do for whoever logs.
func (t *trial) fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failed, t.settled = err, true
}

// Failure returns what fail was told, once.
func (t *trial) Failure() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	err := t.failed
	t.failed = nil
	return err
}

// AskedToEnd is that of upgrade.Started.
func (s *Started) AskedToEnd() {
	s.ending.Store(true)
	s.Life.Over()
	s.ExpectExit()
	if s.UpgradedFrom == "" {
		return
	}
	s.Trial.End()
	why := s.overdue(time.Now())
	s.markSurvived(why)
	if why.Why != "" && s.Ledger.Now().Failure == why {
		s.logStop(why.Why)
	}
}

// AskedToEndBy is that of upgrade.Started.
func (s *Started) AskedToEndBy(ctx context.Context) (stop func()) {
	asked := make(chan struct{})
	stopAfter := context.AfterFunc(ctx, func() {
		defer close(asked)
		s.AskedToEnd()
	})
	return sync.OnceFunc(func() {
		switch {
		case !stopAfter():
			<-asked
		case ctx.Err() != nil: // only just: nobody was told yet
			s.AskedToEnd()
		}
	})
}

// ShutOut notes that the record cannot be read, and why the program is out of a
// cluster that it can reach; "" is: it is not, or nobody can tell.
func (t *trial) ShutOut(now time.Time, why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.outages.note(now, true, why != "")
	switch {
	case why == "":
		t.shutOutSince = time.Time{}
	case t.shutOutSince.IsZero():
		t.shutOutSince = now
	}
	t.shutOutWhy = why
}

// Returnable returns an error that says why the program from before may not be put
// back now. What Boot has seen may be long ago: by now somebody may have installed
// another program, which stays, or have spoilt the one that is kept, and what
// lies at the path is better than that.
func (s *Started) Returnable(ctx context.Context) error {
	j := s.Ledger.Now()
	p, err := binfile.At(s.Program.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist): // nothing is lost
	case err != nil:
		return err
	default:
		defer p.Close()
		runs, err := j.Programs().Origin(binfile.Info(p), func() (archive.Digest, error) { return p.Digest(ctx) })
		if err != nil {
			return err
		}
		if runs == swap.Foreign {
			return fmt.Errorf("%s was replaced externally, and is left in place: %w", s.Program.Path, swap.ErrChanged)
		}
	}
	previous, err := swap.OriginOfPrevious((&swap.Executable{Program: s.Program}), ctx, j.Programs())
	if err == nil && previous != swap.OldBinary {
		err = errors.New(journal.Found{Previous: previous}.NoWay())
	}
	return err
}

// setStuck notes why a program that is no good is left in place, as the end of a
// sentence that begins with its version.
func (t *trial) setStuck(why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stuck = why
}

// Sticks returns what stick was told last, "" if nothing.
func (t *trial) Sticks() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.stuck
}
