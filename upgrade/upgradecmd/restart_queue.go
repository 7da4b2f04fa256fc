package upgradecmd

import (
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

// requestRestart begins the rolling restart that opts describes as soon as no other is in progress, or joins one that
// does the same. On entry, *now is the status from before the request. On success, *now has the restart to watch.
func (s *session) requestRestart(ctx context.Context, c client, now *api.Status, opts api.RestartOptions) error {
	initialID := lastRestart(now) // the ID of the latest restart when this command began, or "none"
	beganStale := now.Stale
	for {
		other := now.RollingRestart            // the latest restart, or nil
		isNew := lastRestart(now) != initialID // that restart is newer than this command

		// Join a restart that does the same, unless the first status was stale and so cannot be relied on.
		if other.InProgress() && !beganStale && fulfills(other, &opts, isNew) {
			return nil
		}

		// Wait for the other restart. If it has already failed, waitForRestart returns that failure at once.
		failedMeanwhile := isNew && !situation.RestartSucceeded(other)
		restartsHeld := situation.RestartsMember(opts.Members, situation.HeldMember(other))
		blocked := other.InProgress() && !restartsHeld
		if blocked || failedMeanwhile {
			if err := s.waitForRestart(ctx, c, now); err != nil {
				return err
			}
			continue
		}

		// Follows makes the server refuse the request if another restart has begun meanwhile.
		opts.Follows = lastRestart(now)
		err := s.sendRestart(ctx, c, now, opts)
		if err == nil {
			return nil
		}
		// If another restart came first, this updates *now and returns nil, so that the loop queues behind it.
		if err := s.queueAfterRefusal(ctx, c, now, &opts, err); err != nil {
			return err
		}
	}
}

// sendRestart sends the request opts. On success, it puts the new restart into *now.
func (s *session) sendRestart(ctx context.Context, c client, now *api.Status, opts api.RestartOptions) error {
	s.onInterrupt("Whether it was started is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
	id, err := c.Restart(ctx, opts)
	if err != nil {
		return err
	}

	now.Revision++ // the watch must ignore answers from before the request
	series := situation.NextSeries(now.RollingRestart, id)
	now.RollingRestart = &tracking.Restart{ID: id, Series: series, Installed: opts.Installed}
	return nil
}

// queueAfterRefusal decides how to go on after the request opts has failed with refused. If another restart came first,
// which can cause any refusal, it updates *now so that the command queues behind that restart, and returns nil.
// Otherwise it returns the command's error.
func (s *session) queueAfterRefusal(ctx context.Context, c client, now *api.Status, opts *api.RestartOptions,
	refused error) error {
	if final := s.finalRestartError(refused); final != nil {
		return final
	}

	later, err := c.Status(ctx)
	if err != nil {
		return refused
	}
	if later.RollingRestart == nil || later.RollingRestart.ID == opts.Follows { // no other restart has begun
		return refused
	}
	if missedFailure(now.RollingRestart, later.RollingRestart) { // a command does not continue after a failure
		return refused
	}

	*now = later
	return nil
}

// finalRestartError returns the command's error if a request has failed with err for good. It returns nil if
// another restart may have caused err.
func (s *session) finalRestartError(err error) error {
	refusal := asRefusal(err)
	if refusal == nil {
		return err
	}
	if isConnection(refusal) { // the restart may have begun nevertheless
		return &advised{Refusal: refusal, next: s.tree.hint(s.cmd, "status", "--watch")}
	}
	return nil
}

// missedFailure reports whether a restart that this command has not seen has failed between earlier and later. That is
// so if earlier has succeeded, but later does not continue its series.
func missedFailure(earlier, later *tracking.Restart) bool {
	if later.Series == "" || !situation.RestartSucceeded(earlier) {
		return false
	}
	return later.Series != situation.NextSeries(earlier, "")
}

// lastRestart returns the value of api.RestartOptions.Follows for a caller that has seen s.
func lastRestart(s *api.Status) string {
	if s.RollingRestart == nil {
		return "none"
	}
	return s.RollingRestart.ID
}

// fulfills reports whether restart, which is in progress, makes the request opts unnecessary: it has the same options,
// and restarts each member after the request was made. isNew means that restart itself began after the request.
func fulfills(restart *tracking.Restart, opts *api.RestartOptions, isNew bool) bool {
	if restart.Drain || restart.Wish != tracking.Go { // a drain, or a restart that is being paused or cancelled
		return false
	}
	sameOptions := restart.Installed == opts.Installed && restart.Stagger == opts.Stagger
	if !sameOptions || !slices.Equal(restart.Named, opts.Members) {
		return false
	}
	return isNew || hasTouchedNoMember(restart)
}

// hasTouchedNoMember reports whether no member has acted on restart yet. A member whose turn is Granted has not, except
// in a restart into the installed file, where it may already have read that file.
func hasTouchedNoMember(restart *tracking.Restart) bool {
	if restart.Done != 0 {
		return false
	}
	if restart.Turn == nil {
		return true
	}
	return restart.Turn.State == tracking.Granted && !restart.Installed
}

// waitForRestart waits for the end of another caller's restart in *now, which it updates. It returns an error unless
// that restart has succeeded.
func (s *session) waitForRestart(ctx context.Context, c client, now *api.Status) error {
	name := term.Clean(situation.RestartName(now.RollingRestart))
	s.done("waiting", "for the "+name+"; this command continues only if that finishes", nil)
	awaited := "other restart"
	var howItEnds []string
	if member := term.Clean(situation.DrainedMember(now.RollingRestart)); member != "" {
		awaited = "drain of " + member
		howItEnds = []string{
			"That drain ends when " + member + " has restarted and is healthy.",
			"If its reboot is called off:  " + s.tree.hint(s.cmd, "cancel"),
		}
	}
	repeat := "This command has changed nothing. Repeat it after the " + awaited + "."
	s.onInterrupt(append([]string{repeat}, howItEnds...)...)

	err := s.followRestart(ctx, c, now)
	// A restart that is cancelled during its last member's turn still finishes, but does not count as a success here.
	if err == nil && now.RollingRestart.Wish == tracking.Cancel {
		err = &ExitError{Code: CodeCancelled, Err: &api.Refusal{
			Kind:    api.Conflict,
			Reason:  reasons.Cancelled,
			Message: "the " + awaited + " was cancelled",
			Remedy:  "repeat this command if it is still wanted",
		}}
	}

	if err != nil && ctx.Err() == nil {
		s.warn("this command has changed nothing, because the " + awaited + " has failed, or met a cancellation or " +
			"rollback; repeat it if it is still wanted")
	}
	return err
}

// awaitRestart waits until no rolling restart is in progress, and returns the status at that point. It is called before
// every upgrade.
func (s *session) awaitRestart(ctx context.Context, c client, now api.Status) (api.Status, error) {
	if s.ignoresDrain(&now) { // check and plan do not wait for a drain, which may last for hours
		return now, nil
	}
	if !situation.BlocksUpgrades(now.RollingRestart) {
		return now, nil
	}

	for {
		err := s.waitForRestart(ctx, c, &now)
		if err != nil {
			return now, err
		}

		// Pause, so that any restart that was waiting too can begin before this upgrade.
		_ = wait.For(ctx, queueGrace) // Status reports the end of ctx
		now, err = c.Status(ctx)
		if err != nil {
			return now, err
		}

		// The upgrade may go ahead if the server reports no restart, or the latest one has succeeded.
		if now.RollingRestart == nil || situation.RestartSucceeded(now.RollingRestart) {
			return now, nil
		}
		// Another restart has begun meanwhile. The next round waits for it, or reports its failure.
	}
}

// ignoresDrain reports whether now shows a drain that this command does not wait for. A drain may last for hours, and
// the check and plan commands only report what would happen at present.
func (s *session) ignoresDrain(now *api.Status) bool {
	onlyReports := s.cmd.Name() == "check" || s.cmd.Name() == "plan"
	return onlyReports && situation.DrainedMember(now.RollingRestart) != ""
}

// replacedRestart finds out how the restart in *now has ended, after the watch got refusal because the record
// no longer has it. If it has succeeded, *now becomes the current status.
func (s *session) replacedRestart(ctx context.Context, c client, now *api.Status, refusal *api.Refusal) error {
	later, err := c.Status(ctx)
	next := later.RollingRestart
	sameSeries := next != nil && next.Series != "" && next.Series == now.RollingRestart.Series
	if err != nil || !sameSeries {
		return &unknownError{lines: []string{refusal.Message, "  Check:  " + s.tree.hint(s.cmd, "status")}, err: refusal}
	}

	*now = later
	s.setFinalStatus(later)
	s.printText(func(term.View) []string {
		return []string{"Result: the restart has finished, and another has followed it"}
	})
	return nil
}
