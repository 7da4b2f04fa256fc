package archive

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
)

// The accepted subset of zip is what archive/zip, Info-ZIP and Python all read identically: one disk, no zip64, and no
// comment except a Git commit. The local entries, the central directory and the end record must fill the file without
// gaps, so that no reader sees data that another misses. Local and central headers must agree. The layouts are those of
// PKWARE's APPNOTE.TXT 6.3, sections 4.3.7 to 4.3.16.
const (
	zipLocalSig   = 0x04034b50
	zipCentralSig = 0x02014b50
	zipEndSig     = 0x06054b50
	zipDescSig    = 0x08074b50

	zipLocalLen   = 30
	zipCentralLen = 46
	zipEndLen     = 22
	zipDescLen    = 16

	zipStored          = 0
	zipDeflated        = 8
	zipEmptyDeflateLen = 2 // the size of an empty deflate stream, which jar writes for directories

	zipFlagEncrypted  = 0x1
	zipFlagDescriptor = 0x8
	zipFlagsAllowed   = 0x2 | 0x4 | zipFlagDescriptor | 0x800 // compression hints, UTF-8 names

	zipMaxVersion = 20         // 2.0; an entry that needs a later version uses zip64 or another unsupported feature
	zip64Marker   = 0xffffffff // a size or offset whose real value is in a zip64 record

	// zipMaxDirectory fits the maximum number of entries with the longest names, plus their extra fields.
	zipMaxDirectory = MaxEntries * (zipCentralLen + MaxNameBytes + 256)
	// Deflate cannot expand further than this.
	zipMaxRatio = 1032
)

// A zipEntry is a record of the central directory that agrees with its local
// header.
type zipEntry struct {
	entry
	raw     string // the name, as both headers have it
	dir     bool
	central []byte // the raw central directory record
	flags   uint16
	method  uint16
	crc     uint32
	packed  int64 // bytes of the data as stored
	local   int64 // offset of the local header
	data    int64 // offset of the data
	end     int64 // offset after the data and its descriptor
}

type zipContainer struct {
	in      folder     // the enclosing folder
	entries []zipEntry // in the order of the local entries
	heads   map[string][]byte
}

func (z *zipContainer) head() map[string][]byte { return z.heads }

func (z *zipContainer) files() []entry {
	var files []entry
	for _, e := range z.entries {
		if !e.dir && !e.ignored {
			files = append(files, e.entry)
		}
	}
	return files
}

// scanZip validates a zip archive, lists its entries, and reads its metadata files into memory. maxUnpacked limits the
// total size of its files. The enclosing folder is stripped from their names.
func scanZip(r io.ReaderAt, size, maxUnpacked int64, enclosing folder) (container, error) {
	dirAt, directory, count, err := zipDirectory(r, size)
	if err != nil {
		return nil, err
	}

	z := &zipContainer{in: enclosing, heads: make(map[string][]byte)}
	names := nameSet{}
	totalSize := total{limit: maxUnpacked}
	for range count {
		e, rest, err := parseZipCentral(directory, enclosing)
		if err != nil {
			return nil, err
		}
		directory = rest
		if !e.ignored { // refuse a duplicate name, except among artifacts such as .DS_Store
			if err := enclosing.add(&names, e.name, e.dir); err != nil {
				return nil, err
			}
		}
		if err := totalSize.addFile(e.entry); err != nil {
			return nil, err
		}
		z.entries = append(z.entries, e)
	}
	if len(directory) != 0 {
		return nil, refuse(Malformed, "", "its directory has more entries than it declares")
	}

	// The directory may list the entries in any order, so sort them by their offsets.
	slices.SortStableFunc(z.entries, func(a, b zipEntry) int { return cmp.Compare(a.local, b.local) })
	if err := z.checkContiguous(r, dirAt); err != nil {
		return nil, err
	}

	isMetadata := func(e entry) bool {
		_, ok := headLimit(e.name)
		return ok
	}
	err = z.walk(r, isMetadata, func(e entry, r io.Reader) error { return readHead(z.heads, e, r) })
	if err != nil {
		return nil, err
	}
	return z, nil
}

// zipDirectory reads the central directory, and returns its offset, its content and the number of entries.
func zipDirectory(r io.ReaderAt, size int64) (at int64, directory []byte, count int, err error) {
	if size < zipEndLen {
		return 0, nil, 0, refuse(Truncated, "", fmt.Sprintf("the zip archive ends after %d bytes", size))
	}
	end, err := zipEndRecord(r, size)
	if err != nil {
		return 0, nil, 0, err
	}
	var (
		le            = binary.LittleEndian
		thisDisk      = le.Uint16(end[4:])
		directoryDisk = le.Uint16(end[6:])
		entriesOnDisk = int(le.Uint16(end[8:]))
		entries       = int(le.Uint16(end[10:]))
		length        = int64(le.Uint32(end[12:]))
		offset        = int64(le.Uint32(end[16:]))
		commentLen    = int64(le.Uint16(end[20:]))
	)

	// The directory must end exactly where the end record begins.
	endRecordAt := size - commentLen - zipEndLen
	switch {
	case thisDisk != 0 || directoryDisk != 0:
		return 0, nil, 0, refuse(Unsupported, "", "the zip archive is split over several files")
	case entries == 0xffff || length == zip64Marker || offset == zip64Marker:
		return 0, nil, 0, refuse(Unsupported, "", "the zip archive uses zip64")
	case entriesOnDisk != entries:
		return 0, nil, 0, refuse(Malformed, "", "the end record gives two numbers of entries")
	case entries > MaxEntries:
		return 0, nil, 0, refuse(TooManyFiles, "", fmt.Sprintf("it has %d entries, more than %d", entries, MaxEntries))
	case offset+length > endRecordAt:
		return 0, nil, 0, refuse(Truncated, "", "the directory or the start of the zip archive is cut off")
	case offset+length < endRecordAt:
		return 0, nil, 0, refuse(HiddenData, "",
			"there are bytes that belong to no entry before the zip archive or its end record")
	case entries == 0:
		return 0, nil, 0, refuse(NoSums, "", "the zip archive is empty")
	case length > zipMaxDirectory:
		return 0, nil, 0, refuse(TooLarge, "",
			fmt.Sprintf("its directory has %d bytes, more than %d", length, zipMaxDirectory))
	}

	directory = make([]byte, length)
	if err := readFull(r, directory, offset); err != nil {
		return 0, nil, 0, err
	}
	return offset, directory, entries, nil
}

// zipEndRecord returns the end of central directory record. Only the commit ID that `git archive` writes may follow it.
// Any other comment could hide a second end record, which would lead some readers to another directory.
func zipEndRecord(r io.ReaderAt, size int64) ([]byte, error) {
	// A commit ID has 40 digits with SHA-1, and 64 with SHA-256.
	for _, commentLen := range []int{0, 40, 64} {
		end := make([]byte, zipEndLen+commentLen)
		if size < int64(len(end)) {
			break
		}
		if err := readFull(r, end, size-int64(len(end))); err != nil {
			return nil, err
		}

		signature := binary.LittleEndian.Uint32(end)
		declaredCommentLen := int(binary.LittleEndian.Uint16(end[20:]))
		commentIsHex := strings.Trim(string(end[zipEndLen:]), "0123456789abcdef") == ""
		if signature == zipEndSig && declaredCommentLen == commentLen && commentIsHex {
			return end[:zipEndLen], nil
		}
	}
	return nil, missingZipEndError(r, size)
}

// missingZipEndError diagnoses why an archive does not finish with an end record.
func missingZipEndError(r io.ReaderAt, size int64) error {
	tail := make([]byte, min(size, zipEndLen+0xffff))
	if err := readFull(r, tail, size-int64(len(tail))); err != nil {
		return err
	}
	i := bytes.LastIndex(tail, []byte("PK\x05\x06"))
	switch {
	case i < 0 || i+zipEndLen > len(tail):
		return refuse(Truncated, "", "the zip archive has no end: it was cut off")
	case int(binary.LittleEndian.Uint16(tail[i+20:])) == len(tail)-i-zipEndLen:
		return refuse(Unsupported, "", "the zip archive has a comment")
	}
	return refuse(HiddenData, "", "there are bytes after the end of the zip archive")
}

// parseZipCentral parses and validates the first central directory record in b, and returns the remaining bytes. The
// folder that encloses all files is stripped from the entry's name.
func parseZipCentral(b []byte, enclosing folder) (e zipEntry, rest []byte, err error) {
	le := binary.LittleEndian
	if len(b) < zipCentralLen || le.Uint32(b) != zipCentralSig {
		return e, nil, refuse(Malformed, "", "its directory has fewer entries than it declares, or is damaged")
	}
	var (
		madeOnWindows = le.Uint16(b[4:])>>8 == 0
		version       = le.Uint16(b[6:]) & 0xff
		nameLen       = int(le.Uint16(b[28:]))
		extraLen      = int(le.Uint16(b[30:]))
		commentLen    = int(le.Uint16(b[32:]))
		disk          = le.Uint16(b[34:])
		attributes    = le.Uint32(b[38:])
	)
	nameEnd := zipCentralLen + nameLen
	length := nameEnd + extraLen + commentLen
	if len(b) < length {
		return e, nil, refuse(Malformed, "", "an entry of its directory is cut off")
	}

	mode := attributes >> 16 // checked even if the creator is not Unix, since some readers apply it
	e = zipEntry{
		entry:   entry{size: int64(le.Uint32(b[24:])), exec: mode&modeExec != 0},
		raw:     string(b[zipCentralLen:nameEnd]),
		central: b[:length:length],
		flags:   le.Uint16(b[8:]),
		method:  le.Uint16(b[10:]),
		crc:     le.Uint32(b[16:]),
		packed:  int64(le.Uint32(b[20:])),
		local:   int64(le.Uint32(b[42:])),
	}
	e.setName(enclosing, madeOnWindows)

	// The name must be safe, unless the entry is an ignored artifact such as .DS_Store.
	if err := enclosing.check(e.name); err != nil && !e.ignored {
		return e, nil, err
	}
	if err := e.checkFeatures(version, disk, commentLen); err != nil {
		return e, nil, err
	}
	const dosDirectory = 0x10
	if err := e.checkTypeAndSize(mode, attributes&dosDirectory != 0); err != nil {
		return e, nil, err
	}
	if err := checkModeBits(e.name, mode); err != nil {
		return e, nil, err
	}
	if err := checkZipExtra(e.name, b[nameEnd:nameEnd+extraLen]); err != nil {
		return e, nil, err
	}
	return e, b[length:], nil
}

// setName derives e.name, e.dir and e.ignored from the raw name. in is the folder that encloses the archive's files.
func (e *zipEntry) setName(in folder, madeOnWindows bool) {
	fullName := e.raw
	if madeOnWindows && !strings.Contains(fullName, "/") {
		// Windows PowerShell 5 separates names with backslashes. Like Info-ZIP, convert them only if the entry was
		// created on Windows and its name has no slash.
		fullName = strings.ReplaceAll(fullName, `\`, "/")
	}

	relative, elsewhere := in.relativeName(fullName)
	isEnclosingFolder := relative == "" && fullName != ""
	e.ignored = elsewhere || isEnclosingFolder || isDesktopArtifact(relative)

	e.name, e.dir = strings.CutSuffix(relative, "/")
	if e.name == "" && e.ignored {
		e.dir = true // its trailing slash was stripped with the folder's name
	}
}

// checkFeatures refuses an entry that uses unsupported zip features. version is the zip version needed to extract it.
func (e *zipEntry) checkFeatures(version, disk uint16, commentLen int) error {
	usesZip64 := e.packed == zip64Marker || e.size == zip64Marker || e.local == zip64Marker
	switch {
	case e.flags&zipFlagEncrypted != 0:
		return refuse(Encrypted, e.name, "is encrypted")
	case e.flags&^zipFlagsAllowed != 0:
		return refuse(Unsupported, e.name, fmt.Sprintf("has the flags %#x", e.flags))
	case e.method != zipStored && e.method != zipDeflated:
		return refuse(Unsupported, e.name,
			fmt.Sprintf("is compressed by method %d; stored and deflated are accepted", e.method))
	case usesZip64 || version > zipMaxVersion:
		return refuse(Unsupported, e.name, "uses zip64 or another unsupported feature")
	case disk != 0:
		return refuse(Unsupported, e.name, "is stored in another part of a split archive")
	case commentLen != 0:
		return refuse(Unsupported, e.name, "has a comment")
	}
	return nil
}

// checkTypeAndSize refuses an entry that is a special file, or whose type or sizes are inconsistent. dosDir is the
// entry's DOS directory attribute.
func (e *zipEntry) checkTypeAndSize(mode uint32, dosDir bool) error {
	if e.contradictsName(mode, dosDir) {
		return refuse(SpecialFile, e.name, "is not a regular file or directory, or is both by its name and its mode")
	}

	switch {
	case e.dir && e.declaresContent():
		return refuse(SpecialFile, e.name, "is a directory with content")
	case e.method == zipStored && e.packed != e.size:
		return refuse(Malformed, e.name, "is stored, but has two sizes")
	case e.size > zipMaxRatio*e.packed+64:
		return refuse(Malformed, e.name,
			fmt.Sprintf("declares %d bytes out of %d, more than deflate can hold", e.size, e.packed))
	}
	return nil
}

// contradictsName reports whether mode or the DOS directory attribute gives e another type than its name does. The name
// decides between file and directory, and the other two need not be set.
func (e *zipEntry) contradictsName(mode uint32, dosDir bool) bool {
	wantType := uint32(modeFile)
	if e.dir {
		wantType = modeDir
	}
	fileType := mode & modeType
	modeDisagrees := fileType != 0 && fileType != wantType
	attributeDisagrees := dosDir && !e.dir
	return modeDisagrees || attributeDisagrees
}

// declaresContent reports whether e has a size, a checksum, or any data other than an empty deflate stream.
func (e *zipEntry) declaresContent() bool {
	emptyDeflate := e.method == zipDeflated && e.packed <= zipEmptyDeflateLen
	hasData := e.packed != 0 && !emptyDeflate
	return e.size != 0 || e.crc != 0 || hasData
}

// checkZipExtra validates an entry's extra fields. It accepts those with times, owners and permissions, and the empty
// marker of jar. Any other could give the entry another name, size or key.
func checkZipExtra(name string, extra []byte) error {
	for len(extra) > 0 {
		// Each field starts with its ID and the length of its data.
		const headerLen = 4
		if len(extra) < headerLen {
			return refuse(Malformed, name, "has an extra field that is cut off")
		}
		id := binary.LittleEndian.Uint16(extra)
		dataLen := int(binary.LittleEndian.Uint16(extra[2:]))
		if len(extra)-headerLen < dataLen {
			return refuse(Malformed, name, "has an extra field that is cut off")
		}

		switch id {
		case 0x5455, 0x7875, 0x000a: // Unix times, Unix owner, NTFS times
		case 0x5855, 0x7855: // older forms of the same; the Finder writes the first
		case 0x4453: // Windows security descriptor
		case 0xcafe: // the marker of jar
			if dataLen != 0 {
				return refuse(Malformed, name, "has data in the extra field of jar")
			}
		default:
			return refuse(Unsupported, name, fmt.Sprintf("has the extra field %#04x", id))
		}
		extra = extra[headerLen+dataLen:]
	}
	return nil
}
