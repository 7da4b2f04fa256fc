package datafiles

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// Status returns the outcome of the last rollback to version, and lists the copies and the data set aside. The outcome
// is omitted once the operator has deleted the file that it names.
func (s *Set) Status(version string) api.StatusData {
	l := s.layout()
	status := api.StatusData{Path: l.path, Replicated: l.Replicated, Copies: []api.DataFile{}, Aside: []api.DataFile{}}

	// The note is the data's state file, in which the last rollback has recorded its outcome.
	state, err := l.readNote()
	if err == nil && state.Outcome.appliesTo(version) {
		status.Outcome = state.Outcome.State
		status.Text = state.Outcome.Text
		status.Rest = state.Outcome.Path
	}

	s.mu.Lock()
	cached := s.seen
	s.mu.Unlock()

	// Walking a directory is slow, so a copy is measured again only if it has changed.
	seen := map[string]measure{}
	for _, kept := range slices.Backward(l.keptCopies()) {
		root, err := os.Lstat(kept.path)
		if err != nil {
			continue
		}
		measured := cached[kept.path]
		if !measured.isCurrent(root) {
			measured = l.measure(kept.path)
		}
		seen[kept.path] = measured

		file := api.DataFile{Path: kept.path, Version: kept.version, Written: measured.written, Size: measured.size}
		if kept.infix == asideInfix {
			status.Aside = append(status.Aside, file)
		} else {
			status.Copies = append(status.Copies, file)
		}
	}

	s.mu.Lock()
	s.seen = seen
	s.mu.Unlock()
	return status
}

// appliesTo reports whether o is about a rollback to version, and the file that it names, if any, still exists.
func (o outcome) appliesTo(version string) bool {
	if o.For != version {
		return false
	}
	return o.Path == "" || exists(o.Path)
}

// isCurrent reports whether m was taken of root, which has not been modified since.
func (m measure) isCurrent(root fs.FileInfo) bool {
	return m.root != nil && os.SameFile(m.root, root) && m.root.ModTime().Equal(root.ModTime())
}

// Needs describes the requirements for copying the data, and any obstacles.
type Needs struct {
	Path   string // path of the data
	Dir    string // directory in which the copy is made
	Bytes  int64  // disk usage of the data
	Files  int64
	Shares func() bool // reports whether a copy would share its blocks with the data

	Links    []string // symbolic links whose targets are outside the data, and are not copied
	Obstacle error    // why the data cannot be copied or restored; nil if it can

	// Whether a binary with an older library version could copy and restore the data.
	EarlierCopies, EarlierRestores bool
}

// Needs determines the space and permissions required to copy the data. It is safe to call while the data is open.
func (s *Set) Needs() Needs {
	l := s.layout()
	// "Earlier" and "legacy" refer to a binary with an older library version, which supports fewer data locations.
	needs := Needs{
		Path:            l.path,
		Dir:             filepath.Dir(l.home),
		EarlierCopies:   l.legacyCanCopy(),
		EarlierRestores: l.legacyCanRestore() && l.legacyHome() == l.path,
	}
	if !exists(needs.Dir) { // it would be created in its parent
		needs.Dir = filepath.Dir(needs.Dir)
	}

	if s.NoCopy || !exists(l.path) { // there is nothing to copy, so no version can fail at it
		needs.EarlierCopies = true
		needs.EarlierRestores = true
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
