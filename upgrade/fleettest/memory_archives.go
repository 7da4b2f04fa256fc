package fleettest

import (
	"context"
	"io"
	"iter"

	"github.com/leaderlast/leaderlast/archive"
)

// archives is the store that Handle.Archives returns. An outage fails new calls, but not running calls or open readers.
type archives struct{ h *Handle }

func (a archives) Put(ctx context.Context, want archive.Digest, r io.Reader) (archive.Digest, error) {
	if err := a.h.reach(ctx, "put an archive"); err != nil {
		return "", err
	}
	return a.h.m.archives.Put(ctx, want, r)
}

func (a archives) Open(ctx context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error) {
	if err := a.h.reach(ctx, "open an archive"); err != nil {
		return nil, 0, err
	}
	return a.h.m.archives.Open(ctx, d)
}

func (a archives) Delete(ctx context.Context, d archive.Digest) error {
	if err := a.h.reach(ctx, "delete an archive"); err != nil {
		return err
	}
	return a.h.m.archives.Delete(ctx, d)
}

func (a archives) List(ctx context.Context) iter.Seq2[archive.Info, error] {
	return func(yield func(archive.Info, error) bool) {
		if err := a.h.reach(ctx, "list the archives"); err != nil {
			yield(archive.Info{}, err)
			return
		}
		a.h.m.archives.List(ctx)(yield)
	}
}
