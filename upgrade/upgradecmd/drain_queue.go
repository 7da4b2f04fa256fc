package upgradecmd

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// Drains, and rollbacks that a drain blocks, wait here by repeating their request. The server decides which goes first.

// unreachableLimit is how long a waiting command keeps trying while no server is available. It covers a restart of the
// member that the command talks to.
const unreachableLimit = 5 * time.Minute

// patience returns how long the command waits for an outage to end, which is usually limit. A drain often runs
// unattended, so it uses all of its --timeout.
func (s *session) patience(limit time.Duration) time.Duration {
	if s.cmd.Name() == "drain" {
		return max(limit, s.timeout)
	}
	return limit
}

// repeatWhile repeats request while the server refuses it with reason, is busy, or is briefly unreachable. It prints
// each new cause of the wait, and returns the result of the last request.
func (s *session) repeatWhile(ctx context.Context, reason string, request func(context.Context) error) error {
	pause := s.pauseBetweenRequests()
	shown := ""
	answeredAt := time.Now()
	for {
		err := request(ctx)
		refusal := asRefusal(err)
		if refusal == nil || ctx.Err() != nil { // success, an error that is no refusal, or an interruption
			return err
		}

		switch {
		case refusal.Reason == reason, refusal.Kind == api.Busy:
			answeredAt = time.Now()
		case isConnection(err):
			// The client reports an unreachable server as a refusal too. The member may be restarting, so tolerate
			// that for a while.
			if time.Since(answeredAt) >= s.patience(unreachableLimit) {
				return err
			}
		default:
			return err
		}

		if text := describeWait(refusal); text != shown {
			shown = text
			s.reporter.Line(tracking.Line{At: time.Now().UTC(), Type: "waiting", Text: text})
		}
		if err := wait.For(ctx, pause); err != nil {
			return err
		}
	}
}

// pauseBetweenRequests returns how long to wait before repeating a refused request. Every member may be repeating one,
// so the pause grows with the number of members.
func (s *session) pauseBetweenRequests() time.Duration {
	pause := time.Duration(s.size.Load()) * 20 * time.Millisecond
	return min(max(pause, 250*time.Millisecond), 10*time.Second)
}

// describeWait returns the line for a refusal that makes a command wait. A rollback is urgent, so it gets the
// remedy too.
func describeWait(refusal *api.Refusal) string {
	if refusal.Reason == reasons.Drained {
		return refusal.Message + "; " + refusal.Remedy
	}
	return refusal.Message
}

// requestRollback starts the rollback opt, and returns its ID. It waits while a drained member blocks that. before is the
// status from before the request.
func (s *session) requestRollback(ctx context.Context, c client, before *api.Status,
	opt api.RollbackOptions) (string, error) {
	run, err := c.Rollback(ctx, opt)
	holder := situation.Holder(before.RollingRestart)
	leftOut := holder != "" && situation.HeldMember(before.RollingRestart) == "" && before.Fleet == nil
	if err == nil && leftOut {
		s.warn(term.Clean(holder) + " is drained, and rolls back when it returns")
	}

	blocked := asRefusal(err)
	if blocked == nil || blocked.Reason != reasons.Drained {
		return run, err
	}

	s.onInterrupt("The rollback was waiting: "+term.Clean(describeWait(blocked))+".",
		"Check:  "+s.tree.hint(s.cmd, "status"))
	err = s.repeatWhile(ctx, reasons.Drained, func(ctx context.Context) (err error) {
		run, err = c.Rollback(ctx, opt)
		return err
	})
	return run, err
}
