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
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
)

// AwaitStaged waits until every member has the archive of run. If a member lacks free space, waiting would not help, so
// AwaitStaged returns that refusal as full, and the caller removes the run. Any other refusal is returned as err.
func (s *Stager) AwaitStaged(ctx context.Context, run string) (full *api.Refusal, err error) {
	waiting, stop := context.WithTimeout(ctx, s.c.Timeout)
	defer stop()
	waiting, cancel := context.WithCancelCause(waiting)
	defer cancel(nil)
	go func() {
		if s.c.Shared != nil { // a fleet continues without a member whose disk is full
			return
		}
		if no := s.awaitNoSpaceReport(waiting, run); no != nil {
			cancel(no)
		}
	}()
	var last tracking.Run
	err = s.c.Record.Until(waiting, func(r tracking.Run) bool {
		last = r
		return r.ID != run || r.Status != tracking.Staging
	})
	switch {
	case err != nil && errors.As(context.Cause(waiting), &full):
		return full, nil
	case err != nil && waiting.Err() == nil:
		return nil, record.Unavailable(err)
	case err != nil:
		return nil, s.timeoutRefusal(ctx, err)
	case last.ID != run || last.Status == tracking.None:
		return nil, &api.Refusal{Kind: api.Conflict, Reason: reasons.Unstaged,
			Message: "the archive was removed while members were fetching it", Remedy: "stage it again"}
	case last.Status == tracking.Failed && last.Staged.IsZero():
		no := api.RefuseArchive(&archive.Error{Reason: last.Reason})
		no.Member = last.FailedMember
		no.Message = last.FinalState
		no.Remedy = cmp.Or(no.Remedy, "fix the cause on "+last.FailedMember+", then stage it again")
		return nil, no
	}
	return nil, nil
}

// awaitNoSpaceReport waits until a member reports that the archive of run does not fit on its disk, and returns that as
// a refusal. It returns nil when ctx is done or the record fails.
func (s *Stager) awaitNoSpaceReport(ctx context.Context, run string) *api.Refusal {
	var position tracking.Revision
	for first := true; ; first = false {
		keys, now, err := s.c.Tracking.Wait(ctx, position)
		if err != nil {
			return nil // AwaitStaged gets the same error
		}
		position = now
		no := s.findNoSpaceReport(ctx, keys, run)
		if first && no != nil {
			// That report is from before this request. Space may have been freed since, and
			// the member polls its disk soon.
			wait.For(ctx, spaceInterval+time.Second)
			no = s.findNoSpaceReport(ctx, nil, run)
		}
		if no != nil || ctx.Err() != nil {
			return no
		}
	}
}

// findNoSpaceReport returns a refusal if a member has reported that the archive of run does not fit on its disk. It
// reads only the reports stored under keys, or all reports if keys is nil.
func (s *Stager) findNoSpaceReport(ctx context.Context, keys []string, run string) *api.Refusal {
	members, err := s.c.Cluster.Members(ctx)
	if err != nil {
		return nil
	}
	for _, m := range members {
		id := string(m.ID)
		key := tracking.MemberKey(id)
		if keys != nil && !slices.Contains(keys, key) {
			continue
		}
		data, _, err := s.c.Tracking.Load(ctx, key)
		if err != nil {
			return nil
		}
		r, err := tracking.DecodeReport(data)
		if l := r.Lacks; err == nil && l != nil && l.Run == run && (l.Reason == reasons.NoSpace || l.Reason == reasons.StoreFull) {
			return &api.Refusal{Kind: api.NoSpace, Reason: reasons.StoreFull, Member: id,
				Message: id + " " + l.Text + "; nothing was kept", Remedy: "free space there, then send it again"}
		}
	}
	return nil
}

// timeoutRefusal returns the error for an archive that has not reached all members in time. It names the members that
// lack the archive, if their reports can be read.
func (s *Stager) timeoutRefusal(ctx context.Context, cause error) error {
	no := &api.Refusal{Kind: api.Unavailable, Reason: reasons.ReplicationIncomplete, Err: cause,
		Message: fmt.Sprintf("not every member holds the archive yet, after %v", s.c.Timeout),
		Remedy:  "staging continues; send the same archive again to wait for it"}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	v, err := s.c.Record.ReadAll(ctx)
	if err != nil {
		return no
	}
	var lacking []string
	for _, m := range v.Participants() {
		id := string(m.ID)
		r := v.Reports[id]
		if v.Holds(r) {
			continue
		}
		no.Member = cmp.Or(no.Member, id)
		if l := r.Lacks; l != nil && l.Run == v.Run.ID {
			id += " (" + l.Text + ")"
		}
		lacking = append(lacking, id)
	}
	if len(lacking) > 0 {
		no.Message = fmt.Sprintf("the archive has not reached %s after %v", strings.Join(lacking, ", "), s.c.Timeout)
	}
	return no
}
