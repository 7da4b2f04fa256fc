//go:build unix

package localpg

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
)

// An owner is the user that PostgreSQL runs as. The zero owner is the user of this process.
type owner struct{ other *syscall.Credential }

// findOwner returns the user to run PostgreSQL as: the current user or, for root, "postgres" or "nobody".
func findOwner() (owner, error) {
	if os.Geteuid() != 0 {
		return owner{}, nil
	}
	for _, name := range []string{"postgres", "nobody"} {
		u, err := user.Lookup(name)
		if err != nil {
			continue
		}
		uid, badUser := strconv.ParseInt(u.Uid, 10, 64)
		gid, badGroup := strconv.ParseInt(u.Gid, 10, 64)
		if badUser == nil && badGroup == nil {
			return owner{&syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}, nil
		}
	}
	return owner{}, errors.New("localpg: PostgreSQL does not run as root, and there is no user postgres or nobody: run as another user")
}

// makeDir creates a directory owned by o in parent. If o may be unable to enter parent, it uses a temporary directory.
func (o owner) makeDir(parent string) (string, error) {
	parent, err := filepath.Abs(cmp.Or(parent, os.TempDir()))
	if err != nil {
		return "", err
	}
	if o.other == nil { // o is the user of this process
		return os.MkdirTemp(parent, "postgres")
	}

	// o is another user. Use the first that every user may enter: parent, the temporary directory, or else /tmp.
	if !reachable(parent) {
		parent = os.TempDir()
	}
	if !reachable(parent) {
		parent = "/tmp"
	}

	dir, err := os.MkdirTemp(parent, "postgres")
	if err != nil {
		return "", err
	}
	if err := os.Chown(dir, int(o.other.Uid), int(o.other.Gid)); err != nil {
		return "", errors.Join(err, os.Remove(dir))
	}
	return dir, nil
}

// reachable reports whether every user may enter dir.
func reachable(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && info.Mode()&0o001 != 0 && (filepath.Dir(dir) == dir || reachable(filepath.Dir(dir)))
}

// apply configures cmd to run as o and, where possible, to exit with this process.
func (o owner) apply(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: o.other}
	endWithParent(cmd.SysProcAttr)
}
