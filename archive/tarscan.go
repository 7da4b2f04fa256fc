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
	buf := bufio.NewReaderSize(io.NewSectionReader(r, 0, t.size), inflateBuffer)
	z, err := gzip.NewReader(buf)
	if err != nil {
		return gzipError(err)
	}
	z.Multistream(false)
	s := &tarStream{r: sched.Yielding(&gunzip{z}), in: t.in, sum: total{limit: t.unpacked}}
	for {
		e, dir, err := s.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if dir {
			continue
		}
		content := &io.LimitedReader{R: s.r, N: e.size}
		if !e.ignored {
			if err := do(e, &tarContent{content}); err != nil {
				return err
			}
		}
		if _, err := io.Copy(io.Discard, &tarContent{content}); err != nil {
			return err
		}
		if err := s.readPadding(e.name, -e.size&(tarBlock-1)); err != nil {
			return err
		}
	}
	if err := s.readTrailer(); err != nil {
		return err
	}
	if _, err := buf.ReadByte(); err == nil {
		return refuse(HiddenData, "", "there are bytes after the end of the gzip data")
	} else if err != io.EOF {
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
	if err == io.EOF && c.l.N > 0 {
		err = refuse(Truncated, "", "the tar archive ends inside a file")
	} else if err == io.EOF {
		err = nil // the next call returns io.EOF
	}
	return n, err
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
	extended, long := false, "" // whether an extension header preceded this one, and the name that it gave
	for {
		h, err := s.header()
		if err != nil {
			return e, false, err
		}
		if h == nil && extended {
			return e, false, refuse(Malformed, "", "the tar archive ends after an extension header")
		}
		if h == nil {
			return e, false, io.EOF
		}
		if err := s.sum.addEntry(); err != nil {
			return e, false, err
		}
		switch h.kind {
		case 'x', 'L':
			if extended {
				return e, false, refuse(Malformed, "", "two extension headers follow each other")
			}
			if long, err = s.extension(h); err != nil {
				return e, false, err
			}
			s.sum.entries-- // an extension header is part of the next entry
			extended = true
		case 'g':
			// `git archive` stores the commit in a global header. Such a header must not set a name.
			name, err := s.extension(h)
			if err != nil {
				return e, false, err
			}
			if extended || name != "" {
				return e, false, refuse(Malformed, "", "a global pax header names a file, or precedes a name")
			}
			s.sum.entries--
		case '0', 0, '5':
			name := h.name
			if long != "" {
				name = long
			}
			dir := h.kind == '5'
			if dir {
				name = strings.TrimSuffix(name, "/") + "/"
			}
			name, elsewhere := s.in.relativeName(name)
			if dir {
				name = strings.TrimSuffix(name, "/")
			}
			if dir && (name == "" || name == ".") { // the directory that was packed
				if h.size != 0 {
					return e, false, refuse(SpecialFile, ".", "is a directory with content")
				}
				extended = false
				long = ""
				continue
			}
			e = entry{name: name, size: h.size, exec: h.mode&modeExec != 0, ignored: elsewhere || isDesktopArtifact(name)}
			return e, dir, s.checkEntry(e, dir, h)
		case '1', '2', '3', '4', '6', '7', 'K':
			return e, false, refuse(SpecialFile, h.name, "is a link, device or pipe")
		default:
			return e, false, refuse(Unsupported, h.name, fmt.Sprintf("has the tar type %q", rune(h.kind)))
		}
	}
}

// checkEntry validates the name, mode and type of an entry, and adds its size to the total.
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
		if err := s.in.add(&s.names, e.name, dir); err != nil {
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
	if h.size == 0 || h.size > tarMaxPax || h.kind == 'L' && h.size > tarMaxLong {
		return "", refuse(Malformed, "", fmt.Sprintf("an extension header has %d bytes", h.size))
	}
	b := make([]byte, h.size)
	if err := s.readFull(b); err != nil {
		return "", err
	}
	if err := s.readPadding("", -h.size&(tarBlock-1)); err != nil {
		return "", err
	}
	if h.kind == 'L' {
		name, ok := bytes.CutSuffix(b, []byte{0})
		if !ok || len(name) == 0 || bytes.IndexByte(name, 0) >= 0 {
			return "", refuse(Malformed, "", "a long name is not terminated")
		}
		return string(name), nil
	}
	return paxPath(b)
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
	for n := 0; ; {
		m, err := s.r.Read(b)
		n += m
		switch {
		case !allZero(b[:m]) || n > tarMaxPadding:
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
