package upgradecmd

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// checkSize refuses an archive that the server of now would refuse for its size. A server with an earlier version does
// not state its limit, and judges by itself. An archive of the size of the staged one may be that, which it has taken.
func checkSize(size int64, now api.Status) error {
	if now.MaxArchive == 0 || size <= now.MaxArchive || now.Run != nil && now.Run.ArchiveSize == size {
		return nil
	}
	return &api.Refusal{Kind: api.TooLarge, Reason: reasons.ArchiveTooLarge, Remedy: "pack less, or raise MaxArchive on every server",
		Message: fmt.Sprintf("the archive has %d bytes, and %s takes at most %d", size, term.Clean(now.ObservedBy), now.MaxArchive)}
}
