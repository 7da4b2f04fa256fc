package archive

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// SumsName and ManifestName are the names of an archive's checksum file and manifest.
const (
	SumsName     = "sha256sums"
	ManifestName = "manifest.json"

	signatureSuffix = ".minisig"

	// These limit the metadata that is read into memory.
	maxSums       = 64 << 10
	maxManifest   = 64 << 10
	maxSignature  = 4 << 10
	maxSignatures = 16
)

// An entry is a regular file in an archive.
type entry struct {
	name string
	size int64
	exec bool // any execute bit is set

	ignored bool // an artifact of a desktop or archiver, which is hidden from callers
}

// A visit function is called once for each file of an archive. Content that it does not read from r is not verified.
type visit func(e entry, r io.Reader) error

// A container is a zip or tar archive whose structure has been validated.
type container interface {
	// files returns the regular files in the order of the archive.
	files() []entry

	// head returns the content of the metadata files, by name: see headLimit.
	head() map[string][]byte

	// walk calls do for every file that want accepts, in archive order. r must hold the bytes that were scanned.
	walk(r io.ReaderAt, want func(entry) bool, do visit) error
}

// scan detects the format of the archive in r, and validates its structure. maxUnpacked limits the total size of its
// files. If all files are in one enclosing folder, their names are returned relative to it.
func scan(r io.ReaderAt, size, maxUnpacked int64) (container, error) {
	if size < 0 {
		return nil, fmt.Errorf("archive: scan: negative size %d", size)
	}
	start := make([]byte, min(size, sniffBytes))
	if err := readFull(r, start, 0); err != nil {
		return nil, err
	}

	var scanFormat func(r io.ReaderAt, size, maxUnpacked int64, in folder) (container, error)
	switch {
	case bytes.HasPrefix(start, []byte("PK\x03\x04")), bytes.HasPrefix(start, []byte("PK\x05\x06")):
		// A zip archive starts with its first entry or, if it is empty, with its end record.
		scanFormat = scanZip
	case bytes.HasPrefix(start, []byte{0x1f, 0x8b}): // gzip
		scanFormat = scanTar
	default:
		return nil, refuse(NotAnArchive, "", "this is "+sniff(start)+", not a zip or gzip-compressed tar archive")
	}

	scanIn := func(in folder) (container, error) { return scanFormat(r, size, maxUnpacked, in) }

	// The first scan takes the names as they are.
	scanned, err := scanIn(folder{})

	// If a folder encloses all files, a second scan takes the names relative to it. This can cure an error of the
	// first scan, which may have refused only the folder's own name.
	if enclosing := findEnclosingFolder(scanned, err, scanIn); enclosing.top != "" {
		return scanIn(enclosing)
	}
	return scanned, err
}

// findEnclosingFolder returns the folder that encloses all files of an archive, or the zero folder. scanned and scanErr
// are the result of a scan with the names as they are. If that scan has refused a name, the fault may be only in the
// enclosing folder's name, so the files are listed again with scanIn, without checking their names.
func findEnclosingFolder(scanned container, scanErr error, scanIn func(folder) (container, error)) folder {
	if refusal, ok := asError(scanErr); ok && refusal.Reason == BadName {
		scanned, _ = scanIn(folder{loose: true})
	}
	if scanned == nil { // the scan has failed
		return folder{}
	}
	return folderOf(scanned.files())
}

// readFull reads exactly len(p) bytes at off. If r ends earlier, the error wraps io.ErrUnexpectedEOF.
func readFull(r io.ReaderAt, p []byte, off int64) error {
	n, err := r.ReadAt(p, off)
	if n == len(p) {
		return nil
	}
	if err == nil || err == io.EOF {
		return fmt.Errorf("archive: read at %d: %w", off, io.ErrUnexpectedEOF)
	}
	return fmt.Errorf("archive: read at %d: %w", off, err)
}

// headLimit reports whether name is a metadata file (checksums, manifest or signature), and returns its maximum size.
// Such files are read into memory.
func headLimit(name string) (limit int64, ok bool) {
	switch {
	case name == SumsName:
		return maxSums, true
	case name == ManifestName:
		return maxManifest, true
	case isSignatureName(name):
		return maxSignature, true
	}
	return 0, false
}

// readHead reads the archive entry e from r into head if it is a metadata file (checksums, manifest or signature). It
// enforces the limits on their size and number.
func readHead(head map[string][]byte, e entry, r io.Reader) error {
	limit, ok := headLimit(e.name)
	if !ok {
		return nil
	}

	if e.size > limit {
		return refuse(TooLarge, e.name, fmt.Sprintf("has %d bytes, more than the %d allowed", e.size, limit))
	}
	if isSignatureName(e.name) {
		signatures := 0
		for name := range head {
			if isSignatureName(name) {
				signatures++
			}
		}
		if signatures == maxSignatures {
			return refuse(TooManyFiles, e.name, fmt.Sprintf("there are more than %d signatures", maxSignatures))
		}
	}

	b, err := io.ReadAll(r) // bounded: r yields e.size bytes or fails
	if err != nil {
		return err
	}
	head[e.name] = b
	return nil
}

// A total counts the entries of an archive and their declared sizes, to enforce limits.
type total struct {
	limit, sum int64
	entries    int
}

// addEntry counts one entry, and refuses the archive if it has more than MaxEntries.
func (t *total) addEntry() *Error {
	t.entries++
	if t.entries > MaxEntries {
		return refuse(TooManyFiles, "", fmt.Sprintf("it has more than %d entries", MaxEntries))
	}
	return nil
}

// addFile adds the size of e, and refuses the archive if that exceeds the limit.
func (t *total) addFile(e entry) *Error {
	if e.size > t.limit-t.sum {
		return tooLarge(LimitUnpacked, e.name, fmt.Sprintf("this file of %d bytes takes the unpacked size over the limit of %d", e.size, t.limit))
	}
	t.sum += e.size
	return nil
}

// Mode bits as zip (in the upper half of its attributes) and tar hold them.
const (
	modeType   = 0o170000
	modeFile   = 0o100000
	modeDir    = 0o040000
	modeSetAny = 0o7000
	modeExec   = 0o111
)

// checkModeBits refuses the entry name if its mode has the setuid, setgid or sticky bit.
func checkModeBits(name string, mode uint32) *Error {
	if mode&modeSetAny != 0 {
		return refuse(SetuidRefused, name, fmt.Sprintf("mode %04o has setuid, setgid or sticky set", mode&0o7777))
	}
	return nil
}

// asError returns err as an Error if it is one.
func asError(err error) (*Error, bool) {
	var e *Error
	ok := errors.As(err, &e)
	return e, ok
}
