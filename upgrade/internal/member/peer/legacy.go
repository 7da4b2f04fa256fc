package peer

import (
	"strings"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// readyTimedOut reports whether a member's Ready hook has not returned yet, as opposed to having failed. Older
// library versions report that only in the message.
func readyTimedOut(r *api.PeerReport) bool {
	return r.ReadyTimedOut || strings.HasPrefix(r.Trouble, "its readiness check has not answered within ")
}

// libraryOf returns the library version of the member that has sent r, or "". Of the two versions that list no
// features, only 0.2.0 reports its free space.
func libraryOf(r *api.PeerReport) string {
	if len(r.Features) == 0 && r.Room != nil {
		return "0.2.0"
	}
	return features.LibraryOf(r.Features)
}
