package pgtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
)

const chunk = 256 << 10

func twoChunks() []byte { return bytes.Repeat([]byte("archive "), chunk/8+1) }

func put(t *testing.T, f *sqlcluster.Fleet, content []byte) archive.Digest {
	t.Helper()
	d, err := f.Archives().Put(t.Context(), "", bytes.NewReader(content))
	must(t, err)
	return d
}

func openArchive(t *testing.T, f *sqlcluster.Fleet, d archive.Digest) io.ReadCloser {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second) // less than a lease
	t.Cleanup(cancel)
	r, _, err := f.Archives().Open(ctx, d)
	must(t, err)
	t.Cleanup(func() { r.Close() })
	return r
}

func wantChunks(t *testing.T, c sqlcluster.Config, want int) {
	t.Helper()
	if n := count(t, "chunks", c); n != want {
		t.Errorf("%d chunks are stored, want %d", n, want)
	}
}

// waiting starts read, and returns once it has been refused a slot. The returned function waits for its result.
func waiting(t *testing.T, s *spy, read func() error) func() error {
	t.Helper()
	s.take()
	done, tries := make(chan error, 1), 0
	go func() { done <- read() }()
	until(t, func() error {
		if len(done) > 0 {
			t.Fatalf("one reader too many has not waited: %v", <-done)
		}
		statements, _ := s.take()
		if tries += strings.Count(strings.Join(statements, ""), "free AS"); tries < 2 {
			return errors.New("it has not asked again")
		}
		return nil
	})
	return func() error { return <-done }
}

func TestLimitOnReaders(t *testing.T) {
	begin(t)
	c, s := quick(), newSpy(t)
	c.Readers = 2
	a, b := sqlcluster.New(admin, c), sqlcluster.New(s.db, c)
	d := put(t, a, twoChunks())
	openArchive(t, a, d)
	second := openArchive(t, a, d)

	var third io.ReadCloser
	opened := waiting(t, s, func() (err error) { third, _, err = b.Archives().Open(t.Context(), d); return err })
	must(t, second.Close())
	must(t, opened())
	defer third.Close()

	// Readers that die, or pause for long, lose their slots. One that comes back waits for another.
	execute(t, `UPDATE leaderlast.upgrade_readers SET expires = now() WHERE fleet = $1`, c.Name)
	openArchive(t, a, d)
	fifth := openArchive(t, a, d)
	read := waiting(t, s, func() error { _, err := io.ReadAll(third); return err })
	must(t, fifth.Close())
	must(t, read())
}

func TestDeletedArchiveGoesWithItsLastReader(t *testing.T) {
	begin(t)
	c := still()
	f := sqlcluster.New(admin, c)
	put(t, f, twoChunks())
	d := put(t, f, twoChunks())
	wantChunks(t, c, 2)
	r := openArchive(t, f, d)
	must(t, f.Archives().Delete(t.Context(), d))
	wantChunks(t, c, 2)
	must(t, r.Close())
	wantChunks(t, c, 0)
	if n := count(t, "archives", c) + count(t, "readers", c); n != 0 {
		t.Errorf("%d rows are left", n)
	}
}

func TestCorruptArchiveIsNoticedAndRepaired(t *testing.T) {
	begin(t)
	c := still()
	f := sqlcluster.New(admin, c)
	for _, rot := range []string{`UPDATE @ SET data = set_byte(data, 0, 0)`, `DELETE FROM @`} {
		d := put(t, f, twoChunks())
		_, err := io.ReadAll(openArchive(t, f, d))
		must(t, err)
		execute(t, strings.ReplaceAll(rot, "@", "leaderlast.upgrade_chunks")+
			` WHERE n = 1 AND archive IN (SELECT id FROM leaderlast.upgrade_archives WHERE fleet = $1)`, c.Name)
		if _, err := io.ReadAll(openArchive(t, f, d)); !errors.Is(err, archive.ErrDigest) {
			t.Errorf("after %s: %v, want archive.ErrDigest", rot, err)
		}
	}
}

func TestCutOffUploadLeavesNothing(t *testing.T) {
	begin(t)
	c := still()
	r := io.MultiReader(bytes.NewReader(twoChunks()), iotest.ErrReader(io.ErrUnexpectedEOF))
	if _, err := sqlcluster.New(admin, c).Archives().Put(t.Context(), "", r); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("Put = %v, want the error of its reader", err)
	}
	wantChunks(t, c, 0)
}

// pausedPut stores the first chunk of an archive. finish sends the rest, and returns the error of Put.
func pausedPut(t *testing.T, f *sqlcluster.Fleet) (finish func() error) {
	r, w := io.Pipe()
	t.Cleanup(func() { w.Close() })
	done := make(chan error, 1)
	go func() {
		_, err := f.Archives().Put(t.Context(), "", r)
		r.CloseWithError(err)
		done <- err
	}()
	_, err := w.Write(twoChunks())
	must(t, err)
	return func() error {
		w.Close()
		return <-done
	}
}

func TestAbandonedUploadIsSweptByTheLeader(t *testing.T) {
	begin(t)
	c := sqlcluster.Config{Name: unique(), Heartbeat: 10 * time.Millisecond}
	f := sqlcluster.New(admin, c)
	finish := pausedPut(t, f)
	for info, err := range f.Archives().List(t.Context()) {
		t.Errorf("half an upload is listed: %v, %v", info, err)
	}
	must(t, f.Archives().Delete(t.Context(), "")) // sweeps
	wantChunks(t, c, 1)
	execute(t, `UPDATE leaderlast.upgrade_archives SET expires = now() WHERE fleet = $1`, c.Name)
	join(t, sqlcluster.New(admin, c), "a")
	until(t, func() error {
		if n := count(t, "archives", c); n > 0 {
			return fmt.Errorf("%d uploads are left", n)
		}
		return nil
	})
	wantError(t, finish(), "try again")
}

func TestUploadThatHasLostAChunkIsNotPublished(t *testing.T) {
	begin(t)
	c := still()
	f := sqlcluster.New(admin, c)
	finish := pausedPut(t, f)
	execute(t, `DELETE FROM leaderlast.upgrade_chunks USING leaderlast.upgrade_archives WHERE id = archive AND fleet = $1`, c.Name)
	wantError(t, finish(), "try again")
	if _, _, err := f.Archives().Open(t.Context(), archive.DigestOf(twoChunks())); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Open = %v, want fs.ErrNotExist", err)
	}
}
