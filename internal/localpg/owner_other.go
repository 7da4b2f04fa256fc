//go:build !unix

package localpg

import (
	"os"
	"os/exec"
	"path/filepath"
)

// An owner is the user that PostgreSQL runs as. On this system it is always the current user.
type owner struct{}

// findOwner returns the user to run PostgreSQL as, which on this system is always the current user.
func findOwner() (owner, error) { return owner{}, nil }

// makeDir creates a temporary directory for PostgreSQL in parent, and returns its absolute path.
func (owner) makeDir(parent string) (string, error) {
	dir, err := os.MkdirTemp(parent, "postgres")
	if err != nil {
		return "", err
	}
	return filepath.Abs(dir)
}

// apply does nothing, because PostgreSQL runs as the current user on this system.
func (owner) apply(*exec.Cmd) {}
