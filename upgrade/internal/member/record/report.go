package record

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// EditReport writes the report of this member as edit leaves it; nothing if edit fails. Nobody else
// writes that key, so a conflict is not tried again.
func (r *Record) EditReport(ctx context.Context, edit func(*tracking.Report) error) error {
	key := tracking.MemberKey(r.c.Self)
	report, rev := r.writtenReport()
	if rev == "" {
		data, stored, err := r.c.Store.Load(ctx, key)
		if err != nil {
			return fmt.Errorf("upgrade: read our report: %w", err)
		}
		if report, err = tracking.DecodeReport(data); err != nil {
			return err
		}
		if rev = stored; r.yieldsToRival(report.Boot, stored) {
			return fmt.Errorf("upgrade: another process keeps writing the report of %s: two servers have that ID, so change it on one of them", r.c.Self)
		}
	}
	if err := edit(&report); err != nil {
		return err
	}
	data, err := report.Encode()
	if err != nil {
		return err
	}
	rev, err = r.c.Store.Swap(ctx, key, rev, data)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.reportRev = "" // it may have been written all the same
		return fmt.Errorf("upgrade: write our report: %w", err)
	}
	report.Format = tracking.Format
	r.report, r.reportRev = report, rev
	return nil
}

func (r *Record) writtenReport() (tracking.Report, tracking.Revision) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.report, r.reportRev
}

// A rival is another process whose report this one has overwritten.
type rival struct {
	rev              tracking.Revision // of its last report, which counts once even if the write over it fails
	times            int               // that it has written
	seen, yieldUntil time.Time         // when rev was first read; until when the report is left to it
}

const (
	// rivalTimes proves that a rival is alive. Once does not: a successor that has failed leaves its report behind.
	rivalTimes = 2
	// rivalPause is how long a process then leaves its report to the rival. Otherwise the two would write in turn
	// without a pause.
	rivalPause = time.Minute
)

// yieldsToRival reports whether this process is to leave the report to the process boot, which has written it as rev.
func (r *Record) yieldsToRival(boot string, rev tracking.Revision) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if boot == "" || boot == r.c.Boot || r.report.Boot != r.c.Boot {
		return false
	}
	r.forgetRivals()
	other, now := r.rivals[boot], time.Now()
	if rev != other.rev {
		other.rev, other.times, other.seen = rev, other.times+1, now
	}
	yields := now.Before(other.yieldUntil)
	if !yields && other.times >= rivalTimes {
		other.yieldUntil = now.Add(rivalPause)
	}
	r.rivals[boot] = other
	return yields
}

// Contested reports whether another running process has the ID of this member. Both find that out before either pauses.
// It stays true for up to two minutes after the other has exited.
func (r *Record) Contested() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forgetRivals()
	for _, other := range r.rivals {
		if other.times >= rivalTimes {
			return true
		}
	}
	return false
}

// forgetRivals drops those that have stopped writing. mu is held.
func (r *Record) forgetRivals() {
	maps.DeleteFunc(r.rivals, func(_ string, other rival) bool { return time.Since(other.seen) > 2*rivalPause })
}
