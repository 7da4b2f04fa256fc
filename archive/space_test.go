package archive_test

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/internal/testsupport/faultstore"
)

// Policy.Room is called before anything is written, and counts each missing file once. It is not called if no file is
// missing.
func TestFreeSpaceIsCheckedFirst(t *testing.T) {
	files := map[string][]byte{"LICENSE": bytes.Repeat([]byte("free "), 1000), "COPY": bytes.Repeat([]byte("free "), 1000)}
	for _, format := range []archive.Format{archive.Zip, archive.TarGzip} {
		memory := &archivetest.Memory{}
		s := faultstore.NewFaulty(memory)
		p := staged(t, memory, archivetest.Spec{Format: format, Files: files})
		full := errors.New("no room")
		var asked []archive.Unpacking
		answer := full
		p.Policy.Room = func(_ context.Context, u archive.Unpacking) error {
			if n := s.Calls(faultstore.Put); n > 0 {
				t.Errorf("%s: asked after %d blobs were put", format, n)
			}
			asked = append(asked, u)
			return answer
		}
		v, err := archive.Check(t.Context(), s, p.Digest, p.Policy)
		if !errors.Is(err, full) || !v.IsZero() || count(t, memory) != 1 {
			t.Fatalf("%s: refused: %v, %d blobs", format, err, count(t, memory))
		}
		answer = nil
		for range 2 {
			if _, err := archive.Check(t.Context(), s, p.Digest, p.Policy); err != nil {
				t.Fatal(err)
			}
		}
		if len(asked) != 2 {
			t.Fatalf("%s: asked %d times, want once for each time that something was lacking", format, len(asked))
		}
		var bytes int64
		for info := range memory.List(t.Context()) {
			if info.Digest != p.Digest {
				bytes += info.Size
			}
		}
		u := asked[0]
		if u.Bytes != bytes || u.Files != count(t, memory)-1 || u.Release.Archive != p.Digest || u.Release.Manifest.Version == "" {
			t.Errorf("%s: asked for %d bytes in %d files of %s, and %d in %d were written", format, u.Bytes, u.Files, u.Release.Archive, bytes, count(t, memory)-1)
		}
	}
}
