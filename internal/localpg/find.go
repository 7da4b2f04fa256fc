package localpg

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
)

// find returns the directory of the PostgreSQL server binaries. It tries the PATH first, and then the usual locations
// of package managers.
func find() (string, error) {
	var candidates []string
	if path, err := exec.LookPath("initdb"); err == nil {
		if path, err = filepath.EvalSymlinks(path); err == nil {
			candidates = append(candidates, filepath.Dir(path))
		}
	}

	for _, pattern := range []string{
		"/usr/lib/postgresql/[1-9][0-9]/bin", // Debian, Ubuntu
		"/usr/pgsql-[1-9][0-9]/bin",          // Red Hat
		"/opt/homebrew/opt/postgresql*/bin",
		"/usr/local/opt/postgresql*/bin",
		"/home/linuxbrew/.linuxbrew/opt/postgresql*/bin",
		"/Applications/Postgres.app/Contents/Versions/latest/bin",
	} {
		dirs, _ := filepath.Glob(pattern)
		slices.Reverse(dirs) // the newest first
		candidates = append(candidates, dirs...)
	}

	for _, dir := range candidates {
		// A client-only package creates the directory too.
		if _, err := exec.LookPath(filepath.Join(dir, "postgres")); err == nil {
			return dir, nil
		}
	}
	return "", fmt.Errorf("localpg: no PostgreSQL server is installed (try `apt-get install postgresql` or `brew install postgresql`): %w",
		exec.ErrNotFound)
}
