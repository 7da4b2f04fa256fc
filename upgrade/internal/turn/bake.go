package turn

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/bake"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
)

// newBake returns the bake time of the running binary, which is being accepted in the turn own of r; zero if it has none.
func (t *Trial) newBake(ctx context.Context, own tracking.Turn, r tracking.Run) journal.Bake {
	if r.Kind == tracking.KindRollback {
		return journal.Bake{}
	}
	b := journal.Bake{Run: r.Chain(), Program: archive.Digest(own.Digest), Time: r.Rules.BakeTime, Left: r.Rules.BakeTime}
	return t.beginBake(ctx, b, health.Waives(r))
}

// sharedBake is newBake for a member of a fleet that is accepted after the run: it gets the rest of the bake time.
func (t *Trial) sharedBake(ctx context.Context, v decide.View) journal.Bake {
	b := journal.Bake{Program: archive.Digest(v.Local.Program)}
	b.Run, b.Time, b.Left = v.SharedBake()
	return t.beginBake(ctx, b, v.TargetWaivesReadiness())
}

// beginBake completes b; the result is zero if no time is left. With waived, the run did not require readiness.
func (t *Trial) beginBake(ctx context.Context, b journal.Bake, waived bool) journal.Bake {
	if b.Left <= 0 {
		return journal.Bake{}
	}
	b.Version, b.Lapses = t.Started.Identity.Version, time.Now().Add(b.Left+bake.Grace).UTC()
	b.Limit, b.ArgsSum = cmp.Or(max(t.c.Limits.StartLimit, 0), 3), journal.SumArgs(t.Started.Start.Args)
	b.WasReady, b.Running, b.Process = t.journal().WasReady || !waived, true, t.Started.ProcessID
	b.NoWay = t.c.Checker.NoWayBack(ctx)
	return b
}

// NoWayBack says why this machine may not go back to the previous binary unless a person decides so; "" if it may.
func (c *Checker) NoWayBack(ctx context.Context) string {
	target := c.journal().Target()
	switch revoked := c.Trust.Revoked(); {
	case c.c.Machine.StartLimit < 0:
		return "the server's start limit turns automatic rollback off"
	case target == nil:
		return "no previous binary is kept"
	case target.Shut:
		return target.OldVersion + " cannot read the data any more"
	case len(revoked) > 0:
		return fmt.Sprintf("%s was signed by %s, which is not trusted any more", target.OldVersion, strings.Join(revoked, " and "))
	case c.Data.Copies() && c.Data.previousIsEarlier():
		return target.OldVersion + " has an earlier version of the library, and might overwrite the data with the copy"
	case c.c.Readable == nil:
		return ""
	}
	if err := c.readable(ctx, target.OldVersion); err != nil {
		return fmt.Sprintf("%s cannot read the data: %v", target.OldVersion, err)
	}
	return ""
}

// StagedIsEarlier reports whether the binary that r has staged is known to have an earlier version of the library.
func (c *Checker) StagedIsEarlier(ctx context.Context, r tracking.Run) bool {
	rel, err := c.Staging.Release(ctx, r)
	return err == nil && hasEarlierLibrary(ctx, rel, c.Trust.ProgramIn(rel.Release()).Name)
}
