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

// A Stamp tells whether a file was touched, without reading it.
type Stamp struct {
	Inode   uint64    `json:"inode"`
	Size    int64     `json:"size"`
	Written time.Time `json:"written"`
	Changed time.Time `json:"changed,omitzero"` // zero: read the file
}

func StampOf(i durable.Info) Stamp {
	return Stamp{Inode: i.Inode, Size: i.Size, Written: i.Written.UTC(), Changed: i.Changed.UTC()}
}

// Settle is longer than the clock of any file system stands still. A file that
// changed more recently than that could change again and show the same time.
const Settle = 20 * time.Millisecond

// Settled returns the stamp without its time of change if that is too recent to
// prove anything.
func (s Stamp) Settled(now time.Time) Stamp {
	if d := now.Sub(s.Changed); d < Settle {
		s.Changed = time.Time{}
	}
	return s
}

// File reports whether i is the file stamped, with the content it had.
func (s Stamp) File(i durable.Info) bool {
	return s.Inode != 0 && s.Inode == i.Inode && s.Size == i.Size && s.Written.Equal(i.Written)
}

// Untouched reports whether nothing at all was done to it.
func (s Stamp) Untouched(i durable.Info) bool {
	return s.File(i) && !s.Changed.IsZero() && s.Changed.Equal(i.Changed)
}

// NotRegularError is what is said of something that lies where one of our files is to go.
func NotRegularError(path string, mode fs.FileMode) error {
	return fmt.Errorf("%s is not a regular file (%v), and blocks the upgrade; move it away: %w", path, mode, fs.ErrExist)
}

// RemoveOwn removes a file of ours that may not be there. What is no file is not
// ours, and stays.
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

func NewHash() digester { return digester{sha256.New()} }

func (h digester) Digest() archive.Digest {
	return archive.Digest("sha256:" + hex.EncodeToString(h.Sum(nil)))
}
