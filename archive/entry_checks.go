package archive

import (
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
