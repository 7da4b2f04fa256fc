package service

import (
	"slices"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// probeSettings returns the companion files and signing keys configured on the first line of main. This binary reports
// them in its probe, so that the running server can check that it could be upgraded again. A probe may run in a
// different directory than the server, so it reports no keys unless it can read all of them.
func (c *Config) probeSettings() guard.Settings {
	s := guard.Settings{Companions: c.Upgrade.Companions}
	if keys, removed, err := c.keys(c.Keys); err == nil && removed == nil && len(keys) > 0 {
		for _, key := range slices.Concat(keys, c.Upgrade.FeedOptions.Keys) {
			s.Keys = append(s.Keys, key.String())
		}
	}
	return s
}
