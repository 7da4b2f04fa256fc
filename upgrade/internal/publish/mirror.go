package publish

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/download"
	"github.com/leaderlast/leaderlast/upgrade/internal/feed"
)

// Mirror copies the feed of source and its archives, except withdrawn ones, into c.Dir. It signs nothing. fetching is
// told the path of each archive that is not there yet. The result is not locked.
func Mirror(ctx context.Context, source *download.Source, c Config, fetching func(path string)) (*Folder, error) {
	file, _, err := source.Feed(ctx, "")
	if err != nil {
		return nil, err
	}
	signed, err := feed.Open(file, c.Product, c.Trusted)
	if no := new(api.Refusal); errors.As(err, &no) && no.Reason == reasons.FeedUntrusted {
		no.Remedy = "pass the maintainer's published key with --pub"
	}
	if err != nil {
		return nil, err
	}
	f := &Folder{Feed: signed.Feed, c: c}
	if f.lock, err = lock(c.Dir); err != nil {
		return nil, err
	}
	defer f.Close()
	if there, err := read(ctx, f.Path(), c.Product, c.Trusted); err == nil {
		if err := signed.Follows(there, f.Path()); err != nil {
			return nil, err
		}
	}
	for _, r := range signed.Releases {
		for _, a := range r.Archives {
			if r.Withdrawn != "" || f.has(a) {
				continue
			}
			fetching(a.Path)
			if err := f.fetch(ctx, source, a); err != nil {
				return nil, err
			}
		}
	}
	if no := signed.Expired(time.Now()); no != nil {
		f.warn("%s", no.Message)
	}
	return f, durable.WriteFile(f.Path(), signed.File, 0o644)
}

func (f *Folder) has(a feed.Archive) bool {
	return nil == withFile(filepath.Join(f.c.Dir, filepath.FromSlash(a.Path)), func(file *os.File, _ int64) error {
		_, err := io.Copy(io.Discard, archive.Verify(file, a.Digest()))
		return err
	})
}

// fetch keeps what it has of a after an error, for the next call.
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
