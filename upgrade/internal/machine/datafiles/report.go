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
	d := api.StatusData{Path: l.path, Replicated: l.Replicated, Copies: []api.DataFile{}, Aside: []api.DataFile{}}
	// The note is the data's state file, in which the last rollback has recorded its outcome.
	if n, err := l.readNote(); err == nil && n.Outcome.For == version && (n.Outcome.Path == "" || exists(n.Outcome.Path)) {
		d.Outcome, d.Text, d.Rest = n.Outcome.State, n.Outcome.Text, n.Outcome.Path
	}
	s.mu.Lock()
	before := s.seen
	seen := map[string]measure{}
	s.mu.Unlock()
	for _, k := range slices.Backward(l.keptCopies()) {
		m := before[k.path]
		if now, err := os.Lstat(k.path); err != nil {
			continue
		} else if m.root == nil || !os.SameFile(m.root, now) || !m.root.ModTime().Equal(now.ModTime()) {
			m = l.measure(k.path)
		}
		seen[k.path] = m
		f := api.DataFile{Path: k.path, Version: k.version, Written: m.written, Size: m.size}
		if k.infix == asideInfix {
			d.Aside = append(d.Aside, f)
		} else {
			d.Copies = append(d.Copies, f)
		}
	}
	s.mu.Lock()
	s.seen = seen
	s.mu.Unlock()
	return d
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
	n := Needs{Path: l.path, Dir: filepath.Dir(l.home), EarlierCopies: l.legacyCanCopy(),
		EarlierRestores: l.legacyCanRestore() && l.legacyHome() == l.path}
	if !exists(n.Dir) {
		n.Dir = filepath.Dir(n.Dir)
	}
	if s.NoCopy || !exists(l.path) {
		n.EarlierCopies = true
		n.EarlierRestores = true
		return n
	}
	n.Shares = func() bool { return canShareBlocks(n.Dir, l.path) }
	n.Obstacle = mayWrite(n.Dir)
	if n.Obstacle != nil {
		return n
	}

	owners := ownersOfNewFiles(n.Dir)
	n.Obstacle = l.walk(l.path, func(rest string, info fs.FileInfo) error {
		n.Bytes = n.Bytes + sysinfo.Allocated(l.path+rest)
		n.Files = n.Files + 1
		if info.Mode()&fs.ModeSymlink != 0 {
			if l.leadsOut(l.path, rest) {
				n.Links = append(n.Links, l.path+rest)
			}
			return nil
		}

		if err := owners.add(l.path+rest, info); err != nil {
			return err
		}
		switch {
		case info.IsDir() && durable.InfoOf(info).UID != os.Geteuid(): // our own directories can be made writable
			return mayWrite(l.path + rest)
		case !info.IsDir() && !info.Mode().IsRegular():
			return &fs.PathError{Op: "copy", Path: l.path + rest, Err: errNoFile}
		}
		if err := mayRead(l.path + rest); !os.IsNotExist(err) {
			return err
		}
		return nil
	})
	return n
}

var errNoFile = errors.New("neither a file nor a directory")

// canShareBlocks tests whether files in dir can share disk blocks (reflink) with those at path.
func canShareBlocks(dir, path string) bool {
	here, err := os.Stat(dir)
	there, e := os.Stat(path)
	if err != nil || e != nil || durable.InfoOf(here).Device != durable.InfoOf(there).Device {
		return false
	}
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
