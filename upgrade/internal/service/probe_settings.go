package service

import (
	"slices"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// probeSettings returns the companion files and signing keys configured on the first line of main. This binary reports
// them in its probe, so that the running server can check that it could be upgraded again. A probe may run in a
// different directory than the server, so it reports no keys unless it can read all of them.
func (c *Config) probeSettings() guard.Settings {
	settings := guard.Settings{Companions: c.Upgrade.Companions}

	keys, removed, err := c.keys(c.Keys)
	if err != nil || removed != nil || len(keys) == 0 {
		return settings
	}
	for _, key := range slices.Concat(keys, c.Upgrade.FeedOptions.Keys) {
		settings.Keys = append(settings.Keys, key.String())
	}
	return settings
}
