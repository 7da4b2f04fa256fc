package datacopy

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
)

// ErrUnreadable is the error that [Config.Check] wraps to report that this version cannot read the data.
var ErrUnreadable = datafiles.ErrUnreadable

// A Config names the data to copy, and the functions that test its compatibility. Path and Version are required.
type Config struct {
	// Path is the file or directory to copy. If it is a symbolic link, it is followed. Copies are stored next to the
	// data, as PATH.copy.VERSION. Where that is impossible, as for a mount point, they are stored in PATH/.leaderlast,
	// or next to the binary if Path is a file.
	Path string
	// Version is the version of the running binary.
	Version string

	// Check tests whether this version can read the data at path, which may be a copy. If not, it returns an error that
	// wraps [ErrUnreadable]. Any other error aborts the start, because an I/O failure proves nothing about the data.
	// Check must not modify the data.
	//
	// It is called after any rollback to this version, before the application opens the data. If Check is nil, data that
	// a failed trial has changed is replaced with its copy, unless Format or [upgrade.Config.Readable] vouches for it.
	//
	// Check vouches for the data, so that crashes cause a rollback even after the run: see [upgrade.Config.StartLimit].
	Check func(path string) error

	// Format returns the name of the format of the data at path, which may be a copy. A rollback is refused if the
	// current data and the copy for the previous binary have different formats. If Format is nil, an incompatibility is
	// not detected in advance. Equal formats vouch for the data, as Check does.
	//
	// Format is called while the server has the data open, by a rollback and as often as [upgrade.Config.Readable]. So
	// use the server's own driver: opening and closing an SQLite file in any other way drops this process's locks. If
	// Format blocks on a lock, a rollback calls it again after the Stop hook, or the deferred calls of main.
	Format func(path string) (string, error)

	// Skip names files and directories below Path that are never copied, replaced or set aside, such as logs or keys.
	// The binary, its companions and this library's files are skipped automatically.
	//
	// A symbolic link below Path is copied without its target. If the target is outside Path, the check "data-copy"
	// warns, unless the link is listed here.
	Skip []string

	// NoCopy disables the copy. Set it if the application writes nothing that the previous version cannot read, or
	// calls [upgrade.Started.NoWayBack] before it does.
	NoCopy bool

	// Logger receives this package's log messages. The default is hclog's default logger.
	Logger upgrade.Logger
}

// Data manages the copies of one server's data. Call its methods from one goroutine; only the hooks that [Data.Attach]
// installs run in others.
type Data struct {
	Config
	dir  string // the base of relative paths
	once sync.Once
	set  *datafiles.Set
}

// New returns a [Data] for c, without accessing the files. Relative paths are resolved against the current working
// directory.
func New(c Config) *Data {
	c.Path = filepath.Clean(c.Path)
	if c.Logger == nil {
		c.Logger = hclog.Default().Named("data")
	}
	c.Logger = cutoff.Log(c.Logger)
	dir, _ := os.Getwd() // without one, paths stay relative
	return &Data{Config: c, dir: dir}
}

// files returns the object that copies and restores the application's data. It is created from d.Config on first use.
func (d *Data) files() *datafiles.Set {
	d.once.Do(func() {
		d.set = datafiles.New(datafiles.Config{
			Path:    d.Path,
			Version: d.Version,
			Check:   d.Check,
			Format:  d.Format,
			Skip:    d.Skip,
			NoCopy:  d.NoCopy,
			Logger:  d.Logger,
		}, d.dir)
	})
	return d.set
}

// Prepare copies, checks or restores the data at startup. Call it after [upgrade.Boot] and before you open the data. If
// it is interrupted, the next start completes its work.
//
//   - In a new binary on trial, it copies the data once. If that fails, the binary is rolled back immediately, but the
//     release is not marked as bad.
//   - After a requested rollback, it first calls [Config.Check]. If that rejects the data, the newer binary is
//     restored.
//   - After an automatic or local rollback, it ensures that this version finds data that it can read.
func (d *Data) Prepare(started *upgrade.Started) error {
	if started.PutBackFrom != "" {
		d.Logger.Warn("rolled back to this version", "in_place_of", started.PutBackFrom, "which", started.PutBackWhy)
	}
	return started.PrepareData(d.files())
}

// Attach adds hooks to c that keep the copies as long as a rollback may need them, and then delete them. Hooks that c
// already has are still called. Call Attach after the data is open and c.Restart is set, and before [upgrade.New].
func (d *Data) Attach(c *upgrade.Config) {
	files := d.files()

	// A copy is made after the application's Stop hook has closed the data. If the application also has a Drain hook,
	// the file for that copy is created earlier, before the drain.
	if c.Drain != nil && c.Stop != nil {
		c.Drain = d.wrapDrain(c.Drain)
	}
	c.Stop = d.wrapStop(c.Stop)

	// Tell the copies when the binary is confirmed.
	confirm := c.Restart.Confirm
	c.Restart.Confirm = func() {
		if confirm != nil {
			confirm()
		}
		files.Confirmed()
	}

	readable := c.Readable
	files.Attached.Store(true)           // tells the engine that the Readable hook comes from this package
	files.OwnHook.Store(readable != nil) // tells the engine whether the application has a Readable hook too

	c.Readable = d.wrapReadable(readable)
	c.Committed = d.wrapCommitted(c.Committed)
}

// wrapReadable returns a Readable hook that allows a rollback only with the consent of both the copies and the
// application's hook, which may be nil.
func (d *Data) wrapReadable(appHook func(context.Context, string) error) func(context.Context, string) error {
	files := d.files()
	return func(ctx context.Context, version string) error {
		if err := files.Readable(ctx, version); err != nil {
			return err
		}
		if appHook == nil {
			return nil
		}
		return appHook(ctx, version)
	}
}

// wrapCommitted returns a Committed hook that deletes the copies, which no rollback needs after a commit. It then calls
// the application's hook, which may be nil.
func (d *Data) wrapCommitted(appHook func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		err := d.Forget()
		if appHook != nil {
			err = errors.Join(err, appHook(ctx))
		}
		return err
	}
}

type drainFunc = func(context.Context) (undo func(), err error)

// wrapDrain returns a Drain hook that creates the file for a copy before it calls drain, so that clients need not wait
// for that. The file is released if the drain fails or is undone.
func (d *Data) wrapDrain(drain drainFunc) drainFunc {
	files := d.files()
	return func(ctx context.Context) (func(), error) {
		if cutoff.RestartID(ctx) == "" { // a rolling restart needs no copy
			files.Reserve()
		}

		undoDrain, err := drain(ctx)
		if err != nil {
			files.Release()
			return nil, err
		}

		undo := func() {
			if undoDrain != nil {
				undoDrain()
			}
			files.Release()
		}
		return undo, nil
	}
}

// wrapStop returns a Stop hook that prepares the data for the next binary. stop is the application's hook, or nil.
func (d *Data) wrapStop(stop func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if cutoff.RestartID(ctx) == "" { // a rolling restart needs no copy, and leaves the existing ones alone
			if err := d.Leave(); err != nil {
				return err
			}
		}

		// The data can be copied only once the application has closed it.
		if stop == nil {
			return nil
		}
		if err := stop(ctx); err != nil {
			return err
		}
		d.files().LeaveCopy(ctx)
		return nil
	}
}

// Leave prepares for another binary to take over the data. It gives an existing copy for this version a dated name, so
// that the upgrade makes a fresh one. With [Data.Attach], it runs before [upgrade.Config.Stop]. Call it yourself if you
// release the data elsewhere, as in a hand-over.
func (d *Data) Leave() error { return d.files().Leave() }

// TakeBack ensures that this version can read the data after another binary has used it, and restores the copy if
// necessary. [Data.Prepare] does this after an automatic rollback. Call TakeBack yourself if this process resumes after
// a failed hand-over, before it reopens the data. It may be repeated after an interruption.
func (d *Data) TakeBack() error { return d.files().TakeBack() }

// Readable returns an error if the earlier version could not read the current data, because its copy has a different
// [Config.Format]. A rollback to that version would lose the writes since the copy.
func (d *Data) Readable(version string) error {
	return d.files().Readable(context.Background(), version)
}

// Forget deletes all copies, and all data that was set aside. Call it only when the operator has ruled out a rollback.
// With [Data.Attach], it runs after a commit.
func (d *Data) Forget() error { return d.files().Forget() }

// ForgetCopies deletes the copies that are kept for a rollback, for example before an irreversible migration
// ([upgrade.Started.NoWayBack]). Copies with a dated name are kept.
func (d *Data) ForgetCopies() error { return d.files().ForgetCopies() }

// CopyFor returns the path of the newest copy that is kept for a rollback to version, and reports whether there is one.
func (d *Data) CopyFor(version string) (path string, found bool) { return d.files().CopyFor(version) }
