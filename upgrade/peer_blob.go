package upgrade

import (
	"context"
	"io"

	"github.com/leaderlast/leaderlast/archive"
)

// PeerBlob opens the archive d for another member, and returns its size. Only the archive
// that the record names can be opened. At most Config.UploadSlots are open at a time. A
// caller that would wait too long gets a *Refusal of kind Busy, and tries another member.
// The caller must close the reader.
func (o *Orchestrator) PeerBlob(ctx context.Context, d archive.Digest) (r io.ReadSeekCloser, size int64, err error) {
	return o.staging.Serve(ctx, d)
}
