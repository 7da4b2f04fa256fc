package publish

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/download"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// Mirror copies the feed of source and its archives, except withdrawn ones, into c.Dir. It signs nothing. fetching is
// called with the path of each archive that is not there yet. The folder is unlocked again when Mirror returns.
//
// An archive that the source lacks is a warning, unless it belongs to the newest release of the feed or of the stable
// channel: then the upload is incomplete, or the token is wrong.
func Mirror(ctx context.Context, source *download.Source, c Config, fetching func(path string)) (*Folder, error) {
	file, _, err := source.Feed(ctx, "")
	if err != nil {
		return nil, err
	}
	signed, err := feed.Open(file, c.Product, c.Trusted)
	if err != nil {
		var refusal *api.Refusal
		if errors.As(err, &refusal) && refusal.Reason == reasons.FeedUntrusted {
			refusal.Remedy = "pass the maintainer's published key with --pub"
		}
		return nil, err
	}

	f := &Folder{Feed: signed.Feed, c: c}
	f.lock, err = lock(c.Dir)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	// Never replace the mirrored feed with an older one.
	if existing, err := readFeed(ctx, f.Path(), c.Product, c.Trusted); err == nil {
		if err := signed.Follows(existing, f.Path()); err != nil {
			return nil, err
		}
	}

	// The archives come first, so that the new feed never lists one that is still to be copied.
	if err := f.mirrorArchives(ctx, source, fetching); err != nil {
		return nil, err
	}
	if refusal := signed.Expired(time.Now()); refusal != nil {
		f.warn("%s", refusal.Message)
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	return f, durable.WriteFile(f.Path(), signed.File, 0o644)
}

// mirrorArchives fetches the archives of f.Feed that the folder lacks, except withdrawn ones. It calls fetching with
// the path of each.
func (f *Folder) mirrorArchives(ctx context.Context, source *download.Source, fetching func(path string)) error {
	offeredAsStable := func(r feed.Release) bool { return r.In(feed.Stable) && offered(r) }
	newestStable := slices.IndexFunc(f.Feed.Releases, offeredAsStable)

	for i, release := range f.Feed.Releases {
		if release.Withdrawn != "" {
			continue
		}
		// The source must have every archive of the newest release, which is first, and of the newest stable one.
		mustBeComplete := i == 0 || i == newestStable

		for _, a := range release.Archives {
			if f.hasArchive(a) {
				continue
			}
			fetching(a.Path)
			err := f.fetch(ctx, source, a)
			switch {
			case err == nil:
				f.Fetched = append(f.Fetched, a.Path)
			case !mustBeComplete && missingAtSource(source, a, err):
				f.warnMissingAtSource(release, a)
			default:
				return err
			}
		}
	}
	return nil
}

// warnMissingAtSource warns that the mirror lacks the archive a of release, because its source does.
func (f *Folder) warnMissingAtSource(release feed.Release, a feed.Archive) {
	if release.Required {
		f.warn("%s is missing at the source, and %s is required: older servers cannot update from this "+
			"mirror until the maintainer restores it", a.Path, release.Version)
		return
	}
	f.warn("%s is missing at the source, so it cannot be installed from this mirror", a.Path)
}

// missingAtSource reports whether err, from fetching a, means that source does not have it.
func missingAtSource(source *download.Source, a feed.Archive, err error) bool {
	if where := source.String(); !download.IsURL(where) {
		_, err = os.Stat(filepath.Join(filepath.Dir(where), filepath.FromSlash(a.Path)))
	}
	if errors.Is(err, os.ErrNotExist) {
		return true
	}
	var refusal *api.Refusal
	return errors.As(err, &refusal) && refusal.Reason == reasons.WebPage
}

// hasArchive reports whether the folder contains a with the right digest.
func (f *Folder) hasArchive(a feed.Archive) bool {
	err := withFile(filepath.Join(f.c.Dir, filepath.FromSlash(a.Path)), func(file *os.File, _ int64) error {
		_, err := io.Copy(io.Discard, archive.Verify(file, a.Digest()))
		return err
	})
	return err == nil
}

// fetch downloads a from source into the folder. After an error it keeps the partial file, so that the next call
// resumes.
func (f *Folder) fetch(ctx context.Context, source *download.Source, a feed.Archive) error {
	part := filepath.Join(f.c.Dir, "."+a.SHA256+".part")
	if err := source.Archive(ctx, a, part, func(int64) {}); err != nil {
		if info, e := os.Stat(part); e == nil && info.Size() == 0 {
			os.Remove(part)
		}
		return err
	}
	return f.place(part, a)
}
