package service

import (
	"slices"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// probeSettings returns the settings as far as the first line of main knows them. A probe may run in another
// directory than the server, so it reports no keys unless it can read all of them.
func (c *Config) probeSettings() guard.Settings {
	s := guard.Settings{Companions: c.Upgrade.Companions}
	if keys, removed, err := c.keys(c.Keys); err == nil && removed == nil && len(keys) > 0 {
		for _, key := range slices.Concat(keys, c.Upgrade.FeedOptions.Keys) {
			s.Keys = append(s.Keys, key.String())
		}
	}
	return s
}
