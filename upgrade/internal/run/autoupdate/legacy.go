package autoupdate

import (
	"cmp"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// obstacleVersion returns the version of the release whose automatic installation a member reports as blocked. Older
// library versions report it only at the start of the message.
func obstacleVersion(f *api.PeerFeed) string {
	version, _, _ := strings.Cut(f.Obstacle.Message, " ")
	return cmp.Or(f.ObstacleVersion, version)
}
