package autoupdate

import (
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

func TestObstacleVersion(t *testing.T) {
	for message, field := range map[string]string{
		"1.0.0 stays, because the disk is full":                  "1.1.0",
		"1.1.0 is not installed automatically: the disk is full": "", // an older leader
	} {
		report := api.PeerFeed{Obstacle: &tracking.Waiting{Message: message}, ObstacleVersion: field}
		if got := obstacleVersion(&report); got != "1.1.0" {
			t.Errorf("%q blocks %q, want 1.1.0", message, got)
		}
	}
}
