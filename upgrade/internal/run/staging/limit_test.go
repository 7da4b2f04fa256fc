package staging_test

import (
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// Each member applies its own size limit, even to an archive from another member.
func TestLimitOfOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := CrowdWith(t, func(id string, conf *upgrade.Config) {
			if id == "m3" {
				conf.MaxArchive = 1000
			}
		}, "m1", "m2", "m3")
		_, err := c.Stage("m1", c.Release("1.1.0", 2000))
		no := WantRefusal(t, err, upgrade.TooLarge, archive.TooLarge)
		if no.Member != "m3" {
			t.Errorf("%s refuses it, want m3", no.Member)
		}
	})
}
