package archive

import (
	"context"
	"errors"
	"io"
	"iter"
)

// A Digest identifies a blob by its content: "sha256:" followed by 64 lower-case hexadecimal digits. The zero Digest
// identifies no blob.
type Digest string

// ErrDigest is returned, possibly wrapped, when content does not match the [Digest] under which it was stored or
// requested.
var ErrDigest = errors.New("content does not match its digest")

// An Opener reads blobs by digest. It is the read-only part of a [Store].
type Opener interface {
	// Open returns the blob named d, and its size in bytes. The caller must close it. Reading from the start to the end
	// without seeking yields bytes that hash to d, or an error that wraps [ErrDigest] in place of io.EOF. After a Seek,
	// the caller must verify the content. If there is no such blob, the error wraps fs.ErrNotExist.
	Open(ctx context.Context, d Digest) (r io.ReadSeekCloser, size int64, err error)
}

// A Store is content-addressed storage for blobs: release archives and the files unpacked from them.
//
// Implementations must be safe for concurrent use, also by several processes if those can share the storage, and must
// return promptly once ctx is done. Package archivetest tests this contract.
type Store interface {
	Opener

	// Put reads r to the end, stores the content, and returns its digest. If want is not zero, and the bytes do not
	// hash to it, the error wraps [ErrDigest]. When Put returns nil, the blob is durable. When Put returns an error, no
	// part of the blob can be opened or listed, and a read error from r is wrapped. Storing an existing blob succeeds,
	// and repairs the stored copy if that is corrupt.
	Put(ctx context.Context, want Digest, r io.Reader) (Digest, error)

	// Delete removes the blob named d. Readers that are already open may keep reading it. Deleting a blob that does not
	// exist succeeds.
	Delete(ctx context.Context, d Digest) error

	// List yields every blob in the store, in no particular order. If listing fails, the last element is the error,
	// with a zero Info.
	List(ctx context.Context) iter.Seq2[Info, error]
}

// Info describes a blob in a Store.
type Info struct {
	// Digest identifies the blob by its content.
	Digest Digest
	// Size is the length of the blob in bytes.
	Size int64
}
