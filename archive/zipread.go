package archive

import (
	"bufio"
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// checkContiguous checks that the zip entries fill the archive up to the central directory, which begins at the offset
// dirAt. Gaps could hide data, and overlapping entries could make a zip bomb.
func (z *zipContainer) checkContiguous(r io.ReaderAt, dirAt int64) error {
	var nextAt int64 // the offset at which the next entry must begin
	for i := range z.entries {
		e := &z.entries[i]

		// An entry begins with its local header, at the offset e.local.
		switch {
		case e.local < nextAt:
			return refuse(Overlap, e.name, fmt.Sprintf("begins at byte %d, inside the entry before it", e.local))
		case e.local > nextAt:
			return refuse(HiddenData, e.name,
				fmt.Sprintf("has %d bytes before it that belong to no entry", e.local-nextAt))
		}

		if err := e.readLocal(r, dirAt); err != nil {
			return err
		}
		if err := e.checkDirectoryData(r); err != nil {
			return err
		}
		nextAt = e.end
	}

	if nextAt != dirAt {
		return refuse(HiddenData, "", fmt.Sprintf("%d bytes before the directory belong to no entry", dirAt-nextAt))
	}
	return nil
}

// checkDirectoryData verifies that the compressed data of e decompresses to nothing, if e is a directory that has any.
// No later step reads the data of a directory.
func (e *zipEntry) checkDirectoryData(r io.ReaderAt) error {
	if e.dir && e.packed > 0 {
		_, err := io.Copy(io.Discard, e.open(r))
		return err
	}
	return nil
}

// readLocal checks that the local header of e, at the offset e.local, and its data descriptor agree with the central
// directory's record. It also sets the offsets e.data and e.end. The entry must end by the offset limit.
func (e *zipEntry) readLocal(r io.ReaderAt, limit int64) error {
	if e.local+zipLocalLen > limit {
		return refuse(Truncated, e.name, "its header lies outside the archive")
	}
	header, err := readZipLocalHeader(r, e.local)
	if err != nil {
		return err
	}

	// The header is followed by the name, the extra fields, e.packed bytes of data, and perhaps a descriptor.
	e.data = e.local + zipLocalLen + header.nameLen + header.extraLen
	e.end = e.data + e.packed
	if e.hasDescriptor() {
		e.end += zipDescLen
	}

	switch {
	case header.signature != zipLocalSig:
		return refuse(Malformed, e.name, "its header is not where the directory says")
	case e.end > limit:
		return refuse(Overlap, e.name, "reaches into the directory of the archive")
	case header.version > zipMaxVersion:
		return refuse(Unsupported, e.name, "uses zip64 or another unsupported feature")
	case header.flags != e.flags || header.method != e.method:
		return refuse(Malformed, e.name, "its header and the directory give different flags or methods")
	}

	if err := e.checkLocalNameAndExtra(r, header); err != nil {
		return err
	}
	if !e.hasSizesAndChecksumOf(header) {
		return refuse(Malformed, e.name, "its header and the directory give different sizes or checksums")
	}
	if e.hasDescriptor() {
		return e.checkDescriptor(r)
	}
	return nil
}

// A zipLocalHeader is the fixed-size part of the header that precedes the data of a zip entry.
type zipLocalHeader struct {
	signature, crc         uint32
	version, flags, method uint16
	packed, size           int64
	nameLen, extraLen      int64
}

// readZipLocalHeader reads the local header at offset, without validating it.
func readZipLocalHeader(r io.ReaderAt, offset int64) (zipLocalHeader, error) {
	var b [zipLocalLen]byte
	if err := readFull(r, b[:], offset); err != nil {
		return zipLocalHeader{}, err
	}

	le := binary.LittleEndian
	return zipLocalHeader{
		signature: le.Uint32(b[:]),
		version:   le.Uint16(b[4:]) & 0xff,
		flags:     le.Uint16(b[6:]),
		method:    le.Uint16(b[8:]),
		crc:       le.Uint32(b[14:]),
		packed:    int64(le.Uint32(b[18:])),
		size:      int64(le.Uint32(b[22:])),
		nameLen:   int64(le.Uint16(b[26:])),
		extraLen:  int64(le.Uint16(b[28:])),
	}, nil
}

// hasDescriptor reports whether a data descriptor, with the sizes and the checksum, follows the data of e.
func (e *zipEntry) hasDescriptor() bool { return e.flags&zipFlagDescriptor != 0 }

// checkLocalNameAndExtra validates the name and the extra fields that follow the local header of e. The name must be
// the one in the central directory.
func (e *zipEntry) checkLocalNameAndExtra(r io.ReaderAt, header zipLocalHeader) error {
	b := make([]byte, header.nameLen+header.extraLen)
	if err := readFull(r, b, e.local+zipLocalLen); err != nil {
		return err
	}
	if name := string(b[:header.nameLen]); name != e.raw {
		return refuse(Malformed, e.name, "its header gives it the name "+quoteName(name))
	}
	return checkZipExtra(e.name, b[header.nameLen:])
}

// hasSizesAndChecksumOf reports whether the central directory's record e agrees with the sizes and the checksum in its
// local header.
func (e *zipEntry) hasSizesAndChecksumOf(header zipLocalHeader) bool {
	// If a descriptor follows, 0 means unknown. Info-ZIP and libarchive still write the size, even to a pipe.
	agrees := func(local, central int64) bool {
		unknown := e.hasDescriptor() && local == 0
		return unknown || local == central
	}
	return agrees(int64(header.crc), int64(e.crc)) && agrees(header.packed, e.packed) && agrees(header.size, e.size)
}

// checkDescriptor compares the data descriptor at the end of the entry with the central directory's record.
func (e *zipEntry) checkDescriptor(r io.ReaderAt) error {
	var descriptor [zipDescLen]byte
	if err := readFull(r, descriptor[:], e.end-zipDescLen); err != nil {
		return err
	}
	var (
		le        = binary.LittleEndian
		signature = le.Uint32(descriptor[:])
		crc       = le.Uint32(descriptor[4:])
		packed    = int64(le.Uint32(descriptor[8:]))
		size      = int64(le.Uint32(descriptor[12:]))
	)

	agrees := crc == e.crc && packed == e.packed && size == e.size
	if signature != zipDescSig || !agrees {
		return refuse(Malformed, e.name, "its data descriptor is missing or differs from the directory")
	}
	return nil
}

func (z *zipContainer) walk(r io.ReaderAt, want func(entry) bool, do visit) error {
	for i := range z.entries {
		e := &z.entries[i]
		if e.dir || e.ignored || !want(e.entry) {
			continue
		}
		if err := do(e.entry, e.open(r)); err != nil {
			return err
		}
	}
	return nil
}

// inflateBuffer is how much compressed data is read at a time.
const inflateBuffer = 128 << 10

// open returns a reader for the decompressed content of e. It yields exactly the declared size and then io.EOF. It
// fails with an *Error on a wrong size or checksum, or if compressed bytes are left over.
func (e *zipEntry) open(r io.ReaderAt) io.Reader {
	c := &zipContent{e: e, raw: io.NewSectionReader(r, e.data, e.packed)}
	if e.method == zipStored {
		c.r = c.raw
		return c
	}
	// flate reads byte by byte from an io.ByteReader, and so not past the end.
	c.buf = bufio.NewReaderSize(c.raw, int(min(e.packed+1, inflateBuffer)))
	c.r = flate.NewReader(c.buf)
	return c
}

// A zipContent reads one zip entry, and verifies its size and checksum.
type zipContent struct {
	e    *zipEntry
	raw  *io.SectionReader
	buf  *bufio.Reader // nil if stored
	r    io.Reader
	n    int64
	crc  uint32
	fail error
}

// Read returns decompressed bytes of a zip entry, and fails if they do not match its declared size and CRC. Errors are
// permanent.
func (c *zipContent) Read(p []byte) (int, error) {
	if c.fail != nil {
		return 0, c.fail
	}
	n, err := c.r.Read(p)
	c.n += int64(n)
	if c.n > c.e.size {
		c.fail = refuse(Corrupt, c.e.name, fmt.Sprintf("yields more than the %d bytes it declares", c.e.size))
		return 0, c.fail
	}
	c.crc = crc32.Update(c.crc, crc32.IEEETable, p[:n])
	if err != nil {
		c.fail = c.finish(err)
	}
	return n, c.fail
}

// finish checks a zip entry after a read has returned err. It returns io.EOF if the entry is complete and intact, and
// otherwise an error that explains what is wrong.
func (c *zipContent) finish(err error) error {
	name := c.e.name
	if err != io.EOF {
		var corrupt flate.CorruptInputError
		if err == io.ErrUnexpectedEOF || errors.As(err, &corrupt) {
			return &Error{Reason: Corrupt, Name: name, Detail: "does not decompress", Err: err}
		}
		return err
	}

	// A compressed entry is read through c.buf, which the decompressor must have consumed entirely.
	if c.buf != nil {
		if _, err := c.buf.ReadByte(); err != io.EOF {
			return refuse(Corrupt, name, "has bytes after the end of its compressed data")
		}
	}

	// Compare the size and checksum of the content that was read with those that the entry c.e declares.
	switch {
	case c.n != c.e.size:
		return refuse(Corrupt, name, fmt.Sprintf("yields %d bytes, but declares %d", c.n, c.e.size))
	case c.crc != c.e.crc:
		return refuse(Corrupt, name, "does not match its checksum")
	}
	return io.EOF
}
