package journal

import (
	"errors"
	"io/fs"
	"os"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// paddedSize is the size to a multiple of which the journal is padded while a rollback may become necessary. It leaves
// ample space for recording a failure.
const paddedSize = 8 << 10

// InFlight reports whether a local rollback may become necessary, because a turn or observation is in progress.
func (j Journal) InFlight() bool {
	return !j.Idle() || j.Bake.Watches(j.Bake.Version)
}

// write durably stores data as the journal of p.
func (j Journal) write(p binfile.Program, data []byte) error {
	path := binfile.JournalPath(p)
	spare := binfile.SparePath(p)

	// A rollback must be able to write the journal even on a full disk, so a spare file reserves the space in advance.
	createsSpare := j.InFlight() && needsNewSpare(spare, len(data))
	if createsSpare {
		err := durable.MakeSpare(spare, len(data), 0o600)
		if err != nil && j.Phase == PhaseClaimed {
			// The binary is not replaced yet, so the upgrade can stop safely. Later, going on is the lesser risk.
			_ = binfile.RemoveOwn(spare)
			return err
		}
	}

	if err := writeOrUseSpare(path, spare, data); err != nil {
		if createsSpare {
			_ = binfile.RemoveOwn(spare) // a failed write leaves no new file behind
		}
		return err
	}

	if !j.InFlight() { // no rollback can need the spare any more
		_ = binfile.RemoveOwn(spare) // if this fails, the next start sweeps it
	}
	return nil
}

// needsNewSpare reports whether the file spare is missing, or too small for size bytes.
func needsNewSpare(spare string, size int) bool {
	info, err := os.Lstat(spare)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return info.Mode().IsRegular() && info.Size() < int64(size)
}

// writeOrUseSpare durably writes data to path. On a full disk it writes into the file spare, and exchanges the two.
func writeOrUseSpare(path, spare string, data []byte) error {
	err := durable.WriteFile(path, data, 0o600)
	foundNoSpace := durable.IsNoSpace(err) && !errors.Is(err, durable.ErrUnsynced)
	if !foundNoSpace {
		return err
	}

	spareErr := durable.WriteSpare(path, spare, data)
	switch {
	case spareErr == nil:
		return nil
	case errors.Is(spareErr, fs.ErrNotExist): // there is no spare
		return err
	default:
		return errors.Join(err, spareErr)
	}
}
