//go:build !unix

package localpg

import (
	"os"
	"os/exec"
	"path/filepath"
)

// An owner is the user that PostgreSQL runs as. On this system it is always the current user.
type owner struct{}

func findOwner() (owner, error) { return owner{}, nil }

func (owner) makeDir(parent string) (string, error) {
	dir, err := os.MkdirTemp(parent, "postgres")
	if err != nil {
		return "", err
	}
	return filepath.Abs(dir)
}

func (owner) apply(*exec.Cmd) {}
