package record

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/compat"
)

// EditReport applies edit to this member's report and writes it, unless edit fails. Only this member writes that key,
// so a conflict is not retried.
func (r *Record) EditReport(ctx context.Context, edit func(*runstate.Report) error) error {
	key := runstate.MemberKey(r.c.Self)
	report, rev, err := r.reportToEdit(ctx, key)
	if err != nil {
		return err
	}

	if err := edit(&report); err != nil {
		return err
	}
	compat.Report(&report)
	data, err := report.Encode()
	if err != nil {
		return err
	}
	rev, err = r.c.Store.Swap(ctx, key, rev, data)

	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.reportRev = "" // the write may have succeeded anyway, so the next edit must reload the report
		return fmt.Errorf("upgrade: write our report: %w", err)
	}

	// Remember the report as it was written, so that the next edit need not load it.
	report.Format = runstate.Format // Encode has set this only in its own copy
	r.report = report
	r.reportRev = rev
	return nil
}

// reportToEdit returns this member's report, which is stored under key, and its revision. It returns an error if this
// process has to yield to another one with the same member ID.
func (r *Record) reportToEdit(ctx context.Context, key string) (runstate.Report, tracking.Revision, error) {
	if written, rev := r.writtenReport(); rev != "" {
		return written, rev, nil
	}

	// This process does not know the stored report, which another process may have written.
	data, rev, err := r.c.Store.Load(ctx, key)
	if err != nil {
		return runstate.Report{}, "", fmt.Errorf("upgrade: read our report: %w", err)
	}
	report, err := runstate.DecodeReport(data)
	if err != nil {
		return runstate.Report{}, "", err
	}
	if r.yieldsToRival(report.Boot, rev) {
		return runstate.Report{}, "", fmt.Errorf("upgrade: another process keeps writing the report of %s: "+
			"two servers have that ID, so change it on one of them", r.c.Self)
	}
	return report, rev, nil
}

// writtenReport returns the last report that this process wrote, and its revision. The revision is "" if the report
// must be reloaded.
func (r *Record) writtenReport() (runstate.Report, tracking.Revision) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.report, r.reportRev
}
