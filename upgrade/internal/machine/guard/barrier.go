package guard

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/barrier"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// Barrier returns the files that keep older versions from the data of a packaged server.
func (s *Started) Barrier() barrier.Barrier {
	return *cmp.Or(s.barrier.Load(), &barrier.Barrier{})
}

// UseDir makes dir, unless it is "", the directory of the barrier, and records an earlier call of NoWayBack there, also
// one from before the server was packaged. It returns an error if the running binary is barred.
func (s *Started) UseDir(ctx context.Context, dir string) error {
	b := s.Barrier()
	if absolute, err := filepath.Abs(dir); dir != "" && err == nil {
		b.Dir = absolute
	}
	s.barrier.Store(&b)
	target := s.Journal.Now().Target()
	migrated := s.CalledNoWayBack() || target != nil && target.Shut && target.NewVersion == s.Identity.Version
	if err := b.Admit(ctx, s.Identity.Version, s.Program.Digest); err != nil || !migrated {
		return err
	}
	return s.RaiseBarrier(ctx)
}

// RaiseBarrier records NoWayBack in the upgrade directory, if this is a packaged server. One that was not started by
// its predecessor need not have a usable directory.
func (s *Started) RaiseBarrier(ctx context.Context) error {
	b := s.Barrier()
	own := s.Identity.Version
	required := b.From != ""
	possible := b.Dir != "" && binfile.IsSet(s.Identity.Product, binfile.NoUpgrade) && durable.Writable(b.Dir) == nil
	if !required && !possible {
		return nil
	}
	digest, err := s.Program.Digest(ctx)
	if err == nil {
		err = b.Set(barrier.NoWayBack, own, digest, own+" has called NoWayBack")
	}
	if err != nil {
		return fmt.Errorf("upgrade: record NoWayBack in the upgrade directory: %w", err)
	}
	return nil
}

// Irreversible reports whether NoWayBack rules out the rollback target of the binary running. A package may have been
// installed since the last upgrade, so the barrier counts too.
func (s *Started) Irreversible(running archive.Digest) bool {
	j := s.Journal.Now()
	target := j.Target()
	return j.Irreversible(running) || target != nil && s.Barrier().Check(target.OldVersion, target.New, barrier.NoWayBack) != nil
}
