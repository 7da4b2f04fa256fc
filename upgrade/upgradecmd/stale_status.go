package upgradecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

const (
	// stalePatience is how long a command waits for a current status. A planned restart of one of two voters, or a
	// failover of the database, makes it stale for a while.
	stalePatience = 30 * time.Second
	// staleRetry is the pause after a stale status.
	staleRetry = 500 * time.Millisecond
)

// showsStale reports whether the command only displays one status. All others act on it, and need a current one.
func (s *session) showsStale() bool {
	return s.cmd.Name() == "status" && !flagBool(s.cmd, "watch")
}

// currentStatus returns the server's status, and waits a while if that is stale. A status is stale if the cluster did
// not respond to the server.
func (c sizedClient) currentStatus(ctx context.Context) (api.Status, error) {
	began := time.Now()
	patience := c.s.patience(stalePatience)
	var outage error // the refusal that came with the last stale status
	for {
		// The client returns a stale status together with a refusal that gives the cause.
		status, err := c.client.Status(ctx)
		refusal := asRefusal(err)
		if err != nil && ctx.Err() != nil && outage != nil { // the command was stopped during a repeated request
			return api.Status{}, fmt.Errorf("%w; given up: %w", outage, context.Cause(ctx))
		}
		if !status.Stale || refusal == nil {
			return status, err
		}
		if c.s.showsStale() { // the command only displays one status, so a stale one will do
			return status, nil
		}

		// The command needs a current status. It fails after its patience ends, or at once with --fresh.
		if flagBool(c.s.cmd, "fresh") || time.Since(began) >= patience {
			return api.Status{}, err
		}

		if outage == nil {
			text := term.Clean(withoutCause(refusal, &status)) + "; waiting up to " + humanize.Span(patience) + "\n"
			c.s.reporter.Aside(func() { _, _ = io.WriteString(c.s.err, text) })
		}
		outage = err
		if cause := wait.For(ctx, staleRetry); cause != nil {
			return api.Status{}, fmt.Errorf("%w; given up: %w", err, cause)
		}
	}
}

// withoutCause returns the message of refusal without the error of the store, which is too long to be printed twice.
// status is one that the server has sent.
func withoutCause(refusal *api.Refusal, status *api.Status) string {
	if refusal.Reason != reasons.RecordUnavailable {
		return refusal.Message
	}
	member := cmp.Or(refusal.Member, status.ObservedBy)
	if status.Fleet != nil {
		return member + " cannot reach the database"
	}
	return member + " cannot reach the record of the upgrade"
}

// recordUnavailable reports whether err is the answer of a server that cannot reach its database or record.
func recordUnavailable(err error) bool {
	refusal := asRefusal(err)
	return refusal != nil && refusal.Reason == reasons.RecordUnavailable
}

// cutOffRefusal returns the refusal in err if it reports a lost quorum, database or record, and otherwise nil.
func cutOffRefusal(err error) *api.Refusal {
	if refusal := asRefusal(err); refusal != nil && (refusal.Reason == reasons.NoQuorum || recordUnavailable(err)) {
		return refusal
	}
	return nil
}
