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
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// openFiles creates the upgrade directory dir, and sets the keys and any missing stores in u. If a file is unavailable,
// a standalone server continues with upgrades disabled, but a cluster member fails, because the others would rely on
// it. As an exception, a member that has started before tolerates a removed key file, which is how an operator revokes
// a key.
func (c *Config) openFiles(u *upgrade.Config, dir string) error {
	standalone := u.Cluster == nil && u.Fleet == nil
	var fatal error
	succeeds := func(err error) bool {
		if standalone && unavailable(err) {
			u.Disabled = cmp.Or(u.Disabled, err)
		} else {
			fatal = cmp.Or(fatal, err)
		}
		return err == nil
	}
	hasDir := succeeds(c.makeDir(dir))
	keys, removed, err := c.keys(c.Keys)
	u.Keys = keys
	if removed != nil && c.meetsThreshold(keys) {
		c.Upgrade.Logger.Warn("a release signing key is missing, so only the others are trusted", "error", removed)
	} else if removed != nil {
		removed = c.errorf("the release signing key: %w; restore that file, or if there is no key yet, "+
			"create one: %s upgrade keygen --out release", removed, filepath.Base(os.Args[0]))
		if !standalone && !startedBefore(dir) && !binfile.IsSet(c.Product, binfile.NoUpgrade) {
			return cmp.Or(fatal, removed)
		}
		u.Disabled = cmp.Or(u.Disabled, removed)
	}
	succeeds(err)
	if fatal != nil {
		return fatal
	}
	if hasDir && standalone && (u.Archives == nil || u.Tracking == nil) {
		succeeds(durable.Writable(dir))
	}
	if u.Archives == nil && hasDir {
		if archives, err := archive.OpenDir(filepath.Join(dir, archivesName)); succeeds(err) {
			u.Archives = archives
			u.StoreDir = dir
		}
	}
	if u.Tracking == nil && u.Fleet == nil && hasDir && fatal == nil {
		if record, err := tracking.NewFile(filepath.Join(dir, recordName)); succeeds(err) {
			u.Tracking = record
		}
	}
	if u.Archives == nil {
		u.Archives = noStore{u.Disabled}
	}
	if u.Tracking == nil && u.Fleet == nil {
		u.Tracking = noStore{u.Disabled}
	}
	return fatal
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
	return errors.As(err, &errno) &&
		(errno.Is(fs.ErrPermission) || errno.Is(fs.ErrNotExist) || errno == syscall.EROFS || durable.IsNoSpace(errno))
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
