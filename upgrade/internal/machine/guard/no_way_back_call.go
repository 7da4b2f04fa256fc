package guard

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/barrier"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// NoWayBack durably forbids a rollback from the running binary. It implements upgrade.Started.NoWayBack.
func (s *Started) NoWayBack(ctx context.Context) error {
	if ctx.Err() != nil {
		return fmt.Errorf("upgrade: disable rollback: %w", context.Cause(ctx))
	}
	if err := s.recordNoWayBack(ctx); err != nil {
		return fmt.Errorf("upgrade: disable rollback: %w", err)
	}
	s.noWayBack.Store(true)
	return nil
}

// recordNoWayBack forbids a rollback from the running binary in the journal. It writes nothing if the journal knows of
// no such rollback.
func (s *Started) recordNoWayBack(ctx context.Context) error {
	// The return from a restored binary is a rollback too.
	if s.RestoredOnTrial() {
		if err := s.Journal.Edit((*journal.Journal).EndRestoredTrial); err != nil {
			return err
		}
	}

	// The journal can describe two further rollbacks. One removes New, the binary of the latest turn. The other, Kept,
	// is left from an earlier turn, and removes the binary Kept.New.
	state := s.Journal.Now()
	if state.New == "" && state.Kept == nil {
		return nil
	}

	running, err := s.Program.Digest(ctx)
	if err != nil {
		return err
	}
	hasKeptTarget := state.Kept != nil && running == state.Kept.New
	if running != state.New && !hasKeptTarget {
		return nil // neither rollback would remove the running binary
	}

	return s.Journal.Edit(func(j *journal.Journal) {
		if running == j.New { // the latest turn has installed this binary
			j.NoWayBack = true
			j.Unreadable = "" // if set, Unreadable would make NoWayBack temporary
		}
		if j.Kept != nil && running == j.Kept.New {
			// An earlier turn has installed this binary. Shut forbids the rollback that is left from that turn.
			shut := *j.Kept
			shut.Shut = true
			j.Kept = &shut
		}
	})
}

// CalledNoWayBack reports whether the application has made its upgrade irreversible by calling NoWayBack in this
// process.
func (s *Started) CalledNoWayBack() bool { return s.noWayBack.Load() }

// Irreversible reports whether NoWayBack rules out the rollback target of the binary whose digest is running.
func (s *Started) Irreversible(running archive.Digest) bool {
	state := s.Journal.Now()
	if state.Irreversible(running) {
		return true
	}

	// A package may have been installed since the last upgrade, so the barrier counts too.
	target := state.Target()
	if target == nil {
		return false
	}
	return s.Barrier().Check(target.OldVersion, target.New, barrier.NoWayBack) != nil
}
