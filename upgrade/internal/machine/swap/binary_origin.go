package swap

import (
	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A Pair identifies the old and new binaries of one replacement, by digest and by file stamp.
type Pair struct {
	Old, New         archive.Digest
	OldFile, NewFile binfile.Stamp
}

// An Origin classifies a file as the old or new binary of a [Pair], or neither.
type Origin string

const (
	Missing   Origin = "none" // there is no file
	OldBinary Origin = "old"
	NewBinary Origin = "new"
	Foreign   Origin = "other"
)

// Origin determines whether the file described by info is the old binary, the new binary or neither. It calls digest
// only if inode, size and time do not decide, because hashing takes longer than starting a server.
func (p Pair) Origin(info durable.Info, digest func() (archive.Digest, error)) (Origin, error) {
	// The file stamps (inode, size and time) can decide only between binaries that differ. Identical binaries go on to
	// the digest, which counts both as the new one.
	if p.Old != p.New {
		if p.NewFile.File(info) {
			return NewBinary, nil
		}
		if p.OldFile.File(info) {
			return OldBinary, nil
		}
	}

	sum, err := digest()
	switch {
	case err != nil:
		return Foreign, err
	case sum == p.New:
		return NewBinary, nil
	case sum == p.Old:
		return OldBinary, nil
	}
	return Foreign, nil
}
