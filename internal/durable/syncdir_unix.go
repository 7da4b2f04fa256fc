//go:build unix

package durable

import "fmt"

// SyncDir makes the entries of the directory dir durable. Once it has returned nil, all earlier creations, renames and
// removals in dir survive a power loss. An error is final; a retry that succeeds proves nothing.
//
// Like PostgreSQL, SyncDir ignores EINVAL and ENOTSUP, which some network and user-space file systems return because
// they cannot sync a directory.
func SyncDir(dir string) error {
	if err := syncDirPath(dir); err != nil {
		return fmt.Errorf("durable: sync directory %s: %w", dir, err)
	}
	return nil
}
