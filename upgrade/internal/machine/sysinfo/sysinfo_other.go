//go:build !linux

package sysinfo

import (
	"errors"
	"io/fs"
)

// These queries are implemented only on Linux. Checks that need them report that they were not run.

func SpaceAt(string) (diskSpace, error)                { return diskSpace{}, errors.ErrUnsupported }
func Allocated(string) int64                           { return 0 }
func MountOf(string) (Mount, error)                    { return Mount{}, errors.ErrUnsupported }
func FileOwner(fs.FileInfo) (uid, gid int, ok bool)    { return 0, 0, false }
func FileFlags(string) (immutable, appendOnly bool)    { return false, false }
func MayReplace(string) error                          { return errors.ErrUnsupported }
func LinkForbidden(string, int) bool                   { return false }
func NoNewPrivs() (bool, error)                        { return false, errors.ErrUnsupported }
func IgnoresCapabilities(string) (bool, error)         { return false, errors.ErrUnsupported }
func RunningFile(fs.FileInfo) (link string, same bool) { return "", false }
func OthersRunning(fs.FileInfo) (servers, others []int, err error) {
	return nil, nil, errors.ErrUnsupported
}
