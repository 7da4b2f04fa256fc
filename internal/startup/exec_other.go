//go:build !unix

package startup

import "os"

// readUmask returns nil, because only Unix has a umask.
func readUmask() *int { return nil }

// enterable checks that dir can be the working directory. On this platform it only checks that dir exists.
func enterable(dir string) error {
	_, err := os.Stat(dir)
	return err
}
