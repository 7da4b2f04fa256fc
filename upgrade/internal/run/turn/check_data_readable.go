package turn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// checkData returns a refusal unless the old version of target can read the current data. With restore, the Readable
// hook is not asked, and the pre-upgrade copy must be restorable instead. skip lists the checks to skip.
func (c *Checker) checkData(ctx context.Context, v *decide.View, target journal.RollbackTarget,
	restore bool, skip []string) *api.Refusal {
	to := target.OldVersion
	barrier := c.Started.Barrier().Check(to, "")
	facts := reversal.Facts{reversal.Migrated: target.Shut, reversal.Barrier: barrier != nil}

	unvouched := c.CheckVouched(ctx, v, to, skip)
	facts[reversal.Unvouched] = unvouched != nil && !restore

	// The hook may be slow, so it is asked only if nothing else forbids the rollback.
	var hookErr error
	asksHook := !restore && c.c.Readable != nil
	if asksHook && reversal.Decide(facts, reversal.OnRequest).Allows() {
		hookErr = c.readable(ctx, to)
		hangs := hookTimedOut(hookErr)
		facts[reversal.Unanswered] = hangs
		facts[reversal.Unreadable] = hookErr != nil && !hangs
	}

	switch reversal.Decide(facts, reversal.OnRequest).Reason {
	case reversal.Migrated:
		why := fmt.Sprintf("has data that %s cannot read any more, according to %s", to, target.NewVersion)
		return c.refuse(reasons.DataNotReadable, why, rollForward)
	case reversal.Barrier:
		return c.refuse(reasons.DataNotReadable, "has data that "+to+" cannot read: "+barrier.Error(), rollForward)
	case reversal.Unvouched:
		return unvouched
	case reversal.Unanswered:
		why := fmt.Sprintf("cannot check whether %s can read the data: %v", to, hookErr)
		return c.refuse(reasons.DataNotReadable, why,
			"its Readable hook hangs: restart that server and repeat the rollback, or stop it and use put-back")
	case reversal.Unreadable:
		refusal := c.refuse(reasons.DataNotReadable, "has data that "+to+" cannot read", c.remedyForData(v, to))
		refusal.Err = hookErr
		return refusal
	}
	if !restore {
		return nil
	}
	return c.Data.mayRestore(v, to)
}

// CheckVouched returns a refusal if this member has a database of which neither a hook nor the operator, by skip,
// confirms that the version to can read it.
func (c *Checker) CheckVouched(ctx context.Context, v *decide.View, to string, skip []string) *api.Refusal {
	c.Data.scan()
	databases := c.Data.unvouched(ctx, to)
	if databases == "" || slices.Contains(c.skipped(skip), api.CheckDataReadable) {
		return nil
	}

	why := fmt.Sprintf("has no hook that confirms that %s can read %s (if you know that it can, add --skip-check %s)",
		to, databases, api.CheckDataReadable)
	return c.refuse(reasons.DataNotReadable, why, c.remedyForData(v, to))
}

// remedyForData returns the remedy for data that the version to must not open. It offers to restore the copy of the
// data, if that is possible.
func (c *Checker) remedyForData(v *decide.View, to string) string {
	if c.Data.mayRestore(v, to) != nil {
		return rollForward
	}
	return "roll back with the copy of the data, and move later writes aside: rollback --restore-data; or " + rollForward
}

// Unreadable returns why the previous binary could not read the data if the binary on trial were rolled back, or "" if
// it could. known is false if that could not be determined.
func (c *Checker) Unreadable(ctx context.Context) (why string, known bool) {
	// If the data were copied before the trial, the previous binary can always start with that copy. Replicated data
	// are never restored from one.
	if c.Data.Copies() {
		members, err := c.Cluster.Members(ctx)
		if !replicated(&decide.View{Self: c.Self, Members: members}) {
			if c.Data.hasReadable() { // its answer decides whether the copy is restored
				c.AskReadable(ctx, c.journal().OldVersion)
			}
			return "", err == nil
		}
	}
	return c.AskReadable(ctx, c.journal().OldVersion)
}

// AskReadable asks the application's Readable hook whether version can read the current data, and returns why not, or
// "". known is false if there is no reliable answer now, for example because the hook timed out.
func (c *Checker) AskReadable(ctx context.Context, version string) (why string, known bool) {
	if c.journal().Escaped {
		// The running binary was installed because the old one crashed on a log entry. That crash decides the answer.
		return c.whyUnreadableAfterEscape(ctx, version)
	}
	if c.c.Readable == nil {
		return "", true
	}

	err := c.readable(ctx, version)
	if ctx.Err() == nil && !c.Started.OutOfDescriptors() {
		c.noteVouched(version, err == nil)
	}
	if err == nil {
		return "", ctx.Err() == nil // an answer is unreliable once ctx has ended
	}

	saved := c.journal()
	if c.Started.OutOfDescriptors() {
		// The hook could not open the data, so its last answer stands.
		return cmp.Or(saved.Unreadable, saved.Bake.NoRollback), false
	}

	// The hook's error is a real objection only if the call was neither canceled nor timed out.
	why = fmt.Sprintf("%s cannot read the data: %v", version, err)
	return why, ctx.Err() == nil && !hookTimedOut(err)
}

// whyUnreadableAfterEscape answers in place of the Readable hook, if the running binary was installed because version
// crashed on an entry of the log. The crash is known to be the fault of version once the running binary has caught up,
// and has thus applied that entry.
func (c *Checker) whyUnreadableAfterEscape(ctx context.Context, version string) (why string, known bool) {
	if !c.Health.CaughtUp(ctx, 0) {
		return "", false
	}
	return version + " crashes on an entry of the log", true
}

// hookTimedOut reports whether err means that a hook gave no answer within its time limit.
func hookTimedOut(err error) bool {
	return errors.Is(err, cutoff.ErrAbandoned) || errors.Is(err, context.DeadlineExceeded)
}

// noteObjection records in the journal whether the Readable hook has just found that version cannot read the data.
func (c *Checker) noteObjection(version string, objects bool) {
	saved := c.journal()
	unchanged := objects == (saved.ObjectedTo == version)
	inTurn := !saved.Idle() && !c.Started.OnTrial()
	if unchanged || inTurn {
		return
	}

	objectedTo := ""
	if objects {
		objectedTo = version
	}
	if err := c.Started.Journal.Note(func(j *journal.Journal) { j.ObjectedTo = objectedTo }); err != nil {
		c.Log.Warn("cannot record in the journal whether the previous binary can read the data", "error", err)
	}
}

// DataObstacle returns what is known to keep the previous binary from using the data as they are, or nil. Unlike
// checkData, it calls no hook, and takes the last answer instead.
func (c *Checker) DataObstacle(ctx context.Context) *api.DataObstacle {
	saved := c.journal()
	target := saved.Target()
	if target == nil {
		return nil
	}
	version := target.OldVersion

	switch {
	case saved.RefusedBy == version, saved.ObjectedTo == version && c.c.Readable != nil:
		return &api.DataObstacle{Version: version}
	case slices.Contains(c.skipped(nil), api.CheckDataReadable):
		return nil
	case c.Data.unvouched(ctx, version) != "":
		return &api.DataObstacle{Version: version, Unvouched: true}
	}
	return nil
}
