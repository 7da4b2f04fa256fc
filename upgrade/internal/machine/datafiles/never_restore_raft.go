package datafiles

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// looksLikeRaft reports whether any file of the data is named like a raft store. Restoring such data would lose
// acknowledged raft state. A cluster member may also have purely local data, which is restored after a trial as usual.
func (l layout) looksLikeRaft() bool {
	found := false
	_ = l.walk(l.path, func(rest string, _ fs.FileInfo) error {
		if isRaftName(filepath.Base(l.path + rest)) {
			found = true
		}
		return nil
	})
	return found
}

// isRaftName reports whether a file name is typical of a raft store.
func isRaftName(name string) bool {
	if isEtcdLog, _ := filepath.Match("????????????????-????????????????.wal", name); isEtcdLog {
		return true
	}

	notLetter := func(r rune) bool { return r < 'a' || r > 'z' }
	words := strings.FieldsFunc(strings.ToLower(name), notLetter)
	return slices.ContainsFunc(words, func(word string) bool {
		return strings.HasPrefix(word, "raft") || word == "snapshots"
	})
}

// ErrReplicated is returned for an attempt to restore the data of a raft member.
var ErrReplicated = errors.New("its data are replicated, and this member would lose acknowledged raft state")
