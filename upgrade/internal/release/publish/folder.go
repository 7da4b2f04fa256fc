package publish

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/download"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// defaultLifetime is how long a new feed is valid. It is long so that maintainers need no scheduled job to renew the
// feed.
const defaultLifetime = 180 * 24 * time.Hour

// A Config names the directory to change and the keys to use.
type Config struct {
	Dir, Product string
	Keys         []archive.PrivateKey // sign the feed and the archives
	Trusted      []archive.PublicKey  // other keys that may have signed the existing feed
	Expires      time.Time            // if zero, the feed keeps the length of its validity period

	// Confirm is asked before a change that may strand servers, in the ways that hazards describe. Its error stops the
	// change. If it is nil, the hazards are only warnings.
	Confirm func(hazards []string) error

	New         bool    // create the feed
	CounterBase *uint64 // with New: see feed.Feed.CounterBase
	First       string  // with New: an existing feed is accepted if it has this version, so that the job can be repeated
}

// A Folder is a directory with a feed and its archives, opened for changes. It is locked until Close.
type Folder struct {
	Feed     feed.Feed
	Warnings []string
	Notes    []string // remarks that need no action
	Fetched  []string // the archives that Mirror has copied

	c       Config
	lock    *os.File
	signers []string // IDs of the keys that signed the existing feed
	added   string   // the version that Add has inserted
	hazards []string // the warnings that are still to be confirmed

	signersCompared bool
}

// Open locks c.Dir, and reads and verifies its feed. With c.New, it starts an empty feed. Errors about the feed are of
// type *api.Refusal.
func Open(ctx context.Context, c Config) (*Folder, error) {
	f := &Folder{c: c}
	_, err := os.Stat(f.Path())
	if errors.Is(err, fs.ErrNotExist) && !c.New {
		return nil, &api.Refusal{
			Kind:    api.NotFound,
			Reason:  reasons.FeedMissing,
			Message: "there is no " + f.Path(),
			Remedy: "if the feed is published, fetch it into that folder first. For the first release, publish with --new; " +
				"that would replace a published feed, and lose its releases, withdrawals and required releases",
		}
	}

	f.lock, err = lock(c.Dir)
	if err != nil {
		return nil, err
	}
	if err := f.load(ctx); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// load reads and verifies the feed of the locked folder. With Config.New, it starts an empty feed if there is none.
func (f *Folder) load(ctx context.Context) error {
	c := &f.c
	if _, err := os.Lstat(f.Path()); err != nil && c.New {
		f.Feed = feed.Feed{Product: c.Product, CounterBase: c.CounterBase}
		return nil
	}

	signed, err := readFeed(ctx, f.Path(), c.Product, slices.Concat(c.Trusted, f.publicKeys()))
	// With New, this point is reached only if a feed exists. Only a repeat of the job that created it may go on.
	if c.New && (err != nil || !f.repeatsCreationOf(signed)) {
		return &api.Refusal{
			Kind: api.Conflict, Reason: reasons.FeedExists,
			Message: f.Path() + " already exists",
			Remedy:  "omit --new",
		}
	}
	if err != nil {
		var refusal *api.Refusal
		if errors.As(err, &refusal) && refusal.Reason == reasons.FeedUntrusted {
			refusal.Remedy = "if another key of yours has signed it, pass that key with --pub; " +
				"otherwise restore the file as it was published"
		}
		return err
	}

	f.Feed = signed.Feed
	f.signers = signed.Signers
	return nil
}

// repeatsCreationOf reports whether this job repeats the one that has created the existing feed. Only such a job may
// set Config.New although there is a feed.
func (f *Folder) repeatsCreationOf(existing *feed.Signed) bool {
	return existing.Find(f.c.First) != nil && reflect.DeepEqual(existing.CounterBase, f.c.CounterBase)
}

// readFeed reads the feed at path, and verifies it with keys.
func readFeed(ctx context.Context, path, product string, keys []archive.PublicKey) (*feed.Signed, error) {
	source, err := download.Open(path, product, download.Options{})
	if err != nil {
		return nil, err
	}
	file, _, err := source.Feed(ctx, "")
	if err != nil {
		return nil, err
	}
	return feed.Open(file, product, keys)
}

// lock creates dir if necessary, and locks it against other commands until the returned file is closed.
func lock(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	d, err := os.Open(dir)
	if err == nil && errors.Is(durable.Flock(d), durable.ErrLocked) { // some file systems have no locks
		d.Close()
		return nil, &api.Refusal{Kind: api.Busy, Reason: reasons.FeedBusy, Message: "another command is changing the feed in " + dir,
			Remedy: "try again when it has finished"}
	}
	return d, err
}

// Close unlocks the folder.
func (f *Folder) Close() { f.lock.Close() }

// Path returns the path of the feed file.
func (f *Folder) Path() string { return filepath.Join(f.c.Dir, f.c.Product+feed.Suffix) }

func (f *Folder) publicKeys() (keys []archive.PublicKey) {
	for _, k := range f.c.Keys {
		keys = append(keys, k.Public())
	}
	return keys
}

func (f *Folder) keyIDs() (ids []string) {
	for _, k := range f.c.Keys {
		ids = append(ids, k.ID())
	}
	return ids
}

func (f *Folder) warn(format string, args ...any) {
	f.Warnings = append(f.Warnings, fmt.Sprintf(format, args...))
}

// warnOfHazard adds a warning that servers may be unable to install this or any later release.
func (f *Folder) warnOfHazard(format string, args ...any) {
	f.warn(format, args...)
	f.hazards = append(f.hazards, fmt.Sprintf(format, args...))
}

// Confirm passes the hazards of the changes so far to Config.Confirm, each only once. Call it before Save.
func (f *Folder) Confirm() error {
	f.warnOfLostSigners()

	hazards := f.hazards
	f.hazards = nil
	if len(hazards) == 0 || f.c.Confirm == nil {
		return nil
	}
	return f.c.Confirm(hazards)
}

func (f *Folder) note(format string, args ...any) {
	f.Notes = append(f.Notes, fmt.Sprintf(format, args...))
}

// Release returns the release of that version, to be changed before Save.
func (f *Folder) Release(version string) (*feed.Release, error) {
	if r := f.Feed.Find(version); r != nil {
		return r, nil
	}
	var newest []string
	for _, r := range f.Feed.Releases[:min(10, len(f.Feed.Releases))] {
		newest = append(newest, r.Version)
	}
	return nil, &api.Refusal{Kind: api.NotFound, Reason: reasons.NoSuchRelease, Message: "the feed has no release " + version,
		Remedy: "its newest releases are: " + strings.Join(newest, ", ")}
}

// Save signs the feed with the next serial, and writes it.
func (f *Folder) Save() error {
	now := time.Now().UTC().Truncate(time.Second)

	f.renewValidity(now)

	// The serial always grows, and is at least the current Unix time.
	f.Feed.Serial = max(f.Feed.Serial+1, uint64(now.Unix()))

	file, err := f.signPruned()
	if err != nil {
		return err
	}
	// Never write a feed that servers could not open.
	if _, err := feed.Open(file, f.c.Product, f.publicKeys()); err != nil {
		return err
	}
	return durable.WriteFile(f.Path(), file, 0o644)
}

// renewValidity marks the feed as issued now, and sets its expiry. Unless an expiry is configured, the feed is valid
// for as long as its last issue was.
func (f *Folder) renewValidity(now time.Time) {
	lifetime := defaultLifetime
	if !f.Feed.Issued.IsZero() {
		lifetime = f.Feed.Expires.Sub(f.Feed.Issued)
	}
	f.Feed.Issued = now
	f.Feed.Expires = f.c.Expires
	if f.c.Expires.IsZero() {
		f.Feed.Expires = now.Add(lifetime)
		if lifetime < 7*24*time.Hour {
			f.warn("the feed keeps its previous validity period, which is less than a week: extend it with --expires")
		}
	}
}
