package putback

import (
	"context"
	"errors"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// planAccepted plans the manual rollback of a binary that has passed its trial. It sets p.From to the installed
// version, and p.To to the kept version that to selects, by default the previous one.
func (p *Plan) planAccepted(ctx context.Context, s *guard.Started, f journal.Found, to string) error {
	st, err := readInventory(ctx, s, f)
	if err != nil {
		return err
	}
	k, err := st.choose(to)
	p.From = st.version
	p.To = k.version
	return err
}

// fromPrevious makes swap.KeepVersion preserve the previous binary rather than the installed one.
const fromPrevious = true

// replaceAccepted exchanges the accepted binary with the kept binary of version p.To. by names the operator. It returns
// the new path of the removed binary, or "" if that could not be kept. The server must be suspended (SIGSTOP), so that
// it cannot write the journal.
func (p *Plan) replaceAccepted(ctx context.Context, by string) (keptAt string, err error) {
	started, found, err := inspect(p.Program)
	if err != nil {
		return "", err
	}
	defer started.Program.Close()

	// The server may have changed the files since the plan was made, so check them again. A binary that a rollback has
	// restored (StartRolledBack) counts as accepted, because it is not on trial.
	recovery := found.Recovery()
	accepted := recovery == journal.StartServes || recovery == journal.StartRolledBack
	if !p.inPlace() || !accepted {
		return "", errChanged
	}

	inv, err := readInventory(ctx, started, found)
	if err != nil {
		return "", err
	}
	chosen, err := inv.choose(p.To)
	if err != nil {
		return "", err
	}
	target := journal.RollbackTarget{
		Old:        chosen.digest, // the binary to restore
		OldVersion: chosen.version,
		New:        inv.digest, // the installed binary, which is removed
		NewVersion: inv.version,
	}

	// An exchange can install only the previous binary. A binary that is stored under a versioned name must therefore
	// become the previous one.
	if chosen.named {
		if err := inv.makePrevious(ctx, target); err != nil {
			return "", err
		}
	}

	// Give the chosen binary a versioned name too, because a later put-back can learn its version only from that name.
	// A failure here must not prevent the rollback.
	_ = swap.KeepVersion(inv.files, ctx, binfile.VersionOf(chosen.version, chosen.digest), fromPrevious)

	return p.exchange(ctx, inv, target, by)
}

// exchange records a rollback to target in the journal, and replaces the installed binary with the previous one. by
// names the operator. It returns the new path of the removed binary, or "" if that could not be kept.
func (p *Plan) exchange(ctx context.Context, st *inventory, target journal.RollbackTarget,
	by string) (keptAt string, err error) {
	program := st.files.Program

	// Write the journal first, so that the next start can finish an interrupted exchange.
	why := journal.CauseOperator.Failure("failed after it was accepted, and %s%s", journal.EndedBy, by)
	revoked := st.journal.Revoked(target, why)
	revoked.NewFile = p.file
	if err := revoked.Save(program); err != nil {
		return "", err
	}
	if err := swap.Exchange(st.files, ctx, revoked.Binaries()); err != nil {
		if p.inPlace() { // the binary was not replaced, so restore the journal too, and the frozen server can resume
			return "", errors.Join(err, st.journal.Save(program))
		}
		return "", err
	}

	// Keep the removed binary as the previous one, if possible.
	if kept, _ := swap.KeepTarget(st.files, ctx, revoked.Binaries()); !kept {
		return "", nil
	}

	// The server may also have kept the removed binary under a versioned name. That name would make it a rollback
	// target, so only the names of other binaries stay.
	isOtherBinary := func(v binfile.Version) bool { return !v.Is(st.digest) }
	_ = swap.DropVersions(st.files, isOtherBinary)
	return program.PreviousPath(), nil
}

// makePrevious makes target.Old, which is kept under a versioned name, the previous binary, which is the file that a
// rollback installs. The current previous binary gets a versioned name first.
func (st *inventory) makePrevious(ctx context.Context, target journal.RollbackTarget) error {
	if first := st.kept[0]; !first.named {
		displaced := binfile.VersionOf(first.version, first.digest)
		if err := swap.KeepVersion(st.files, ctx, displaced, fromPrevious); err != nil {
			return err
		}
	}
	// Update the journal first: after an interruption, the next call still finds the kept file and finishes the job.
	st.journal = st.journal.WithTarget(&target)
	if err := st.journal.Save(st.files.Program); err != nil {
		return err
	}
	return swap.RecallVersion(st.files, ctx, binfile.VersionOf(target.OldVersion, target.Old))
}
