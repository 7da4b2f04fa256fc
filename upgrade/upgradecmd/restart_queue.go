package upgradecmd

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// Commands that overlap with a rolling restart wait here. The server keeps no queue, so nothing restarts for a command
// that has ended.

// queueGrace is the head start of waiting restarts over a waiting upgrade, since either would refuse the other.
const queueGrace = 3 * time.Second

// requestRestart begins the restart opt as soon as no other is in progress, or joins one that does the same. *now is
// the status from before the request. On success, it has the restart to watch.
func (s *session) requestRestart(ctx context.Context, c client, now *api.Status, opt api.RestartOptions) error {
	first := lastRestart(now)
	stale := now.Stale
	for {
		r := now.RollingRestart
		isNew := lastRestart(now) != first
		if r.InProgress() && !stale && fulfills(r, &opt, isNew) {
			return nil
		}
		if r.InProgress() || isNew && !situation.RestartSucceeded(r) {
			if err := s.waitForRestart(ctx, c, now); err != nil {
				return err
			}
			continue
		}
		s.onInterrupt("Whether it was started is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
		opt.Follows = lastRestart(now)
		id, err := c.Restart(ctx, opt)
		no := asRefusal(err)
		switch {
		case err == nil: // the watch must ignore answers from before the request
			now.Revision++
			now.RollingRestart = &tracking.Restart{ID: id, Series: situation.NextSeries(r, id), Installed: opt.Installed}
			return nil
		case no == nil:
			return err
		case isConnection(no):
			return &advised{no, s.tree.hint(s.cmd, "status", "--watch"), false}
		case opt.Installed && no.Reason == reasons.BadRequest && !situation.Packaged(now):
			return &api.Refusal{Kind: api.Unsupported, Reason: reasons.EarlierVersion,
				Message: "the running version does not support restart --installed",
				Remedy:  "restart the members through your supervisor this time, one after the other"}
		}
		// Another restart may have come first, and can cause any refusal.
		later, statusErr := c.Status(ctx)
		next := later.RollingRestart
		if statusErr != nil || next == nil || next.ID == opt.Follows {
			return err
		}
		missedFailure := next.Series != "" && situation.RestartSucceeded(r) && next.Series != situation.NextSeries(r, "")
		if missedFailure {
			return err
		}
		*now = later
	}
}

// lastRestart returns the value of api.RestartOptions.Follows for a caller that has seen s.
func lastRestart(s *api.Status) string {
	return cmp.Or(s.RollingRestart, &tracking.Restart{ID: "none"}).ID
}

// fulfills reports whether the restart r, which is in progress, starts each member of opt after that was requested.
// isNew means that r began after the request.
func fulfills(r *tracking.Restart, opt *api.RestartOptions, isNew bool) bool {
	untouched := r.Done == 0 && (r.Turn == nil || r.Turn.State == tracking.Granted && !r.Installed)
	same := !r.Drain && slices.Equal(r.Named, opt.Members) && r.Installed == opt.Installed && r.Stagger == opt.Stagger
	return same && r.Wish == tracking.Go && (isNew || untouched)
}

// waitForRestart waits for the end of another caller's restart in *now, which it updates. It returns an error unless
// that restart has succeeded.
func (s *session) waitForRestart(ctx context.Context, c client, now *api.Status) error {
	name := term.Clean(situation.RestartName(now.RollingRestart))
	s.done("waiting", "for the "+name+"; this command continues only if that finishes", nil)
	kind := situation.RestartKind(now.RollingRestart)
	s.onInterrupt("This command has changed nothing. Repeat it after the other " + kind + ".")

	err := s.followRestart(ctx, c, now)
	if r := now.RollingRestart; err == nil && r.Wish == tracking.Cancel { // during its last turn
		err = &ExitError{CodeCancelled, &api.Refusal{Kind: api.Conflict, Reason: reasons.Cancelled,
			Message: "the other restart was cancelled", Remedy: "repeat this command if it is still wanted"}}
	}
	if err != nil && ctx.Err() == nil {
		s.warn("this command has changed nothing, because the other " + kind + " has failed, or met a cancellation or " +
			"rollback; repeat it if it is still wanted")
	}
	return err
}

// awaitRestart waits until no rolling restart is in progress, and returns the status at that point. It is called before
// every upgrade.
func (s *session) awaitRestart(ctx context.Context, c client, now api.Status) (_ api.Status, err error) {
	// A reservation may last for hours, and these commands only report what would happen now.
	if name := s.cmd.Name(); (name == "check" || name == "plan") && situation.DrainedMember(now.RollingRestart) != "" {
		return now, nil
	}

	for waits := now.RollingRestart.InProgress(); waits && err == nil; {
		if err := s.waitForRestart(ctx, c, &now); err != nil {
			return now, err
		}
		_ = wait.For(ctx, queueGrace) // Status reports the end of ctx
		now, err = c.Status(ctx)
		waits = now.RollingRestart != nil && !situation.RestartSucceeded(now.RollingRestart)
	}
	return now, err
}

// replacedRestart finds out how the restart in *now has ended, after the watch was refused with no because the record
// no longer has it. If it has succeeded, *now becomes the current status.
func (s *session) replacedRestart(ctx context.Context, c client, now *api.Status, no *api.Refusal) error {
	later, err := c.Status(ctx)
	if r := later.RollingRestart; err != nil || r == nil || r.Series == "" || r.Series != now.RollingRestart.Series {
		return &unknownError{[]string{no.Message, "  Check:  " + s.tree.hint(s.cmd, "status")}, no}
	}
	*now = later
	s.setFinalStatus(later)
	s.printText(func(term.View) []string {
		return []string{"Result: the restart has finished, and another has followed it"}
	})
	return nil
}
