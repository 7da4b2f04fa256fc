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

// write durably stores data as the journal of p. Counting starts and rolling back must work even if the disk fills up
// after the swap, so write creates a spare file of the same size beforehand. On a full disk it writes into the spare
// and exchanges the two files.
func (j Journal) write(p binfile.Program, data []byte) (err error) {
	path := binfile.JournalPath(p)
	spare := binfile.SparePath(p)
	if j.InFlight() {
		info, serr := os.Lstat(spare)
		if errors.Is(serr, fs.ErrNotExist) || serr == nil && info.Mode().IsRegular() && info.Size() < int64(len(data)) {
			defer func() {
				if err != nil { // a failed write leaves no new file behind
					_ = binfile.RemoveOwn(spare)
				}
			}()
			serr = durable.MakeSpare(spare, len(data), 0o600)
			// In later phases, proceeding without a spare is the lesser risk.
			if serr != nil && j.Phase == PhaseClaimed {
				return serr
			}
		}
	}
	err = durable.WriteFile(path, data, 0o600)
	if durable.IsNoSpace(err) && !errors.Is(err, durable.ErrUnsynced) {
		switch e := durable.WriteSpare(path, spare, data); {
		case e == nil:
			err = nil
		case !errors.Is(e, fs.ErrNotExist):
			err = errors.Join(err, e)
		}
	}
	if err == nil && !j.InFlight() {
		_ = binfile.RemoveOwn(spare) // the next start sweeps it
	}
	return err
}
