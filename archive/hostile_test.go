package archive_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/archivertest"
)

// An archive is listed before its signature is verified, so its headers must not decide how much memory that takes.
func TestHostileHeadersTakeLittleMemory(t *testing.T) {
	const maxAllocated = 3 << 20
	large := withFile(archivertest.ZipFile{Name: "large", Content: strings.Repeat("x", 30<<20)})

	// The entry is the last 512 bytes before the end marker. All before it is one extension header.
	withPax := archivertest.Tar(t, archivertest.TarEntry{
		Header: tar.Header{Name: "a", PAXRecords: map[string]string{"comment": strings.Repeat("x", 100<<10)}},
	})
	paxHeader := withPax[:len(withPax)-3*512]

	tests := []archiveCase{
		{
			name:   "a long zip directory",
			b:      archivertest.Zip(make([]archivertest.ZipFile, 60_000), archivertest.ZipEnd{}),
			reason: archive.TooManyFiles,
		},
		{
			name:   "a million entries that zip64 only declares",
			b:      withZip64End(large, 1_000_000),
			reason: archive.TooManyFiles,
		},
		{
			name:   "a chain of pax headers",
			b:      archivertest.Gzip(append(bytes.Repeat(paxHeader, 100), withPax...)),
			reason: archive.Malformed,
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := archive.ReadHead(bytes.NewReader(tt.b), int64(len(tt.b)))
			runtime.ReadMemStats(&after)

			wantReason(t, err, tt.reason)
			if allocated := after.TotalAlloc - before.TotalAlloc; allocated > maxAllocated {
				t.Errorf("allocated %d bytes, want at most %d", allocated, maxAllocated)
			}
		})
	}
}

// failingAt fails the read with the given number, counted from 1.
type failingAt struct {
	io.ReaderAt
	read int
	err  error
}

func (f *failingAt) ReadAt(p []byte, off int64) (int, error) {
	f.read--
	if f.read == 0 {
		return 0, f.err
	}
	return f.ReaderAt.ReadAt(p, off)
}

// A failure of the storage is no refusal of the archive, wherever the parser meets it.
func TestReadErrorIsNoRefusal(t *testing.T) {
	eachFormat(t, func(t *testing.T, c archive.PackConfig) {
		b, _ := pack(t, c)
		for read := 1; ; read++ {
			src := &failingAt{ReaderAt: bytes.NewReader(b), read: read, err: io.ErrUnexpectedEOF}
			err := archive.Repack(io.Discard, src, int64(len(b)))
			if src.read > 0 { // there are fewer reads
				return
			}

			var refusal *archive.Error
			if errors.As(err, &refusal) || !errors.Is(err, src.err) {
				t.Errorf("read %d: got %v, want the error of the storage", read, err)
			}
		}
	})
}
