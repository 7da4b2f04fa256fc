package datafiles

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// Needs describes the requirements for copying the data, and any obstacles.
type Needs struct {
	Dir    string // directory in which the copy is made
	Bytes  int64  // disk usage of the data
	Files  int64
	Shares func() bool // reports whether a copy would share its blocks with the data

	Links    []string // symbolic links whose targets are outside the data, and are not copied
	Obstacle error    // why the data cannot be copied or restored; nil if it can
}

// Needs determines the space and permissions required to copy the data. It is safe to call while the data is open.
func (s *Set) Needs() Needs {
	l := s.layout()
	needs := Needs{Dir: filepath.Dir(l.home)}
	if !exists(needs.Dir) { // it would be created in its parent
		needs.Dir = filepath.Dir(needs.Dir)
	}

	if s.NoCopy || !exists(l.path) { // there is nothing to copy
		return needs
	}

	needs.Shares = func() bool { return canShareBlocks(needs.Dir, l.path) }
	needs.Obstacle = mayWrite(needs.Dir)
	if needs.Obstacle != nil {
		return needs
	}

	owners := ownersOfNewFiles(needs.Dir)
	needs.Obstacle = l.walk(l.path, func(rest string, info fs.FileInfo) error {
		path := l.path + rest
		needs.Bytes += sysinfo.Allocated(path)
		needs.Files++

		if info.Mode()&fs.ModeSymlink == 0 {
			return checkCopyable(path, info, owners)
		}
		if l.leadsOut(l.path, rest) {
			needs.Links = append(needs.Links, path)
		}
		return nil
	})
	return needs
}

// checkCopyable returns why the file or directory at path could not be copied and restored, or nil. It adds its owner
// to owners.
func checkCopyable(path string, info fs.FileInfo, owners ownerSet) error {
	if err := owners.add(path, info); err != nil {
		return err
	}

	switch {
	case info.IsDir() && durable.InfoOf(info).UID != os.Geteuid(): // our own directories can be made writable
		return mayWrite(path)
	case !info.IsDir() && !info.Mode().IsRegular():
		return &fs.PathError{Op: "copy", Path: path, Err: errNoFile}
	}

	err := mayRead(path)
	if os.IsNotExist(err) { // the running server has just removed it
		return nil
	}
	return err
}

var errNoFile = errors.New("neither a file nor a directory")

// canShareBlocks tests whether files in dir can share disk blocks (reflink) with those at path.
func canShareBlocks(dir, path string) bool {
	dirInfo, dirErr := os.Stat(dir)
	dataInfo, dataErr := os.Stat(path)
	if dirErr != nil || dataErr != nil {
		return false
	}
	if durable.InfoOf(dirInfo).Device != durable.InfoOf(dataInfo).Device {
		return false
	}

	// Both are on one file system, so try it with two temporary files.
	from, err := os.CreateTemp(dir, ".share-*")
	if err != nil {
		return false
	}
	defer os.Remove(from.Name())
	defer from.Close()

	to, err := durable.OS{}.Create(from.Name() + "2")
	if err != nil {
		return false
	}
	defer os.Remove(from.Name() + "2")
	defer to.Close()

	_, err = from.Write(make([]byte, 4096))
	return err == nil && to.Share(from) == nil
}
