package durable

import (
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/privilege"
)

// Disown gives what root has just created at path to the owner of its directory, and does nothing for other users. One
// start with sudo would otherwise leave files that the server's own user cannot open. A file must still be empty.
// Failures are ignored, because this process can use the file regardless.
func Disown(path string) { disown(path, "") }

// disown is like Disown, but prefers the owner of the file replaced, in the same directory, which may be "".
func disown(path, replaced string) {
	if unix.Geteuid() != 0 || !opensAnyFile() {
		return
	}

	// The directory's owner can replace any name in it. So open both, and then decide by what was opened.
	dir, err := unix.Open(filepath.Dir(path), unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer unix.Close(dir)
	owner, found := ownerOtherThanRoot(dir, replaced)
	if !found {
		return
	}

	file, err := unix.Openat(dir, filepath.Base(path), unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer unix.Close(file)

	uid, gid := int(owner.Uid), int(owner.Gid)
	if isNewlyCreated(file) && privilege.CheckChown(uid, gid) == nil {
		_ = unix.Fchownat(file, "", uid, gid, unix.AT_EMPTY_PATH)
	}
}

// opensAnyFile reports whether this process could still open a private file of another user. A unit may deny root that.
func opensAnyFile() bool {
	return privilege.Has(unix.CAP_DAC_OVERRIDE) && privilege.Has(unix.CAP_FOWNER)
}

// ownerOtherThanRoot returns the status of the file replaced in dir, or else of dir, unless both belong to root.
func ownerOtherThanRoot(dir int, replaced string) (owner unix.Stat_t, found bool) {
	if replaced != "" {
		err := unix.Fstatat(dir, filepath.Base(replaced), &owner, unix.AT_SYMLINK_NOFOLLOW)
		if err == nil && owner.Uid != 0 {
			return owner, true
		}
	}
	err := unix.Fstat(dir, &owner)
	return owner, err == nil && owner.Uid != 0
}

// isNewlyCreated reports whether file belongs to root, and is a socket, or an empty file or directory with no other name.
func isNewlyCreated(file int) bool {
	var stat unix.Stat_t
	if unix.Fstat(file, &stat) != nil || stat.Uid != 0 {
		return false
	}

	switch stat.Mode & unix.S_IFMT {
	case unix.S_IFDIR:
		return isEmptyDir(file)
	case unix.S_IFREG, unix.S_IFSOCK:
		return stat.Nlink == 1 && stat.Size == 0
	}
	return false
}

func isEmptyDir(dir int) bool {
	readable, err := unix.Openat(dir, ".", unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(readable)

	entries := make([]byte, 1024) // enough for "." and "..", and an entry with the longest name
	n, err := unix.ReadDirent(readable, entries)
	if err != nil {
		return false
	}
	_, count, _ := unix.ParseDirent(entries[:n], 1, nil)
	return count == 0
}
