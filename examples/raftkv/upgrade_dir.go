package main

import (
	"os"
	"path/filepath"
)

// existingUpgradeDir returns the upgrade directory that raftkv created inside its data directory up to library version
// 0.6.0. If there is none, it returns "", which selects the default. Leave it out of your copy.
func existingUpgradeDir(data string) string {
	dir := filepath.Join(data, "upgrades")
	if _, err := os.Stat(dir); err != nil {
		return ""
	}
	return dir
}
