//go:build !linux

package sysinfo

import (
	"errors"
	"io/fs"
)

// These queries are implemented only on Linux. Checks that need them report that they were not run.

// SpaceAt always fails, because a directory's free disk space is queried only on Linux.
func SpaceAt(string) (diskSpace, error) { return diskSpace{}, errors.ErrUnsupported }

// Allocated returns 0, because the disk space that a file occupies is queried only on Linux.
func Allocated(string) int64 { return 0 }

// MountOf always fails, because the mount that contains a path is looked up only on Linux.
func MountOf(string) (Mount, error) { return Mount{}, errors.ErrUnsupported }

// FileOwner returns false for ok, because a file's owner and group are read only on Linux.
func FileOwner(fs.FileInfo) (uid, gid int, ok bool) { return 0, 0, false }

// FileFlags reports neither attribute, because the immutable and append-only file attributes are read only on Linux.
func FileFlags(string) (immutable, appendOnly bool) { return false, false }

// MayReplace returns errors.ErrUnsupported. On Linux it checks whether the kernel would allow a rename over a file.
func MayReplace(string) error { return errors.ErrUnsupported }

// LinkForbidden returns false. On Linux it reports whether the kernel would refuse a hard link to another user's file.
func LinkForbidden(string, int) bool { return false }

// NoNewPrivs always fails. On Linux it reports whether this process is barred from gaining privileges by exec.
func NoNewPrivs() (bool, error) { return false, errors.ErrUnsupported }

// IgnoresCapabilities always fails. On Linux it reports whether a nosuid mount disables a file's capabilities.
func IgnoresCapabilities(string) (bool, error) { return false, errors.ErrUnsupported }

// RunningFile returns "" and false. On Linux it reports whether a file is this process's executable, and its path.
func RunningFile(fs.FileInfo) (link string, same bool) { return "", false }

// OthersRunning always fails, because the other processes that run a given binary can be listed only on Linux.
func OthersRunning(fs.FileInfo) (servers, others []int, err error) {
	return nil, nil, errors.ErrUnsupported
}
