//go:build !unix

package startup

import "os"

func readUmask() *int { return nil }

func enterable(dir string) error {
	_, err := os.Stat(dir)
	return err
}
