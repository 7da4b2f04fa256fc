package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"path/filepath"
	"runtime"
	"strings"
	"sync"

	"github.com/spf13/afero"

	"github.com/leaderlast/leaderlast/internal/durable"
)

// A Dir is a [Store] that keeps blobs as files in a directory. Several processes may share the directory.
//
//	sha256/ab/ab12…   a blob, named by its digest; mode 0600, or 0700 once an upgrade has probed it
//	tmp/put-…         a blob that is being written
//
// A blob is renamed into place once it is complete and synced. So a crash leaves only files in tmp, which the next
// [NewDir] removes. File names from an archive are never used as paths.
//
// Durability after Put depends on the file system. afero's in-memory file system has none, and one that cannot sync a
// directory may lose a blob if the machine crashes.
type Dir struct {
	fsys afero.Fs
	path string
	mu   sync.Mutex // serializes renames and removals, which not every afero.Fs supports concurrently
}

var _ Store = (*Dir)(nil)

// OpenDir opens or creates a store in the directory path. It is [NewDir] for the operating system's file system.
func OpenDir(path string) (*Dir, error) { return NewDir(afero.NewOsFs(), path) }

// NewDir opens the store in the directory path of fsys. If the directory does not exist, it is created with mode 0700.
// A world-writable directory without the sticky bit is refused. NewDir also removes the temporary files of interrupted
// writers, and ignores errors in doing so.
func NewDir(fsys afero.Fs, path string) (*Dir, error) {
	if path == "" {
		return nil, fmt.Errorf("archive: store: empty path: %w", fs.ErrInvalid)
	}

	d := &Dir{fsys: fsys, path: path}
	for _, dir := range []string{path, d.blobs(), d.tmp()} {
		if err := d.mkdirAll(dir); err != nil {
			return nil, fmt.Errorf("archive: make store: %w", err)
		}
	}

	info, err := fsys.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("archive: make store: %w", err)
	}
	if !info.IsDir() {
		return nil, fmt.Errorf("archive: make store: %s is not a directory: %w", path, fs.ErrInvalid)
	}

	// Any user could replace the content of a world-writable directory, unless it has the sticky bit.
	// Windows is exempt, because its mode bits do not show who may write.
	worldWritable := info.Mode().Perm()&0o002 != 0
	sticky := info.Mode()&fs.ModeSticky != 0
	if runtime.GOOS != "windows" && worldWritable && !sticky {
		return nil, fmt.Errorf("archive: make store: %s is world-writable; run chmod o-w on it: %w", path, fs.ErrPermission)
	}

	_ = d.Sweep(context.Background()) // the next NewDir tries again
	return d, nil
}

// Path returns the directory the store is in.
func (d *Dir) Path() string { return d.path }

// LocalPath returns the directory of the store if it is on the file system of the
// operating system, and otherwise "".
func (d *Dir) LocalPath() string {
	if _, local := d.fsys.(*afero.OsFs); local {
		return d.path
	}
	return ""
}

// mkdirAll creates dir and its parents, unless they exist.
func (d *Dir) mkdirAll(dir string) error {
	if d.LocalPath() != "" {
		return durable.MkdirAll(dir)
	}
	return d.fsys.MkdirAll(dir, 0o700)
}

// disown passes what was just created at path to durable.Disown, if that is in the local file system.
func (d *Dir) disown(path string) {
	if d.LocalPath() != "" {
		durable.Disown(path)
	}
}

// blobs returns the directory that holds the complete files, which are named by their digest.
func (d *Dir) blobs() string { return filepath.Join(d.path, "sha256") }

// tmp returns the directory for files that are still being written.
func (d *Dir) tmp() string { return filepath.Join(d.path, "tmp") }

// blobPath returns the directory and the full path of a blob. digest must be valid.
func (d *Dir) blobPath(digest Digest) (dir, name string) {
	hex := digest.Hex()
	dir = filepath.Join(d.blobs(), hex[:2])
	return dir, filepath.Join(dir, hex)
}

// Open returns a reader for a blob, and its size, as [Opener] describes. The reader is also an io.ReaderAt, but ReadAt
// does not verify the content.
func (d *Dir) Open(ctx context.Context, digest Digest) (r io.ReadSeekCloser, size int64, err error) {
	if ctx.Err() != nil {
		return nil, 0, fmt.Errorf("archive: open %s: %w", digest, context.Cause(ctx))
	}
	if !digest.Valid() {
		return nil, 0, fmt.Errorf("archive: open %.80q: not a digest: %w", string(digest), fs.ErrNotExist)
	}

	_, name := d.blobPath(digest)
	f, err := d.fsys.Open(name)
	if err != nil {
		return nil, 0, fmt.Errorf("archive: open %s: %w", digest, err)
	}

	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fs.ErrInvalid
	}
	if err != nil {
		f.Close()
		return nil, 0, fmt.Errorf("archive: open %s: %w", digest, err)
	}
	return &blobReader{f: f, want: digest, hash: sha256.New()}, info.Size(), nil
}

// Delete removes the file of a blob. It succeeds if the blob does not exist.
func (d *Dir) Delete(ctx context.Context, digest Digest) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("archive: delete %s: %w", digest, context.Cause(ctx))
	}
	if !digest.Valid() {
		return nil // no such blob can exist
	}
	_, name := d.blobPath(digest)
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.fsys.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("archive: delete %s: %w", digest, err)
	}
	return nil
}

// List yields the digest and size of every blob. It may miss a blob that is added or removed concurrently.
func (d *Dir) List(ctx context.Context) iter.Seq2[Info, error] {
	return func(yield func(Info, error) bool) {
		if err := d.eachBlob(ctx, yield); err != nil {
			yield(Info{}, fmt.Errorf("archive: list: %w", err))
		}
	}
}

// eachBlob calls yield for every blob, until yield returns false or an error occurs.
func (d *Dir) eachBlob(ctx context.Context, yield func(Info, error) bool) error {
	shards, err := d.names(d.blobs())
	if err != nil {
		return err
	}
	for _, shard := range shards {
		names, err := d.names(filepath.Join(d.blobs(), shard))
		if err != nil {
			return err
		}

		for _, name := range names {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}

			// A blob is named by its digest, and its directory by the first two digits.
			digest := Digest(digestPrefix + name)
			inOwnShard := len(shard) == 2 && strings.HasPrefix(name, shard)
			if !digest.Valid() || !inOwnShard {
				continue
			}

			info, err := d.fsys.Stat(filepath.Join(d.blobs(), shard, name))
			if errors.Is(err, fs.ErrNotExist) {
				continue // deleted since the directory was read
			}
			if err != nil {
				return err
			}
			if !info.Mode().IsRegular() {
				continue
			}
			if !yield(Info{Digest: digest, Size: info.Size()}, nil) {
				return nil
			}
		}
	}
	return nil
}

// names returns the names of the entries in dir, or nil if dir is missing or not a directory.
func (d *Dir) names(dir string) ([]string, error) {
	f, err := d.fsys.Open(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.IsDir() {
		return nil, err
	}
	return f.Readdirnames(-1)
}
