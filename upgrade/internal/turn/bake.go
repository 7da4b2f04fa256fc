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
	"github.com/leaderlast/leaderlast/upgrade/internal/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
)

// newBake returns the bake time of the running binary, which is being accepted in the turn own of r; zero if it has none.
func (t *Trial) newBake(ctx context.Context, own tracking.Turn, r tracking.Run) journal.Bake {
	if r.Kind == tracking.KindRollback || r.Rules.BakeTime <= 0 {
		return journal.Bake{}
	}
	j, length := t.journal(), r.Rules.BakeTime
	return journal.Bake{
		Run: r.Chain(), Version: t.Started.Identity.Version, Program: archive.Digest(own.Digest),
		Time: length, Left: length, Lapses: time.Now().Add(length + bake.Grace).UTC(),
		Limit: cmp.Or(max(t.c.Limits.StartLimit, 0), 3), ArgsSum: journal.SumArgs(t.Started.Start.Args),
		WasReady: j.WasReady || !health.Waives(r), Running: true, Process: t.Started.ProcessID,
		NoWay: t.c.Checker.NoWayBack(ctx),
	}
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
