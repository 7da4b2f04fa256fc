package record

import (
	"context"
	"fmt"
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
		if rev = stored; r.hasRival(report.Boot) {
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

// rivalPause is how long a process leaves its report to another one that keeps overwriting it. Otherwise the two
// would write in turn without a pause. Once is no rivalry: a successor that came to nothing does that.
const rivalPause = time.Minute

// hasRival reports whether the process boot, which has written the report on record, does so again and again.
func (r *Record) hasRival(boot string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if boot == "" || boot == r.c.Boot || r.report.Boot != r.c.Boot {
		return false
	}
	if boot == r.rival && time.Since(r.overwroteAt) < rivalPause {
		return true
	}
	r.rival, r.overwroteAt = boot, time.Now()
	return false
}
