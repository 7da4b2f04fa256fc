package archive_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/archivertest"
)

// FuzzScan looks for archives that crash the reader, and for accepted ones that Repack spoils.
func FuzzScan(f *testing.F) {
	good := releaseZip([]archivertest.ZipFile{{Name: serverPath, Content: server, Deflate: true, Flags: 8}}, archivertest.ZipEnd{})
	f.Add(good)
	f.Add(releaseZip(nil, archivertest.ZipEnd{}))
	f.Add(overlapKernel())
	f.Add(quotedOverlap(4, 1000))
	f.Add(archivertest.Gzip(releaseTar(f)))
	f.Add(releaseTar(f))
	f.Add(good[:len(good)/2])
	f.Add([]byte("<html>"))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		// The bare tar is fuzzed too: mutations rarely survive a compression.
		for _, b := range [][]byte{b, archivertest.Gzip(b)} {
			fuzzOne(t, b)
		}
	})
}

func fuzzOne(t *testing.T, b []byte) {
	h, err := archive.ReadHead(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		if _, ok := errors.AsType[*archive.Error](err); !ok {
			t.Errorf("not a refusal: %v", err)
		}
		return
	}
	for _, c := range err2string(archive.Policy{}.CheckHead(h)) {
		if c < ' ' || c > '~' && c < 0xa0 {
			t.Errorf("the message has the control character %q", c)
		}
	}
	_, err = checkBytes(t, b, archive.Policy{MaxUnpacked: 1 << 20})
	if err != nil {
		return
	}

	var repacked bytes.Buffer
	if err := archive.Repack(&repacked, bytes.NewReader(b), int64(len(b))); err != nil {
		t.Fatalf("accepted, but Repack says %v", err)
	}
	if _, err := checkBytes(t, repacked.Bytes(), archive.Policy{MaxUnpacked: 1 << 20}); err != nil {
		t.Errorf("accepted, but not after Repack: %v", err)
	}
}

func err2string(_ archive.Release, err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
