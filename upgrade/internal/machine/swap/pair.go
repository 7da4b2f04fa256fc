package swap

import (
	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A Pair is the two programs of one replacement, and the files that held them.
type Pair struct {
	Old, New         archive.Digest
	OldFile, NewFile binfile.Stamp
}

// Origin says whose bytes a file holds, as a pair knows them.
type Origin string

const (
	Missing    Origin = "none" // there is no file
	OldProgram Origin = "old"
	NewProgram Origin = "new"
	Foreign    Origin = "other"
)

// Origin says whose bytes are those of the file info. They are read only if it is
// none of the two files that the pair knows by inode, size and time: a digest
// takes longer than the start of a server.
func (p Pair) Origin(info durable.Info, digest func() (archive.Digest, error)) (Origin, error) {
	switch {
	case p.Old == p.New: // nothing to tell apart
	case p.NewFile.File(info):
		return NewProgram, nil
	case p.OldFile.File(info):
		return OldProgram, nil
	}
	switch d, err := digest(); {
	case err != nil:
		return Foreign, err
	case d == p.New:
		return NewProgram, nil
	case d == p.Old:
		return OldProgram, nil
	}
	return Foreign, nil
}
