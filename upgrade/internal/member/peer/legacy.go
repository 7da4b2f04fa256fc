package peer

import (
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// readyTimedOut reports whether a member's Ready hook has not returned yet, as opposed to having failed. Older
// library versions report that only in the message.
func readyTimedOut(r *api.PeerReport) bool {
	return r.ReadyTimedOut || strings.HasPrefix(r.Trouble, "its readiness check has not answered within ")
}
