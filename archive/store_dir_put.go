package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/afero"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/sched"
)

const (
	tempPrefix = "put-"
	// staleAfter is the age at which an unmodified temporary file counts as abandoned, if files cannot be locked. An
	// idle upload times out far earlier.
	staleAfter = time.Hour

	createTries = 10
)

// Put stores the content of r as a blob, as [Store] describes. It hashes the content while it writes it, and holds only
// a buffer in memory. ctx is checked between reads, so the caller must interrupt a Read that blocks. If the disk is
// full, the error wraps syscall.ENOSPC, and the partial file is removed.
func (d *Dir) Put(ctx context.Context, want Digest, r io.Reader) (Digest, error) {
	if want != "" && !want.Valid() {
		return "", fmt.Errorf("archive: put %.80q: not a digest: %w: %w", string(want), fs.ErrInvalid, ErrDigest)
	}
	got, err := d.put(ctx, want, r)
	if err == nil {
		return got, nil
	}

	what := cmp.Or(string(want), "blob")
	if noSpace(err) {
		if !errors.Is(err, syscall.ENOSPC) {
			err = fmt.Errorf("%w: %w", err, syscall.ENOSPC)
		}
		return "", fmt.Errorf("archive: put %s: the disk is full; free up space under %s: %w", what, d.path, err)
	}
	return "", fmt.Errorf("archive: put %s: %w", what, err)
}

// put stores the content of r as a blob, and returns its digest, which must equal want unless that is empty. It writes
// and syncs a temporary file, and renames that into place.
func (d *Dir) put(ctx context.Context, want Digest, r io.Reader) (got Digest, err error) {
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}

	f, tempPath, locked, err := d.create() // locked is false if the file system has no locks
	if err != nil {
		return "", err
	}

	published := false
	defer func() { // also if r panics
		if !published {
			f.Close()
			d.remove(tempPath)
		}
	}()

	// Start flushing to disk during the copy, but only for an os.File: others may not support Sync during a Write.
	var w durable.SyncWriter = f
	if onDisk, ok := f.(*os.File); ok {
		behind := durable.NewWriteBehind(onDisk)
		defer behind.Wait()
		w = behind
	}
	sum, err := copyHashing(ctx, w, sched.Yielding(r))
	if err != nil {
		return "", err
	}
	got = digestOfSum(sum)
	if want != "" {
		if err := compare(want, got); err != nil {
			return "", err
		}
	}

	// The kernel reports a write-back error only once, so discard the file instead of retrying Sync.
	if err := w.Sync(); err != nil {
		return "", err
	}

	// A locked file stays open until it is published, because its lock keeps Sweep from removing it.
	// A file without a lock has no reason to stay open.
	if !locked {
		if err := f.Close(); err != nil {
			return "", err
		}
	}

	if err := d.publish(tempPath, got); err != nil {
		return "", err
	}
	published = true
	if locked {
		f.Close() // the lock is no longer needed, and Sync has already reported any write error
	}
	return got, nil
}

// create creates a temporary file, and returns it with its path. It locks the file, so that a concurrent Sweep does not
// remove it as abandoned. locked is false if the file system has no locks.
func (d *Dir) create() (f afero.File, temp string, locked bool, err error) {
	for try := 0; ; try++ {
		temp = d.newTempPath()
		f, err = d.fsys.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if try == 0 && errors.Is(err, fs.ErrNotExist) {
			_ = d.mkdirAll(d.tmp()) // a cleaner of old files may have removed the empty directory
			continue
		}
		if err != nil {
			return nil, "", false, err
		}
		d.disown(temp)

		// A Sweep may find the new file before it is locked. The file is usable only if that has not happened.
		if hasLock, usable := d.lockAgainstSweep(f, temp); usable {
			return f, temp, hasLock, nil
		}

		// A Sweep has removed the file or is about to, so start again with another name.
		f.Close()
		d.remove(temp)
		if try == createTries {
			return nil, "", false, fmt.Errorf("%s was removed by a cleanup on every attempt: %w", temp, fs.ErrNotExist)
		}
	}
}

// newTempPath returns a random path for a temporary file.
func (d *Dir) newTempPath() string {
	var random [16]byte
	rand.Read(random[:])
	return filepath.Join(d.tmp(), tempPrefix+hex.EncodeToString(random[:]))
}

// lockAgainstSweep tries to lock f, the new file at path. A Sweep may have found the file first, so it is safe to use
// only if no Sweep holds its lock, and it still exists. locked is false if the file system has no locks.
func (d *Dir) lockAgainstSweep(f afero.File, path string) (locked, safe bool) {
	locked, heldBySweep := lock(f)
	if heldBySweep {
		return false, false
	}
	_, err := d.fsys.Stat(path)
	return locked, err == nil
}

// publish renames the complete file temp to the path of the blob digest, and syncs the directories. After a failure,
// the blob exists only if it existed before.
func (d *Dir) publish(temp string, digest Digest) error {
	dir, name := d.blobPath(digest)
	d.mu.Lock()
	defer d.mu.Unlock()

	if err := d.makeShardDir(dir); err != nil {
		return err
	}

	_, statErr := d.fsys.Stat(name)
	existed := statErr == nil
	if err := d.fsys.Rename(temp, name); err != nil {
		return err
	}

	err := d.syncShardDir(dir)
	if err != nil && !existed {
		d.fsys.Remove(name) // undo the rename, which may not survive a crash
	}
	return err
}

// makeShardDir creates dir, the directory of a blob, unless it exists. It also recreates the parent, which a cleaner of
// old files may have removed while it was empty.
func (d *Dir) makeShardDir(dir string) error {
	err := d.fsys.Mkdir(dir, 0o700)
	if errors.Is(err, fs.ErrNotExist) {
		err = d.mkdirAll(dir)
	}
	d.disown(dir)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// syncShardDir syncs dir, the directory of a blob. It syncs the parent too, because another process may have just
// created dir without doing so.
func (d *Dir) syncShardDir(dir string) error {
	if err := d.syncDir(dir); err != nil {
		return err
	}
	return d.syncDir(d.blobs())
}

func (d *Dir) remove(temp string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fsys.Remove(temp) // if this fails, a later Sweep removes it
}

// syncDir syncs the directory dir. It succeeds on systems that do not support that.
func (d *Dir) syncDir(dir string) error {
	f, err := d.fsys.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	err = f.Sync()
	if runtime.GOOS == "windows" || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return err
}

const (
	copyBuffers = 4
	copyBuffer  = 256 << 10
)

// copyHashing copies r to w and returns the content's SHA-256. It hashes one buffer while it reads and writes the next,
// because hashing takes about as long as the I/O.
func copyHashing(ctx context.Context, w io.Writer, r io.Reader) ([]byte, error) {
	toHash, finishHashing := hashInBackground()
	defer finishHashing() // stops the goroutine after an error; a second call is harmless

	// The buffers are used in turn. awaitBuffer waits until the previous content of a buffer has been hashed.
	var ring [copyBuffers]hashChunk
	for i := 0; ; i = (i + 1) % copyBuffers {
		chunk := &ring[i]
		n, readErr := fill(ctx, r, chunk.awaitBuffer())
		if readErr != nil && readErr != io.EOF {
			return nil, readErr
		}
		chunk.data = chunk.data[:n]
		toHash <- *chunk

		written, err := w.Write(chunk.data)
		if err != nil {
			return nil, err
		}
		if written < n {
			return nil, io.ErrShortWrite
		}
		if readErr == io.EOF {
			return finishHashing(), nil // waits for the SHA-256 of all chunks
		}
	}
}

// A hashChunk is a reusable buffer whose content is hashed in the background.
type hashChunk struct {
	data   []byte
	hashed chan struct{} // has a value when the hash is done with data
}

// awaitBuffer returns the whole buffer of c, once its previous content has been hashed. The first call allocates it.
func (c *hashChunk) awaitBuffer() []byte {
	if c.hashed == nil {
		c.data = make([]byte, copyBuffer)
		c.hashed = make(chan struct{}, 1)
	} else {
		<-c.hashed
	}
	return c.data[:copyBuffer]
}

// hashInBackground starts a goroutine that hashes the chunks sent to toHash, in order. finish ends the input, waits for
// the goroutine, and returns the SHA-256. It may be called more than once.
func hashInBackground() (toHash chan<- hashChunk, finish func() []byte) {
	hash := sha256.New()
	chunks := make(chan hashChunk, copyBuffers)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for c := range chunks {
			hash.Write(c.data)
			c.hashed <- struct{}{}
		}
	}()

	return chunks, sync.OnceValue(func() []byte {
		close(chunks)
		<-done
		return hash.Sum(nil)
	})
}

// fill reads until p is full, r ends, or ctx is done.
func fill(ctx context.Context, r io.Reader, p []byte) (filled int, err error) {
	const maxEmptyReads = 100 // in a row
	emptyReads := 0
	for filled < len(p) {
		if ctx.Err() != nil {
			return filled, context.Cause(ctx)
		}
		n, err := r.Read(p[filled:])
		filled += n
		if err != nil {
			return filled, err
		}

		if n > 0 {
			emptyReads = 0
			continue
		}
		emptyReads++
		if emptyReads == maxEmptyReads {
			return filled, io.ErrNoProgress
		}
	}
	return filled, nil
}
