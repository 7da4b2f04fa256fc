package binfile

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io/fs"
	"os"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
)

// A Stamp holds the metadata needed to detect a change to a file without reading it.
type Stamp struct {
	Inode   uint64    `json:"inode"`
	Size    int64     `json:"size"`
	Written time.Time `json:"written"`
	Changed time.Time `json:"changed,omitzero"` // ctime; if zero, only reading the file shows that it is unchanged
}

// StampOf returns the Stamp of the file described by i, for detecting later changes.
func StampOf(i durable.Info) Stamp {
	return Stamp{Inode: i.Inode, Size: i.Size, Written: i.Written.UTC(), Changed: i.Changed.UTC()}
}

// Settle is longer than the timestamp granularity of any file system. A file that changed more recently could change
// again and keep the same timestamp.
const Settle = 20 * time.Millisecond

// Settled returns s with its ctime cleared if that is so close to now that a further change could go undetected.
// Without a ctime, the stamp cannot prove that the file is unchanged, so callers read the file instead.
func (s Stamp) Settled(now time.Time) Stamp {
	if d := now.Sub(s.Changed); d < Settle {
		s.Changed = time.Time{}
	}
	return s
}

// File reports whether i describes the stamped file, with the same size and modification time.
func (s Stamp) File(i durable.Info) bool {
	return s.Inode != 0 && s.Inode == i.Inode && s.Size == i.Size && s.Written.Equal(i.Written)
}

// Untouched reports whether i describes the stamped file, with neither content nor metadata changed.
func (s Stamp) Untouched(i durable.Info) bool {
	return s.File(i) && !s.Changed.IsZero() && s.Changed.Equal(i.Changed)
}

// NotRegularError returns the error for a directory, link or special file that occupies a path the upgrade needs.
func NotRegularError(path string, mode fs.FileMode) error {
	return fmt.Errorf("%s is not a regular file (%v), and blocks the upgrade; move it away: %w", path, mode, fs.ErrExist)
}

// RemoveOwn removes the regular file at path, if it exists. Anything else was not created by the library, so it stays
// and causes an error.
func RemoveOwn(path string) error {
	info, err := os.Lstat(path)
	if err == nil && !info.Mode().IsRegular() {
		return NotRegularError(path, info.Mode())
	}
	if err == nil {
		err = os.Remove(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

type digester struct{ hash.Hash }

// NewHash returns a SHA-256 hash whose Digest method formats the sum as an archive.Digest.
func NewHash() digester { return digester{sha256.New()} }

func (h digester) Digest() archive.Digest {
	return archive.Digest("sha256:" + hex.EncodeToString(h.Sum(nil)))
}
