package service

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
)

func TestProbeReportsAllKeysOrNone(t *testing.T) {
	var keys []archive.PublicKey
	for range 2 {
		key, err := archive.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, key.Public())
	}
	c := Config{Keys: []string{keys[0].String()}}
	c.Upgrade.FeedOptions.Keys = keys[1:]
	if got := c.probeSettings().Keys; !slices.Equal(got, []string{keys[0].String(), keys[1].String()}) {
		t.Errorf("it reports %q", got)
	}
	c.Keys = append(c.Keys, "missing.pub")
	if got := c.probeSettings().Keys; got != nil {
		t.Errorf("without one key file, it reports %q", got)
	}
}
