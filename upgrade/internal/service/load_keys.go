package service

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// keys returns Upgrade.Keys and the readable keys of sources, which are texts or files. removed reports the files that
// do not exist, and err any other failure.
func (c *Config) keys(sources []string) (keys []archive.PublicKey, removed, err error) {
	keys = slices.Clone(c.Upgrade.Keys)
	for _, text := range sources {
		key, failure := archive.ReadPublicKey(text)
		switch {
		case failure == nil:
			keys = append(keys, key)
		case errors.Is(failure, fs.ErrNotExist):
			removed = errors.Join(removed, failure)
		case unavailable(failure):
			err = c.errorf("%w", failure)
		default:
			return nil, nil, c.errorf("%w", failure)
		}
	}
	return keys, removed, err
}

// meetsThreshold reports whether there are enough distinct keys for the number of signatures that a release needs.
func (c *Config) meetsThreshold(keys []archive.PublicKey) bool {
	distinct := map[archive.PublicKey]bool{}
	for _, key := range keys {
		distinct[key] = true
	}
	return len(distinct) >= max(1, c.Upgrade.Threshold)
}

// loadKeys sets the release signing keys of c in the engine, and records any failure to read them. dir is the upgrade
// directory.
func (f *fileOpener) loadKeys(c *Config, dir string) {
	keys, missingErr, unreadableErr := c.keys(c.Keys)
	f.engine.Keys = keys

	switch {
	case missingErr == nil:
		// Every key file exists.
	case c.meetsThreshold(keys):
		c.Upgrade.Logger.Warn("a release signing key is missing, so only the others are trusted", "error", missingErr)
	default:
		f.noteMissingKey(c, dir, missingErr)
	}
	f.note(unreadableErr)
}

// noteMissingKey records cause, the absence of a key file without which no release can be verified. That disables
// upgrades, or stops the server. dir is the upgrade directory.
func (f *fileOpener) noteMissingKey(c *Config, dir string, cause error) {
	err := c.errorf("the release signing key: %w; restore that file, or if there is no key yet, "+
		"create one: %s upgrade keygen --out release", cause, filepath.Base(os.Args[0]))

	// The server starts with upgrades disabled if it is standalone, or is packaged and so needs no key. So does a
	// cluster member that has started before, because removing the file is how an operator revokes a key.
	if f.standalone || startedBefore(dir) || binfile.IsSet(c.Product, binfile.NoUpgrade) {
		f.engine.Disabled = cmp.Or(f.engine.Disabled, err)
		return
	}
	f.fatal = cmp.Or(f.fatal, err)
}
