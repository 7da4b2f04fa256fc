package fleet_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// The binaries report their Git tag, and their archives have the version without its v.
func TestLeadingV(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		key, err := archive.GenerateKey()
		must(t, err)
		f := NewServers(t, func(_ string, c *upgrade.Config) { c.Keys = []archive.PublicKey{key.Public()} }, "a", "b")
		for _, version := range []string{"1.1.0", "1.2.0"} {
			packed := archivetest.Pack(t, archivetest.Spec{
				Product: "kvd", Program: "kvd", Version: version, Counter: uint64(Minor(version)), Key: key,
				Files: map[string][]byte{"bin/" + guard.Goos + "/" + guard.Goarch + "/kvd": []byte(Script("v" + version))},
			})
			_, err := f.At("a").Stage(f.Ctx, bytes.NewReader(packed.Bytes), api.StageOptions{Size: -1})
			must(t, err)
			start(f, "a", upgrade.StartOptions{})
			f.Ends(tracking.Finished)
		}
		f.Add("late", "1.0.0")
		f.Add("same", "v1.2.0")
		f.Rest(time.Minute)
		f.Have("a v1.2.0, b v1.2.0, late v1.2.0, same v1.2.0")
		rollBack(f, "a")
		f.Have("a v1.1.0, b v1.1.0, late v1.1.0, same v1.1.0")
	})
}
