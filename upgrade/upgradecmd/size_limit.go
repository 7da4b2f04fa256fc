package upgradecmd

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// checkSize returns a refusal if size exceeds the archive limit in the status now.
func checkSize(size int64, now *api.Status) error {
	// The limit is unknown if the server has not responded.
	if now.MaxArchive == 0 || size <= now.MaxArchive {
		return nil
	}
	// The size of the staged archive always passes, since this may be the same file.
	if now.Run != nil && now.Run.ArchiveSize == size {
		return nil
	}

	server := term.Clean(now.ObservedBy)
	return &api.Refusal{
		Kind:    api.TooLarge,
		Reason:  reasons.ArchiveTooLarge,
		Message: fmt.Sprintf("the archive has %d bytes, and %s takes at most %d", size, server, now.MaxArchive),
		Remedy:  "pack less, or raise MaxArchive on every server",
	}
}
