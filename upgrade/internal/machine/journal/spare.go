package journal

import (
	"errors"
	"io/fs"
	"os"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// paddedSize is what the journal takes up while a program may have to be put
// back, or a multiple of it: ample for all that it comes to say then.
const paddedSize = 8 << 10

// InFlight reports whether it may become necessary to put a program back.
func (j Journal) InFlight() bool {
	return !j.Idle() || j.Bake.Watches(j.Bake.Version)
}

// write writes data durably, on a full disk as well. The journal has to count the
// starts of the new program, and to say that the old one is put back, even if the disk
// fills up after the swap. So there is a second file of the same size from before the
// swap on: the journal is written into that, and the two change places.
func (j Journal) write(p binfile.Program, data []byte) (err error) {
	path, spare := binfile.JournalPath(p), binfile.SparePath(p)
	if j.InFlight() {
		info, serr := os.Lstat(spare)
		if errors.Is(serr, fs.ErrNotExist) || serr == nil && info.Mode().IsRegular() && info.Size() < int64(len(data)) {
			defer func() {
				if err != nil { // the journal is as it was, and so is what lies beside it
					_ = binfile.RemoveOwn(spare)
				}
			}()
			serr = durable.MakeSpare(spare, len(data), 0o600)
			if serr != nil && j.Phase == PhaseClaimed { // later it is better than nothing to go on without
				return serr
			}
		}
	}
	err = durable.WriteFile(path, data, 0o600)
	if durable.NoRoom(err) && !errors.Is(err, durable.ErrUnsynced) {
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
