package sysinfo

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// SpaceAt returns the disk space available to the server in dir or, if dir does not exist, in its nearest existing
// parent.
func SpaceAt(dir string) (diskSpace, error) {
	dir, err := nearestExisting(filepath.Clean(dir))
	if err != nil {
		return diskSpace{}, err
	}

	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return diskSpace{}, &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		return diskSpace{}, &fs.PathError{Op: "stat", Path: dir, Err: err}
	}

	space := diskSpace{
		Free:   int64(disk.Bavail) * blockSize(disk),
		Total:  int64(disk.Blocks) * blockSize(disk),
		Inodes: int64(disk.Ffree),
		Dev:    uint64(stat.Dev),
	}
	if disk.Files == 0 { // the file system does not count inodes
		space.Inodes = -1
	}
	return space, nil
}

// nearestExisting returns dir or, if it does not exist, its nearest parent that does.
func nearestExisting(dir string) (string, error) {
	for {
		_, err := os.Stat(dir)
		if err == nil {
			return dir, nil
		}
		if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return "", err
		}
		dir = filepath.Dir(dir)
	}
}

// blockSize returns the unit of the block counts in s. Bsize is the preferred I/O size, which may differ from that unit
// on FUSE file systems.
func blockSize(s unix.Statfs_t) int64 {
	if s.Frsize > 0 {
		return int64(s.Frsize)
	}
	return int64(s.Bsize)
}

// Allocated returns the number of bytes that the file at path occupies on disk, or 0 if it does not exist.
func Allocated(path string) int64 {
	var st unix.Stat_t
	if unix.Lstat(path, &st) != nil {
		return 0
	}
	return st.Blocks * 512
}

const aufsMagic = 0x61756673 // missing from the kernel's headers, since aufs is an out-of-tree module

// MountOf returns the mount that contains path.
func MountOf(path string) (Mount, error) {
	var disk unix.Statfs_t
	if err := unix.Statfs(path, &disk); err != nil {
		return Mount{}, &fs.PathError{Op: "statfs", Path: path, Err: err}
	}
	mount := Mount{
		ReadOnly: disk.Flags&unix.MS_RDONLY != 0,
		NoExec:   disk.Flags&unix.MS_NOEXEC != 0,
	}

	// statfs gives the type only as a number. These two names are the fallback if mountinfo has no line for path.
	switch uint32(disk.Type) {
	case unix.OVERLAYFS_SUPER_MAGIC:
		mount.Type = "overlay"
	case aufsMagic:
		mount.Type = "aufs"
	}

	// mountinfo adds the details. They are optional, because statfs has supplied the essential fields.
	if line, ok := mountLineOf(path); ok {
		mount.Point = line.Mountpoint
		mount.Type = line.FSType

		// If the mount is read-only, the options of the file system show whether that is read-only too.
		mount.FSReadOnly = mount.ReadOnly && slices.Contains(strings.Split(line.VFSOptions, ","), "ro")
	}
	return mount, nil
}

// mountLineOf returns the line of /proc/self/mountinfo for the mount that contains path, if there is one.
func mountLineOf(path string) (*mountinfo.Info, bool) {
	mounts, err := mountinfo.GetMounts(nil)
	if err != nil {
		return nil, false
	}

	var stat unix.Statx_t
	err = unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MNT_ID, &stat)
	if err == nil && stat.Mask&unix.STATX_MNT_ID != 0 {
		return mountAt(mounts, int(stat.Mnt_id), path)
	}

	// Before Linux 5.8, only the path shows the mount.
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		path = resolved
	}
	return mountAt(mounts, 0, path)
}

// FileOwner returns the owner and group of a file.
func FileOwner(info fs.FileInfo) (uid, gid int, ok bool) {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, 0, false
	}
	return int(st.Uid), int(st.Gid), true
}

// FileFlags reports whether path has the immutable or append-only attribute; see chattr(1).
func FileFlags(path string) (immutable, appendOnly bool) {
	var x unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, 0, &x) != nil {
		return false, false
	}
	return x.Attributes&unix.STATX_ATTR_IMMUTABLE != 0, x.Attributes&unix.STATX_ATTR_APPEND != 0
}

// MayReplace returns nil if the kernel would allow a rename over the regular file at path, and otherwise the kernel's
// error. It finds out by calling rmdir on the file. The kernel first checks whether the name may be removed (mode,
// sticky bit, attributes, capabilities, read-only mounts), and only then fails with ENOTDIR.
func MayReplace(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if info.IsDir() {
		return &fs.PathError{Op: "replace", Path: path, Err: syscall.EISDIR}
	}
	if err := unix.Rmdir(path); err != unix.ENOTDIR {
		return &fs.PathError{Op: "replace", Path: path, Err: err}
	}
	return nil
}

// LinkForbidden reports whether the kernel would refuse a hard link to path because another user, owner, owns the file;
// see protected_hardlinks in proc_sys_fs(5).
func LinkForbidden(path string, owner int) bool {
	if owner == os.Geteuid() || os.Geteuid() == 0 {
		return false
	}
	text, err := os.ReadFile("/proc/sys/fs/protected_hardlinks")
	if err != nil || strings.TrimSpace(string(text)) == "0" {
		return false
	}
	return unix.Access(path, unix.R_OK|unix.W_OK) != nil
}

// NoNewPrivs reports whether the process can gain no privileges by exec.
func NoNewPrivs() (bool, error) {
	n, err := unix.PrctlRetInt(unix.PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0)
	return n == 1, err
}

// IgnoresCapabilities reports whether file capabilities on path have no effect because its file system is mounted
// nosuid.
func IgnoresCapabilities(path string) (bool, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return false, &fs.PathError{Op: "statfs", Path: path, Err: err}
	}
	return s.Flags&unix.MS_NOSUID != 0, nil
}

// RunningFile reports whether info describes the executable of this process, and if so returns its current path
// according to /proc/self/exe.
func RunningFile(info fs.FileInfo) (link string, same bool) {
	const exe = "/proc/self/exe"
	now, err := os.Stat(exe)
	if err != nil || info == nil || !os.SameFile(now, info) {
		return "", false
	}
	link, err = os.Readlink(exe)
	return link, err == nil
}

// OthersRunning returns the IDs of the other processes, visible to this user, that run the binary described by info.
// Processes that hold a ProgramLock on it are returned in servers, and the rest in others.
func OthersRunning(info fs.FileInfo) (servers, others []int, err error) {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return nil, nil, errors.ErrUnsupported
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, nil, err
	}

	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}
		exe, err := os.Stat(filepath.Join("/proc", e.Name(), "exe"))
		if err != nil || !os.SameFile(exe, info) {
			continue
		}

		if HoldsLock(pid, st.Ino) {
			servers = append(servers, pid)
		} else {
			others = append(others, pid)
		}
	}
	return servers, others, nil
}

// HoldsLock reports whether process pid holds a ProgramLock on the file with the given inode; see proc_pid_fdinfo(5).
// Servers hold that lock on their binary, and subcommands do not.
func HoldsLock(pid int, inode uint64) bool {
	infos, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fdinfo/*", pid))
	for _, f := range infos {
		text, err := os.ReadFile(f)
		if err == nil && strings.Contains(string(text), "OFDLCK") && strings.Contains(string(text), fmt.Sprintf(":%d 0 EOF", inode)) {
			return true
		}
	}
	return false
}
