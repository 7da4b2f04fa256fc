package web

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/archive"
)

// Keys reads the public keys that may sign upgrades: their files, or the keys themselves.
// It skips a deleted file unless no key remains, because a rolling restart cannot change the flags.
func Keys(given []string, log hclog.Logger) ([]archive.PublicKey, error) {
	var keys []archive.PublicKey
	for i, text := range given {
		key, err := archive.ReadPublicKey(text)
		if errors.Is(err, fs.ErrNotExist) && (len(keys) > 0 || i < len(given)-1) {
			log.Warn("skipping an --upgrade-key that does not exist", "file", text)
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("--upgrade-key: %w", err)
		}
		keys = append(keys, key)
	}
	return keys, nil
}
