package datafiles

import (
	"bytes"
	"encoding/binary"
	"io"
	"path/filepath"
)

// sqliteMagic begins every SQLite database that has content.
const sqliteMagic = "SQLite format 3\x00"

// A bbolt file begins with two meta pages, of which the one with the higher transaction ID is current. These are the
// offsets in such a page, whose numbers have the machine's byte order.
const (
	boltMagicAt    = 16
	boltPageSizeAt = 24
	boltRootAt     = 32 // the number of the page that lists the top-level buckets
	boltTxAt       = 64
	boltMetaSize   = 72

	boltMagic       = 0xED0CDAED
	maxBoltPageSize = 1 << 20
)

// A fileKind is the kind of a file's content.
type fileKind int

const (
	noDatabase fileKind = iota
	applicationDatabase
	raftStore
	likeRaftStore // a store of raft if the server is in a raft cluster, and otherwise the application's
)

// identify reads the header of file, and returns whether it is an SQLite or bbolt database, and whose.
func identify(file openFile) fileKind {
	header := make([]byte, len(sqliteMagic))
	if _, err := file.content.ReadAt(header, 0); err != nil {
		return noDatabase
	}
	if string(header) != sqliteMagic {
		return identifyBolt(file.content)
	}

	// Raft stores for SQLite have no common schema, so only the name can identify one.
	if isRaftName(filepath.Base(file.path)) {
		return likeRaftStore
	}
	return applicationDatabase
}

// identifyBolt returns whether file is a bbolt database, and whose. A small bucket lies inside the page that lists it,
// so that page contains the key of raft's term. A store that has only the log lacks that key.
func identifyBolt(file io.ReaderAt) fileKind {
	buckets, isBolt := readBoltBuckets(file)
	has := func(name string) bool { return bytes.Contains(buckets, []byte(name)) }
	switch {
	case !isBolt:
		return noDatabase
	case has("CurrentTerm") && (has("conf") || has("stable")):
		return raftStore
	case has("conf") && has("logs"):
		return likeRaftStore
	}
	return applicationDatabase
}

// readBoltBuckets returns the page with the top-level buckets, or false if file is no bbolt database.
func readBoltBuckets(file io.ReaderAt) (page []byte, ok bool) {
	// The application may be writing. The pages of a transaction stay intact until the next one has been committed.
	const attempts = 1000
	for range attempts {
		meta, ok := currentBoltMeta(file)
		if !ok {
			return nil, false
		}

		page = make([]byte, meta.pageSize)
		if _, err := file.ReadAt(page, meta.root*meta.pageSize); err != nil {
			return nil, false
		}
		if after, _ := currentBoltMeta(file); after == meta {
			return page, true
		}
	}
	return nil, false
}

// A boltMeta is the part of a meta page that locates the buckets.
type boltMeta struct {
	pageSize int64
	root     int64
	tx       uint64
}

// currentBoltMeta returns the meta page of the last transaction, or false if file is no bbolt database.
func currentBoltMeta(file io.ReaderAt) (boltMeta, bool) {
	first, ok := readBoltMeta(file, 0)
	if !ok {
		return boltMeta{}, false
	}
	second, ok := readBoltMeta(file, first.pageSize)
	if ok && second.tx > first.tx {
		return second, true
	}
	return first, true
}

// readBoltMeta returns the meta page at offset, or false if there is none.
func readBoltMeta(file io.ReaderAt, offset int64) (boltMeta, bool) {
	page := make([]byte, boltMetaSize)
	if _, err := file.ReadAt(page, offset); err != nil {
		return boltMeta{}, false
	}

	order := binary.NativeEndian
	meta := boltMeta{
		pageSize: int64(order.Uint32(page[boltPageSizeAt:])),
		root:     int64(order.Uint64(page[boltRootAt:])),
		tx:       order.Uint64(page[boltTxAt:]),
	}
	hasMagic := order.Uint32(page[boltMagicAt:]) == boltMagic
	return meta, hasMagic && meta.pageSize >= boltMetaSize && meta.pageSize <= maxBoltPageSize
}
