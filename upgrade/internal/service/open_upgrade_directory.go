package service

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"syscall"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// openFiles creates the upgrade directory dir, and sets the keys and any missing stores in u. If a file is unavailable,
// a standalone server continues with upgrades disabled, but a cluster member fails, because the others would rely on
// it.
func (c *Config) openFiles(u *upgrade.Config, dir string) error {
	// The opener sorts each failure: it either disables upgrades (u.Disabled), or stops the server (opener.fatal).
	opener := &fileOpener{engine: u, standalone: u.Cluster == nil && u.Fleet == nil}
	dirErr := c.makeDir(dir)
	opener.note(dirErr)

	opener.loadKeys(c, dir)
	if opener.fatal != nil {
		return opener.fatal
	}

	if dirErr == nil {
		opener.openStores(dir)
	}

	// The engine needs stores even if upgrades are disabled.
	if u.Archives == nil {
		u.Archives = noStore{u.Disabled}
	}
	if u.Tracking == nil && u.Fleet == nil {
		u.Tracking = noStore{u.Disabled}
	}
	return opener.fatal
}

// A fileOpener sorts the failures of openFiles into those that disable upgrades and those that stop the server.
type fileOpener struct {
	engine     *upgrade.Config
	standalone bool
	fatal      error // the first failure that stops the server
}

// note records err, which may be nil, unless an earlier failure of the same class is recorded.
func (f *fileOpener) note(err error) {
	if f.standalone && unavailable(err) {
		f.engine.Disabled = cmp.Or(f.engine.Disabled, err)
		return
	}
	f.fatal = cmp.Or(f.fatal, err)
}

// openStores opens the archive store and the record in dir, unless the application has set its own.
func (f *fileOpener) openStores(dir string) {
	engine := f.engine
	needsDir := engine.Archives == nil || engine.Tracking == nil
	// A standalone server disables upgrades if it needs dir for a store, but cannot write there.
	if f.standalone && needsDir {
		f.note(durable.Writable(dir))
	}

	if engine.Archives == nil {
		archives, err := archive.OpenDir(filepath.Join(dir, archivesName))
		f.note(err)
		if err == nil {
			engine.Archives = archives
			engine.StoreDir = dir
		}
	}

	// Only a server outside a fleet needs a record file: a fleet keeps its record in the database.
	needsRecord := engine.Tracking == nil && engine.Fleet == nil
	if needsRecord && f.fatal == nil { // after a fatal error, the server does not start anyway
		record, err := tracking.NewFile(filepath.Join(dir, recordName))
		f.note(err)
		if err == nil {
			engine.Tracking = record
		}
	}
}

// startedBefore reports whether dir has an archive store, which a member creates only after it has read its keys.
func startedBefore(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, archivesName))
	return err == nil
}

// unavailable reports whether the operating system has refused a file as missing or not writable. The library's own
// refusals, of unsafe permissions for example, have no errno.
func unavailable(err error) bool {
	var errno syscall.Errno
	if !errors.As(err, &errno) {
		return false
	}
	notWritable := errno.Is(fs.ErrPermission) || errno == syscall.EROFS || durable.IsNoSpace(errno)
	return notWritable || errno.Is(fs.ErrNotExist)
}

// noStore stands in for an archive store or a record that could not be opened. It is empty, and refuses writes.
type noStore struct{ why error }

// Open reports every archive as missing, because the real store could not be opened.
func (noStore) Open(context.Context, archive.Digest) (io.ReadSeekCloser, int64, error) {
	return nil, 0, fs.ErrNotExist
}

// Put fails with the reason why the real archive store could not be opened.
func (s noStore) Put(context.Context, archive.Digest, io.Reader) (archive.Digest, error) {
	return "", s.why
}

func (noStore) Delete(context.Context, archive.Digest) error { return nil }

func (noStore) List(context.Context) iter.Seq2[archive.Info, error] {
	return func(func(archive.Info, error) bool) {}
}

// Load finds nothing, because the real record store could not be opened.
func (noStore) Load(context.Context, string) ([]byte, tracking.Revision, error) { return nil, "", nil }

// Swap fails with the reason why the real record store could not be opened.
func (s noStore) Swap(context.Context, string, tracking.Revision, []byte) (tracking.Revision, error) {
	return "", s.why
}

// Wait waits for changes to the empty stand-in store, which never come. The first call returns a fixed revision, and
// later ones block until ctx is done.
func (noStore) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	if since == "" {
		return nil, "0", nil
	}
	<-ctx.Done()
	return nil, "", context.Cause(ctx)
}
