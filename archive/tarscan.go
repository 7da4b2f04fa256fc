package archive

import (
	"bufio"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/leaderlast/leaderlast/internal/sched"
)

// The accepted subset of tar is what GNU tar (its own format, ustar, pax), archive/tar and libarchive write for regular
// files and directories, including metadata from macOS and Windows. There must be one gzip member with nothing after
// it, no data in padding, and an end marker followed only by zeros.
const (
	tarBlock      = 512
	tarMaxPadding = 1 << 20 // zeros after the end marker, with which tar fills its last record
	tarMaxLong    = 8 << 10 // bytes of a GNU long name
	tarMaxPax     = 64 << 10
)

// The kinds of tar headers.
const (
	tarKindFile      = '0'
	tarKindOldFile   = 0
	tarKindDir       = '5'
	tarKindPax       = 'x' // pax records for the next entry
	tarKindGlobalPax = 'g' // pax records for the whole archive
	tarKindLongName  = 'L' // GNU tar's name for the next entry
)

// A tarContainer is a scanned tar archive. It has no index, so each walk reads it from the start.
type tarContainer struct {
	in             folder // the enclosing folder
	size, unpacked int64
	entries        []entry
	heads          map[string][]byte
}

func (t *tarContainer) files() []entry          { return t.entries }
func (t *tarContainer) head() map[string][]byte { return t.heads }

// scanTar validates a gzip-compressed tar archive, lists its files, and reads its metadata files into memory.
func scanTar(r io.ReaderAt, size, unpacked int64, in folder) (container, error) {
	t := &tarContainer{in: in, size: size, unpacked: unpacked, heads: make(map[string][]byte)}
	err := t.each(r, func(e entry, r io.Reader) error {
		t.entries = append(t.entries, e)
		return readHead(t.heads, e, r)
	})
	if err != nil {
		return nil, err
	}
	return t, nil
}

func (t *tarContainer) walk(r io.ReaderAt, want func(entry) bool, do visit) error {
	return t.each(r, func(e entry, r io.Reader) error {
		if !want(e) {
			return nil
		}
		return do(e, r)
	})
}

// each reads the whole archive, checking all of it, and visits each file.
func (t *tarContainer) each(r io.ReaderAt, do visit) error {
	compressed := bufio.NewReaderSize(io.NewSectionReader(r, 0, t.size), inflateBuffer)
	unzipped, err := gzip.NewReader(compressed)
	if err != nil {
		return gzipError(err)
	}
	unzipped.Multistream(false) // stop after the first gzip member

	stream := &tarStream{r: sched.Yielding(&gunzip{unzipped}), in: t.in, sum: total{limit: t.unpacked}}
	for {
		e, dir, err := stream.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if dir {
			continue
		}
		if err := stream.readFile(e, do); err != nil {
			return err
		}
	}

	// Nothing may follow the tar archive inside the gzip data.
	if err := stream.readTrailer(); err != nil {
		return err
	}

	// Nor may anything follow the gzip data, such as a second gzip member.
	_, err = compressed.ReadByte()
	if err == nil {
		return refuse(HiddenData, "", "there are bytes after the end of the gzip data")
	}
	if err != io.EOF {
		return fmt.Errorf("archive: read: %w", err)
	}
	return nil
}

// gunzip is a gzip reader that converts its errors with gzipError.
type gunzip struct{ z *gzip.Reader }

func (g *gunzip) Read(p []byte) (int, error) {
	n, err := g.z.Read(p)
	return n, gzipError(err)
}

// gzipError converts a decompression error to an *Error, and returns other errors unchanged.
func gzipError(err error) error {
	var corrupt flate.CorruptInputError
	switch {
	case err == nil || err == io.EOF:
		return err
	case err == io.ErrUnexpectedEOF:
		return refuse(Truncated, "", "the gzip data is cut off")
	case errors.Is(err, gzip.ErrHeader), errors.Is(err, gzip.ErrChecksum), errors.As(err, &corrupt):
		return &Error{Reason: Corrupt, Detail: "does not decompress", Err: err}
	}
	return err
}

// tarContent reads the content of one file, and fails if the archive ends before the file does.
type tarContent struct{ l *io.LimitedReader }

// Read reads one file of a tar archive, and fails if the archive ends before the file's declared size.
func (c *tarContent) Read(p []byte) (int, error) {
	if c.l.N == 0 {
		return 0, io.EOF
	}
	n, err := c.l.Read(p)
	if err != io.EOF {
		return n, err
	}
	if c.l.N > 0 {
		return n, refuse(Truncated, "", "the tar archive ends inside a file")
	}
	return n, nil // the next call returns io.EOF
}

// A tarStream reads headers one after the other.
type tarStream struct {
	r     io.Reader
	in    folder
	names nameSet
	sum   total
}

// next returns the next file or directory, or io.EOF at the end marker.
func (s *tarStream) next() (e entry, dir bool, err error) {
	for {
		header, longName, err := s.entryHeader()
		if err != nil {
			return entry{}, false, err
		}
		if err := header.checkKind(); err != nil {
			return entry{}, false, err
		}

		e, dir = s.entryOf(header, longName)
		isRootDir := dir && (e.name == "" || e.name == ".")
		if !isRootDir {
			return e, dir, s.checkEntry(e, dir, header)
		}

		// The entry of the root directory is skipped, provided that it is empty.
		if header.size != 0 {
			return entry{}, false, refuse(SpecialFile, ".", "is a directory with content")
		}
	}
}

// entryHeader reads past any extension headers, and returns the header of the next entry, or io.EOF at the end marker.
// longName is the name that an extension header has given to the entry, or "".
func (s *tarStream) entryHeader() (h *tarHeader, longName string, err error) {
	extended := false // whether an extension header precedes h
	for {
		h, err = s.header()
		if err != nil {
			return nil, "", err
		}
		if h == nil { // the end marker
			if extended {
				return nil, "", refuse(Malformed, "", "the tar archive ends after an extension header")
			}
			return nil, "", io.EOF
		}

		// Every header is checked against the limit on entries, but only that of a real entry stays counted.
		if err := s.sum.addEntry(); err != nil {
			return nil, "", err
		}

		switch h.kind {
		case tarKindPax, tarKindLongName:
			if extended {
				// An entry may have only one extension header, so that its name is unambiguous.
				return nil, "", refuse(Malformed, "", "two extension headers follow each other")
			}
			longName, err = s.extension(h)
			if err != nil {
				return nil, "", err
			}
			s.sum.entries-- // undo the count: an extension header is part of the next entry
			extended = true

		case tarKindGlobalPax:
			// A global header describes the whole archive. `git archive` stores the commit in one.
			globalPath, err := s.extension(h)
			if err != nil {
				return nil, "", err
			}
			if extended || globalPath != "" {
				// In both cases it would be unclear which entry a name applies to.
				return nil, "", refuse(Malformed, "", "a global pax header names a file, or precedes a name")
			}
			s.sum.entries-- // undo the count: a global header is not an entry

		default: // h is the header of a real entry
			return h, longName, nil
		}
	}
}

// checkKind refuses the entry that h describes unless it is a regular file or a directory.
func (h *tarHeader) checkKind() error {
	switch h.kind {
	case tarKindFile, tarKindOldFile, tarKindDir:
		return nil
	case '1', '2', '3', '4', '6', '7', 'K':
		return refuse(SpecialFile, h.name, "is a link, device or pipe")
	default:
		return refuse(Unsupported, h.name, fmt.Sprintf("has the tar type %q", rune(h.kind)))
	}
}

// entryOf returns the file or directory that h describes, named relative to the enclosing folder. longName, if not
// empty, replaces the name in h.
func (s *tarStream) entryOf(h *tarHeader, longName string) (e entry, dir bool) {
	fullName := h.name
	if longName != "" {
		fullName = longName
	}

	dir = h.kind == tarKindDir
	name, outsideFolder := s.nameInFolder(fullName, dir)

	return entry{
		name:    name,
		size:    h.size,
		exec:    h.mode&modeExec != 0,
		ignored: outsideFolder || isDesktopArtifact(name),
	}, dir
}

// nameInFolder strips the enclosing folder from the name of an entry, and any trailing slash from that of a directory.
// outside reports that the entry is not in that folder.
func (s *tarStream) nameInFolder(fullName string, dir bool) (name string, outside bool) {
	if !dir {
		return s.in.relativeName(fullName)
	}

	// With a trailing slash, the folder's own entry matches too.
	name, outside = s.in.relativeName(strings.TrimSuffix(fullName, "/") + "/")
	return strings.TrimSuffix(name, "/"), outside
}

// readFile passes the content of the file e to do, unless e is ignored, and advances to the next header.
func (s *tarStream) readFile(e entry, do visit) error {
	content := &tarContent{&io.LimitedReader{R: s.r, N: e.size}}
	if !e.ignored {
		if err := do(e, content); err != nil {
			return err
		}
	}

	// Skip whatever do has not read.
	if _, err := io.Copy(io.Discard, content); err != nil {
		return err
	}
	return s.readPadding(e.name, tarPadding(e.size))
}

// tarPadding returns the number of bytes that fill the last block of content with the given size.
func tarPadding(size int64) int64 { return -size & (tarBlock - 1) }

// checkEntry validates the name, mode and type of an entry, and adds its size to the total. The name of an ignored
// entry, such as .DS_Store, may be unsafe or a duplicate.
func (s *tarStream) checkEntry(e entry, dir bool, h *tarHeader) error {
	if err := s.in.check(e.name); err != nil && !e.ignored {
		return err
	}
	if err := checkModeBits(e.name, h.mode); err != nil {
		return err
	}
	switch {
	case dir && h.size != 0:
		return refuse(SpecialFile, e.name, "is a directory with content")
	case h.link:
		return refuse(Malformed, e.name, "is a file with a link target")
	}

	if !e.ignored {
		if err := s.in.add(&s.names, e.name, dir); err != nil { // refuses a duplicate name
			return err
		}
	}
	if err := s.sum.addFile(e); err != nil {
		return err
	}
	return nil
}

// extension reads the content of a pax or GNU long name header. It returns the name for the next entry, or "" if the
// header sets none.
func (s *tarStream) extension(h *tarHeader) (string, error) {
	maxSize := int64(tarMaxPax)
	if h.kind == tarKindLongName {
		maxSize = tarMaxLong
	}
	if h.size == 0 || h.size > maxSize {
		return "", refuse(Malformed, "", fmt.Sprintf("an extension header has %d bytes", h.size))
	}

	content := make([]byte, h.size)
	if err := s.readFull(content); err != nil {
		return "", err
	}
	if err := s.readPadding("", tarPadding(h.size)); err != nil {
		return "", err
	}
	if h.kind != tarKindLongName {
		return paxPath(content)
	}

	// A long name has exactly one zero byte, at its end.
	name, terminated := bytes.CutSuffix(content, []byte{0})
	if !terminated || len(name) == 0 || bytes.IndexByte(name, 0) >= 0 {
		return "", refuse(Malformed, "", "a long name is not terminated")
	}
	return string(name), nil
}

// readFull fills b, or returns a Truncated error if the archive ends first.
func (s *tarStream) readFull(b []byte) error {
	_, err := io.ReadFull(s.r, b)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return refuse(Truncated, "", "the tar archive has no end: it was cut off")
	}
	return err
}

// readPadding reads n bytes of padding, less than a block, and requires them to be zero.
func (s *tarStream) readPadding(name string, n int64) error {
	b := make([]byte, n)
	if err := s.readFull(b); err != nil {
		return err
	}
	if !allZero(b) {
		return refuse(HiddenData, name, "has data in its padding")
	}
	return nil
}

// readTrailer requires that only zeros follow the end marker. Reading to the end also verifies the gzip checksum.
func (s *tarStream) readTrailer() error {
	b := make([]byte, 32<<10)
	padding := 0
	for {
		n, err := s.r.Read(b)
		padding += n
		switch {
		case !allZero(b[:n]) || padding > tarMaxPadding:
			return refuse(HiddenData, "", "there is data after the end of the tar archive")
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		}
	}
}

func allZero(b []byte) bool {
	return len(bytes.TrimLeft(b, "\x00")) == 0
}
