package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	unpackWorkers = 4                // the maximum number of workers; each holds about a megabyte
	undoTime      = 30 * time.Second // limits the cleanup after a failure, even if the context has ended
)

// An unpacker puts the files of one release into a store.
type unpacker struct {
	store     Store
	archive   Digest
	container *container
	release   Release

	mu  sync.Mutex
	put []Digest // the blobs that this unpacker has added to the store
}

// unpack copies the files of a release from its archive into the store, skipping those that are already there. sums is
// the content of sha256sums, which is stored too. checkSpace, if not nil, can first refuse for lack of free space.
func (u *unpacker) unpack(ctx context.Context, sums []byte, checkSpace func(context.Context, Unpacking) error) error {
	sumsFile := File{Name: SumsName, Digest: u.release.Sums, Size: int64(len(sums))}
	missing, err := u.notYetStored(ctx, append([]File{sumsFile}, u.release.Files...))
	if err != nil {
		return err
	}

	need := Unpacking{Release: u.release}
	for _, f := range missing {
		need.Bytes += f.Size
		need.Files++
	}
	if checkSpace != nil && need.Files > 0 {
		if err := checkSpace(ctx, need); err != nil {
			return err
		}
	}

	// sha256sums is already in memory, so it need not be read from the archive.
	if _, lacking := missing[u.release.Sums]; lacking {
		if err := u.putOne(ctx, u.release.Sums, bytes.NewReader(sums), SumsName); err != nil {
			return err
		}
		delete(missing, u.release.Sums)
	}
	return u.run(ctx, u.batches(missing))
}

// notYetStored returns those of files that the store lacks, by digest. Files with the same content share a blob, so
// only the first of them is returned.
func (u *unpacker) notYetStored(ctx context.Context, files []File) (map[Digest]File, error) {
	missing := make(map[Digest]File)
	for _, f := range files {
		if _, listed := missing[f.Digest]; listed {
			continue
		}
		stored, err := u.has(ctx, f.Digest, f.Size)
		if err != nil {
			return nil, err
		}
		if !stored {
			missing[f.Digest] = f
		}
	}
	return missing, nil
}

// batches divides the missing files into units of work. A zip allows random access, so each file is its own batch,
// largest first. A tar must be read sequentially, as one batch.
func (u *unpacker) batches(missing map[Digest]File) []map[string]File {
	files := slices.Collect(maps.Values(missing))
	if len(files) == 0 {
		return nil
	}

	if u.container.format == TarGzip {
		all := make(map[string]File)
		for _, f := range files {
			all[f.Name] = f
		}
		return []map[string]File{all}
	}

	slices.SortStableFunc(files, func(a, b File) int {
		return cmp.Or(cmp.Compare(b.Size, a.Size), cmp.Compare(a.Name, b.Name))
	})
	var batches []map[string]File
	for _, f := range files {
		batches = append(batches, map[string]File{f.Name: f})
	}
	return batches
}

// run unpacks the batches with a few workers, and waits until all have stopped. If a worker has refused the archive,
// run returns a refusal, and otherwise the first error.
func (u *unpacker) run(ctx context.Context, batches []map[string]File) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	queue := make(chan map[string]File, len(batches))
	for _, b := range batches {
		queue <- b
	}
	close(queue)

	workers := min(len(batches), unpackWorkers, runtime.GOMAXPROCS(0))
	errs := make(chan error, workers)
	for range workers {
		go func() {
			err := u.work(ctx, queue)
			if err != nil {
				cancel(err)
			}
			errs <- err
		}()
	}

	var failure error
	for range workers {
		err := <-errs
		if refusal, ok := asError(err); ok {
			failure = refusal // prefer the refusal to the cancellations that it caused
		} else if failure == nil {
			failure = err
		}
	}
	return failure
}

// work opens the archive, and unpacks batches from queue into the store until the queue is empty or one fails.
func (u *unpacker) work(ctx context.Context, queue <-chan map[string]File) error {
	src, _, err := openAt(ctx, u.store, u.archive)
	if err != nil {
		return err
	}
	defer src.Close()
	for batch := range queue {
		err := u.container.walk(src, func(e entry, content io.Reader) error {
			file, inBatch := batch[e.name]
			if !inBatch {
				return nil
			}
			return u.putOne(ctx, file.Digest, content, e.name)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// has reports whether the store holds the blob d with the expected size.
func (u *unpacker) has(ctx context.Context, d Digest, size int64) (bool, error) {
	r, have, err := u.store.Open(ctx, d)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return have == size, r.Close()
}

// putOne stores the file name under digest d, and remembers it for undo.
func (u *unpacker) putOne(ctx context.Context, d Digest, r io.Reader, name string) error {
	_, err := u.store.Put(ctx, d, r)
	if err == nil {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.put = append(u.put, d)
		return nil
	}
	if e, ok := asError(err); ok {
		return e
	}
	if errors.Is(err, ErrDigest) {
		return digestMismatch(name)
	}
	return fmt.Errorf("unpack %s: %w", quoteName(name), err)
}

// undo cleans up after an archive has failed its check, by deleting the files that u has unpacked into the store. It
// returns the original error why, joined with any errors from deleting.
func (u *unpacker) undo(ctx context.Context, why error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTime)
	defer cancel()
	for _, d := range u.put {
		if err := u.store.Delete(ctx, d); err != nil {
			why = errors.Join(why, fmt.Errorf("unpacked files remain in the store: %w", err))
		}
	}
	return why
}

// An atReader adapts an open blob to io.ReaderAt.
type atReader struct {
	ctx context.Context
	io.Closer

	mu sync.Mutex
	rs io.ReadSeeker
	at io.ReaderAt // rs, if that implements io.ReaderAt
}

// openAt opens the blob d for random access. Reads fail once ctx is done.
func openAt(ctx context.Context, s Opener, d Digest) (*atReader, int64, error) {
	r, size, err := s.Open(ctx, d)
	if err != nil {
		return nil, 0, err
	}
	a := &atReader{ctx: ctx, Closer: r, rs: r}
	a.at, _ = r.(io.ReaderAt)
	return a, size, nil
}

func (a *atReader) ReadAt(p []byte, off int64) (int, error) {
	if a.ctx.Err() != nil {
		return 0, context.Cause(a.ctx)
	}
	if a.at != nil {
		return a.at.ReadAt(p, off)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, err := a.rs.Seek(off, io.SeekStart); err != nil {
		return 0, err
	}
	n, err := io.ReadFull(a.rs, p)
	if err == io.ErrUnexpectedEOF {
		err = io.EOF
	}
	return n, err
}
