package archive

import (
	"hash"
	"io"
	"os"
	"sync"
	"syscall"

	"github.com/spf13/afero"
)

// A blobReader reads a stored blob. If it is read sequentially from the start, it verifies the digest at EOF.
type blobReader struct {
	mu     sync.Mutex // ReadAt of afero's memory files moves their offset
	f      afero.File
	want   Digest
	hash   hash.Hash
	pos    int64 // the offset of the next Read
	hashed int64 // bytes from the start that hash has seen
}

// Read reads the stored file, and hashes it as long as no Seek has skipped a part. If all of it was hashed and the
// digest is wrong, Read returns an error instead of io.EOF.
func (b *blobReader) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n, err := b.f.Read(p)
	if b.pos == b.hashed {
		b.hash.Write(p[:n])
		b.hashed += int64(n)
	}
	b.pos += int64(n)
	if err == io.EOF && b.pos == b.hashed {
		if mismatch := compare(b.want, digestOfSum(b.hash.Sum(nil))); mismatch != nil {
			err = mismatch
		}
	}
	return n, err
}

// Seek moves the read offset. A seek to the start also restarts the verification of the digest.
func (b *blobReader) Seek(offset int64, whence int) (int64, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	pos, err := b.f.Seek(offset, whence)
	if err != nil {
		return pos, err
	}
	b.pos = pos
	if pos == 0 {
		b.hash.Reset()
		b.hashed = 0
	}
	return pos, nil
}

func (b *blobReader) ReadAt(p []byte, off int64) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.f.ReadAt(p, off)
}

// Blocks returns the operating system file that holds the blob, or nil if there is none. A caller can use it to clone
// the file's blocks instead of copying them, and must then verify the digest.
func (b *blobReader) Blocks() syscall.Conn {
	f, _ := b.f.(*os.File)
	if f == nil {
		return nil
	}
	return f
}

func (b *blobReader) Close() error { return b.f.Close() }
