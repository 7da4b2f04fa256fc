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

// ErrUnreadable is wrapped by the error of a Check for data that the program cannot read.
var ErrUnreadable = datafiles.ErrUnreadable

// A Config says which data, and how to judge them. Path and Version are required.
type Config struct {
	// Path is a file, or a directory with all that is in it. A link is followed. The copies
	// lie beside the data, as PATH.copy.VERSION. Where they cannot, as beside a mount point,
	// they lie in PATH/.leaderlast, and those of a single file beside the program.
	Path    string
	Version string // of the program that runs

	// Check reports why this program cannot read the data at path, which may be a copy, by
	// an error that wraps ErrUnreadable. It changes nothing. Any other error ends the start:
	// a disk that does not answer says nothing about the data.
	//
	// It is called when this program comes back to data that another version had, by a
	// put-back or a rollback, before the host opens them. If it is nil, the program goes on
	// with them unless they are gone, empty or of another Format. The operator is told that
	// they were not checked, and the copy stays.
	Check func(path string) error

	// Format names the format of the data at path, which may be a copy. A rollback is
	// refused if the copy of the kept program has another one than the data. If it is nil
	// that is not known beforehand.
	//
	// A rollback asks while the server has the data open; a start never does. So read them
	// by the library that the server uses: to open and close an SQLite file in any other
	// way drops the locks of this process. If Format waits for a lock, it is asked again
	// after Stop.
	Format func(path string) (string, error)

	// Skip names files and directories below Path that are no data, such as logs or keys.
	// They are never copied, replaced or put aside. Nor are the program, its companions and
	// the files of this library, which need not be named.
	//
	// A symbolic link below Path is copied without its target. If the target is outside Path,
	// the check data-copy warns, unless the link is named here.
	Skip []string

	// NoCopy leaves the copy out: the host writes nothing that the version from before
	// cannot read, or calls upgrade.Started.NoWayBack first.
	NoCopy bool

	Logger upgrade.Logger // hclog's default if nil
}

// Data are the data of one server. Its methods are called by one goroutine, but for those
// that Attach hands to the engine.
type Data struct {
	Config
	dir  string // that relative paths count from
	once sync.Once
	set  *datafiles.Set
}

// New returns the data of c. It does not look at them. Relative paths count from the
// working directory at this moment.
func New(c Config) *Data {
	c.Path = filepath.Clean(c.Path)
	if c.Logger == nil {
		c.Logger = hclog.Default().Named("data")
	}
	c.Logger = cutoff.Log(c.Logger)
	dir, _ := os.Getwd() // without one, paths stay relative
	return &Data{Config: c, dir: dir}
}

// files are the data as Config has them at the first use.
func (d *Data) files() *datafiles.Set {
	d.once.Do(func() {
		d.set = datafiles.New(datafiles.Config{
			Path: d.Path, Version: d.Version, Check: d.Check, Format: d.Format, Skip: d.Skip, NoCopy: d.NoCopy, Logger: d.Logger,
		}, d.dir)
	})
	return d.set
}

// Prepare sees to the data before the host opens them. A start that was cut off is made good
// by the next.
//
//   - On trial it copies them, once. If that fails, the previous program is put back at once,
//     and this one is not blamed.
//   - After a rollback it calls Check first. If that refuses, the newer program is put back.
//   - Put back, it makes sure that this version finds data that it can read.
func (d *Data) Prepare(started *upgrade.Started) error {
	if started.PutBackFrom != "" {
		d.Logger.Warn("rolled back to this version", "in_place_of", started.PutBackFrom, "which", started.PutBackWhy)
	}
	return started.PrepareData(d.files())
}

// Attach has the engine of c keep the copies as long as they are of use, and no longer. It
// is called once the data are open and c has its Restart; hooks that c has are called too.
func (d *Data) Attach(c *upgrade.Config) {
	files := d.files()
	drain, stop, confirm, readable, committed := c.Drain, c.Stop, c.Restart.Confirm, c.Readable, c.Committed
	if drain != nil && stop != nil {
		c.Drain = func(ctx context.Context) (func(), error) {
			if cutoff.RestartID(ctx) == "" {
				files.Reserve()
			}
			undo, err := drain(ctx)
			if err != nil {
				files.Release()
				return nil, err
			}
			return func() {
				if undo != nil {
					undo()
				}
				files.Release()
			}, nil
		}
	}
	c.Stop = func(ctx context.Context) error {
		var err error
		if cutoff.RestartID(ctx) == "" { // a rolling restart needs no copy, and leaves the existing ones alone
			err = d.Leave()
		}
		if err != nil || stop == nil {
			return err
		}
		err = stop(ctx)
		if err == nil {
			files.LeaveCopy(ctx)
		}
		return err
	}
	c.Restart.Confirm = func() {
		if confirm != nil {
			confirm()
		}
		files.Confirmed()
	}
	c.Readable = func(ctx context.Context, version string) error {
		if err := files.Readable(ctx, version); err != nil || readable == nil {
			return err
		}
		return readable(ctx, version)
	}
	c.Committed = func(ctx context.Context) error {
		err := d.Forget()
		if committed != nil {
			err = errors.Join(err, committed(ctx))
		}
		return err
	}
}

// Leave is called before another program takes the data over: an older copy for this version
// gets a dated name, so that the trial has a fresh one. Attach calls it before Config.Stop; a
// host that lets go of its data elsewhere, as for a hand-over, calls it there.
func (d *Data) Leave() error { return d.files().Leave() }

// TakeBack makes sure that this version finds data that it can read, after another program
// had them. Prepare does so where this version was put back; a host whose process lives on
// through a hand-over that came to nothing calls it before it opens the data again. It may
// be called again wherever it was cut off.
func (d *Data) TakeBack() error { return d.files().TakeBack() }

// Readable says why version, which ran before, could not read the data: it has a copy in
// its own format, and what was written since would be lost.
func (d *Data) Readable(version string) error {
	return d.files().Readable(context.Background(), version)
}

// Forget removes all copies, and what was put aside: nobody goes back any more, and the
// operator has said so.
func (d *Data) Forget() error { return d.files().Forget() }

// ForgetCopies removes the copies of kept programs, as before a change of format after which
// there is no way back (upgrade.Started.NoWayBack). Those with a dated name stay.
func (d *Data) ForgetCopies() error { return d.files().ForgetCopies() }

// CopyFor is where the latest copy for version lies, if there is one.
func (d *Data) CopyFor(version string) (path string, found bool) { return d.files().CopyFor(version) }
