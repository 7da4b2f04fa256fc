package swap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/sched"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A copyJob describes a file to create.
type copyJob struct {
	to   string         // path of the new file, which must not exist
	from io.Reader      // the content
	size int64          // exact length of the content
	want archive.Digest // expected digest; "" accepts any
	file syscall.Conn   // source file for sharing blocks (reflink); may be nil
	like string         // path of the file whose mode, owner, attributes and capabilities are copied
}

// createFile creates, verifies and syncs the file described by j. It does not sync the directory. On error it removes
// the file.
func (s *swap) createFile(ctx context.Context, j copyJob) (durable.Info, error) {
	like, err := s.fs.Open(j.like)
	if err != nil {
		return durable.Info{}, err
	}
	defer like.Close()

	f, err := s.fs.Create(j.to)
	if err != nil {
		return durable.Info{}, err
	}
	info, err := s.completeFile(ctx, f, like, j)
	closeErr := f.Close()
	if err == nil {
		err = closeErr
	}
	if err != nil {
		if removeErr := s.remove(j.to); removeErr != nil {
			err = errors.Join(err, removeErr)
		}
		return durable.Info{}, err
	}

	AwaitForks() // the file cannot be started while a forked child still holds a copy of f
	return info, nil
}

// completeFile gives the new, empty file f the content that job describes and the metadata of model, and syncs it. The
// path of f is job.to, and that of model is job.like.
func (s *swap) completeFile(ctx context.Context, f, model durable.File, job copyJob) (durable.Info, error) {
	digest, err := fill(ctx, f, job)
	if err != nil {
		return durable.Info{}, err
	}
	if job.want != "" && digest != job.want {
		return durable.Info{}, fmt.Errorf("%s instead of %s: %w", digest, job.want, archive.ErrDigest)
	}

	if err = s.copyMetadata(f, model, job.like); err != nil {
		return durable.Info{}, err
	}
	// Copy capabilities last, because a change of owner or content would drop them.
	if err = s.copier.Copy(ctx, job.to, job.like); err != nil {
		return durable.Info{}, err
	}

	if err = f.Sync(); err != nil {
		return durable.Info{}, err
	}
	return f.Stat()
}

// fill writes the content of j to f, sharing blocks with the source if possible, and returns its digest.
func fill(ctx context.Context, f durable.File, j copyJob) (archive.Digest, error) {
	if j.file != nil && f.Share(j.file) == nil {
		return copyAndHash(ctx, io.Discard, f, j.size)
	}
	if err := f.Allocate(j.size); err != nil {
		return "", err
	}
	return copyAndHash(ctx, f, j.from, j.size)
}

// AwaitForks waits for forks in progress. Call it between closing a newly written binary and starting it. A forked
// child holds a copy of the descriptor until it execs, and a file that is open for writing cannot be started
// (golang.org/issue/22315).
func AwaitForks() {
	syscall.ForkLock.Lock()
	//lint:ignore SA2001 waiting is all it is for
	syscall.ForkLock.Unlock()
}

const (
	chunkSize = 128 << 10
	chunks    = 4
)

// copyAndHash copies src, which must have exactly size bytes, to dst and returns the digest. Hashing runs concurrently
// with the I/O, a few chunks behind.
func copyAndHash(ctx context.Context, dst io.Writer, src io.Reader, size int64) (archive.Digest, error) {
	src = sched.Yielding(src)

	// The buffers circulate: copyChunks takes one from free and sends it to filled, and the goroutine that hashes
	// returns it to free. A nil buffer is allocated on first use.
	free := make(chan []byte, chunks)
	for range chunks {
		free <- nil
	}
	filled := make(chan []byte, chunks)

	sum := make(chan archive.Digest, 1)
	go func() {
		hash := binfile.NewHash()
		for chunk := range filled {
			hash.Write(chunk)
			free <- chunk[:cap(chunk)]
		}
		sum <- hash.Digest()
	}()

	err := copyChunks(ctx, dst, src, size, free, filled) // closes filled, which ends the goroutine
	return <-sum, err
}

// copyChunks copies src, which must have exactly size bytes, to dst. It reads each chunk into a buffer from free, and
// also sends the chunk to filled, for hashing. It closes filled when it returns.
func copyChunks(ctx context.Context, dst io.Writer, src io.Reader, size int64,
	free <-chan []byte, filled chan<- []byte) error {
	defer close(filled)

	for left := size; left > 0; {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}

		buf := <-free
		if buf == nil { // each buffer is allocated on its first use
			buf = make([]byte, min(chunkSize, size))
		}

		chunk := buf[:min(int64(cap(buf)), left)] // the last chunk may be shorter than the buffer
		if err := fillChunk(src, chunk); err != nil {
			return fmt.Errorf("read, %d bytes short: %w", left, err)
		}
		filled <- chunk

		n, err := dst.Write(chunk)
		if err != nil {
			return err
		}
		if n < len(chunk) {
			return io.ErrShortWrite
		}
		left -= int64(len(chunk))
	}

	return requireSourceEnd(src, size)
}

// fillChunk reads exactly len(chunk) bytes from src. Any EOF is unexpected, even before the first byte.
func fillChunk(src io.Reader, chunk []byte) error {
	_, err := io.ReadFull(src, chunk)
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// requireSourceEnd returns an error unless src, from which size bytes were read, has no more.
func requireSourceEnd(src io.Reader, size int64) error {
	var extra [1]byte
	n, err := io.ReadFull(src, extra[:])
	if n > 0 {
		return fmt.Errorf("more than the %d bytes announced: %w", size, archive.ErrDigest)
	}
	if err != io.EOF {
		return err
	}
	return nil
}

// digest returns the digest of the file at path, and its Info.
func (s *swap) digest(ctx context.Context, path string) (archive.Digest, durable.Info, error) {
	f, err := s.fs.Open(path)
	if err != nil {
		return "", durable.Info{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", durable.Info{}, err
	}
	d, err := copyAndHash(ctx, io.Discard, f, info.Size)
	return d, info, err
}

// sameBytes reports whether two readers yield the same bytes. It stops at the first difference, which comes early for
// two builds of one application.
func sameBytes(ctx context.Context, a, b io.Reader) (bool, error) {
	a = sched.Yielding(a)
	bufA := make([]byte, 64<<10)
	bufB := make([]byte, 64<<10)

	for {
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}

		lenA, errA := io.ReadFull(a, bufA)
		lenB, errB := io.ReadFull(b, bufB)
		if string(bufA[:lenA]) != string(bufB[:lenB]) {
			return false, nil
		}
		for _, err := range []error{errA, errB} {
			if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
				return false, err
			}
		}

		endOfA := errA != nil
		endOfB := errB != nil
		if endOfA || endOfB {
			return endOfA && endOfB, nil
		}
	}
}
