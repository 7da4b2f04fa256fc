package enginetest

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// NewSignedServers is NewServers for a fleet that accepts only signed releases. The counter of 1.N.0 is N+1.
func NewSignedServers(t *testing.T, edit func(id string, c *upgrade.Config), ids ...string) *Servers {
	key, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	f := NewServers(t, func(id string, c *upgrade.Config) {
		c.Keys, c.AllowUnsigned = []archive.PublicKey{key.Public()}, false
		c.MinHealthy, c.ConfirmTimeout = time.Second, time.Minute
		if c.Started.InFleet(func() upgrade.Fleet { return c.Fleet }); edit != nil {
			edit(id, c)
		}
	}, ids...)
	f.key = &key
	return f
}

// Release returns an archive of version that the fleet accepts.
func (f *Servers) Release(version string) []byte { return f.ExpiringRelease(version, time.Time{}) }

// ExpiringRelease is Release with an expiry, in a fleet that accepts only signed releases.
func (f *Servers) ExpiringRelease(version string, expires time.Time) []byte {
	if f.key == nil {
		return Packed(f.T, version)
	}
	return archivetest.Pack(f.T, archivetest.Spec{
		Product: "kvd", Program: "kvd", Version: version, Counter: uint64(Minor(version) + 1), Key: *f.key,
		Expires: expires,
		Files:   map[string][]byte{"bin/" + guard.Goos + "/" + guard.Goarch + "/kvd": []byte(Script(version))},
	}).Bytes
}

// Minor returns N of the version 1.N.0; 0 for any other.
func Minor(version string) (n int) {
	_, _ = fmt.Sscanf(version, "1.%d.0", &n)
	return n
}

// Stage stages version at a member.
func (f *Servers) Stage(at, version string) {
	f.T.Helper()
	_, err := f.At(at).Stage(f.Ctx, bytes.NewReader(f.Release(version)), api.StageOptions{By: "jane", Size: -1})
	if err != nil {
		f.T.Fatal(err)
	}
}

// Replace replaces the machines of members by new ones with the binary of image, and gives them time to catch up.
func (f *Servers) Replace(image string, ids ...string) {
	for _, id := range ids {
		f.Terminate(id)
		f.Add(id, image)
	}
	f.Rest(20 * time.Second)
}
