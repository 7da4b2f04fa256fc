package guard

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/barrier"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// Barrier returns the files that keep older versions from the data of a packaged server.
func (s *Started) Barrier() barrier.Barrier {
	if b := s.barrier.Load(); b != nil {
		return *b
	}
	return barrier.Barrier{}
}

// UseDir makes dir, unless it is "", the directory of the barrier, and records an earlier call of NoWayBack there, also
// one from before the server was packaged. It returns an error if the running binary is barred.
func (s *Started) UseDir(ctx context.Context, dir string) error {
	files := s.Barrier()
	absolute, err := filepath.Abs(dir)
	if dir != "" && err == nil {
		files.Dir = absolute
	}
	s.barrier.Store(&files)

	target := s.Journal.Now().Target()
	calledEarlier := target != nil && target.Shut && target.NewVersion == s.Identity.Version
	migrated := s.CalledNoWayBack() || calledEarlier

	if err := files.Admit(ctx, s.Identity.Version, s.Program.Digest); err != nil {
		return err
	}
	if migrated {
		return s.RaiseBarrier(ctx)
	}
	return nil
}

// RaiseBarrier records NoWayBack in the upgrade directory, if this is a packaged server.
func (s *Started) RaiseBarrier(ctx context.Context) error {
	// A server that was not started by its predecessor need not have a usable directory.
	files := s.Barrier()
	startedByPredecessor := files.From != ""
	packaged := files.Dir != "" && binfile.IsSet(s.Identity.Product, binfile.NoUpgrade)
	usable := packaged && durable.Writable(files.Dir) == nil
	if !startedByPredecessor && !usable {
		return nil
	}

	version := s.Identity.Version
	digest, err := s.Program.Digest(ctx)
	if err == nil {
		err = files.Set(barrier.NoWayBack, version, digest, version+" has called NoWayBack")
	}
	if err != nil {
		return fmt.Errorf("upgrade: record NoWayBack in the upgrade directory: %w", err)
	}
	return nil
}
