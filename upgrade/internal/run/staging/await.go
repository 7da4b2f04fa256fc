package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// AwaitStaged waits until every member has the archive of run. If a member lacks free space, waiting would not help, so
// AwaitStaged returns that refusal as full, and the caller removes the run. Any other refusal is returned as err.
func (s *Stager) AwaitStaged(ctx context.Context, run string) (full *api.Refusal, err error) {
	waiting, stop := context.WithTimeout(ctx, s.c.Timeout)
	defer stop()

	// A report of a full disk cancels the wait, with its refusal as the cause. A fleet, which has shared storage,
	// continues without such a member instead.
	waiting, cancel := context.WithCancelCause(waiting)
	defer cancel(nil)
	if s.c.Shared == nil {
		go func() {
			if refusal := s.awaitNoSpaceReport(waiting, run); refusal != nil {
				cancel(refusal)
			}
		}()
	}

	var last runstate.Run
	err = s.c.Record.Until(waiting, func(r runstate.Run) bool {
		last = r
		return r.ID != run || r.Status != tracking.Staging
	})
	switch {
	case err == nil:
		return nil, stagingOutcome(&last, run)
	case errors.As(context.Cause(waiting), &full): // a member has reported a full disk
		return full, nil
	case waiting.Err() != nil: // the wait has timed out, or the caller has given up
		return nil, s.timeoutRefusal(ctx, err)
	default:
		return nil, record.Unavailable(err)
	}
}

// stagingOutcome returns a refusal unless current, the run in the record, shows that the run id was staged.
func stagingOutcome(current *runstate.Run, id string) error {
	if current.ID != id || current.Status == tracking.None {
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.Unstaged,
			Message: "the archive was removed while members were fetching it", Remedy: "stage it again"}
	}
	if current.Status == tracking.Failed && current.Staged.IsZero() {
		refusal := situation.RefuseArchive(&archive.Error{Reason: current.Reason})
		refusal.Member = current.FailedMember
		refusal.Message = current.FinalState
		refusal.Remedy = cmp.Or(refusal.Remedy, "fix the cause on "+current.FailedMember+", then stage it again")
		return refusal
	}
	return nil
}

// awaitNoSpaceReport waits until a member reports that the archive of run does not fit on its disk, and returns that as
// a refusal. It returns nil when ctx is done or the record fails.
func (s *Stager) awaitNoSpaceReport(ctx context.Context, run string) *api.Refusal {
	var position tracking.Revision
	for first := true; ; first = false {
		keys, next, err := s.c.Tracking.Wait(ctx, position)
		if err != nil {
			return nil // AwaitStaged gets the same error
		}
		position = next

		refusal := s.findNoSpaceReport(ctx, keys, run)
		if first && refusal != nil { // the report predates this request
			refusal = s.recheckNoSpaceReports(ctx, run)
		}
		if refusal != nil || ctx.Err() != nil {
			return refusal
		}
	}
}

// recheckNoSpaceReports gives the members time to poll their disks, since space may have been freed. It then reads all
// reports again, and returns a refusal if the archive of run still does not fit on some member.
func (s *Stager) recheckNoSpaceReports(ctx context.Context, run string) *api.Refusal {
	wait.For(ctx, spaceInterval+time.Second)
	return s.findNoSpaceReport(ctx, nil, run)
}

// findNoSpaceReport returns a refusal if a member has reported that the archive of run does not fit on its disk. It
// reads only the reports stored under keys, or all reports if keys is nil.
func (s *Stager) findNoSpaceReport(ctx context.Context, keys []string, run string) *api.Refusal {
	members, err := s.c.Cluster.Members(ctx)
	if err != nil {
		return nil // without the list of members, no report can be looked up
	}

	for _, member := range members {
		id := string(member.ID)
		key := runstate.MemberKey(id)
		if keys != nil && !slices.Contains(keys, key) {
			continue
		}

		data, _, err := s.c.Tracking.Load(ctx, key)
		if err != nil {
			return nil // the record is unavailable, so the other reports cannot be read either
		}
		report, err := runstate.DecodeReport(data)
		if err != nil || report.Lacks == nil || report.Lacks.Run != run {
			continue // this member has no readable complaint about run, but another one may
		}

		if lack := report.Lacks; lack.Reason == reasons.NoSpace || lack.Reason == reasons.StoreFull {
			return &api.Refusal{Kind: api.NoSpace, Reason: reasons.StoreFull, Member: id,
				Message: id + " " + lack.Text + "; nothing was kept", Remedy: "free space there, then send it again"}
		}
	}
	return nil
}

// timeoutRefusal returns the error for an archive that has not reached all members in time. It names the members that
// lack the archive, if their reports can be read.
func (s *Stager) timeoutRefusal(ctx context.Context, cause error) error {
	refusal := &api.Refusal{Kind: api.Unavailable, Reason: reasons.ReplicationIncomplete, Err: cause,
		Message: fmt.Sprintf("not every member holds the archive yet, after %v", s.c.Timeout),
		Remedy:  "staging continues; send the same archive again to wait for it"}

	// The request's own context may be what has expired.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	view, err := s.c.Record.ReadAll(ctx)
	if err != nil {
		return refusal
	}

	firstID, lacking := membersLackingArchive(&view)
	if len(lacking) > 0 {
		refusal.Member = firstID
		refusal.Message = fmt.Sprintf("the archive has not reached %s after %v",
			strings.Join(lacking, ", "), s.c.Timeout)
	}
	return refusal
}

// membersLackingArchive describes each participant that does not hold the run's archive: its ID, and its reason if it
// has reported one. firstID is the ID of the first such member.
func membersLackingArchive(view *decide.View) (firstID string, descriptions []string) {
	for _, member := range view.Participants() {
		id := string(member.ID)
		report := view.Reports[id]
		if view.Holds(report) {
			continue
		}
		if firstID == "" {
			firstID = id
		}

		description := id
		if report.Lacks != nil && report.Lacks.Run == view.Run.ID {
			description += " (" + report.Lacks.Text + ")"
		}
		descriptions = append(descriptions, description)
	}
	return firstID, descriptions
}
