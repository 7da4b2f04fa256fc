package archive

import (
	"archive/zip"
	"bufio"
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
)

const (
	// maxZipDirectory limits what is read to list a zip archive. It fits MaxEntries with the longest names and their
	// extra fields, and the search for the end record.
	maxZipDirectory = 256 << 10

	zipFlagEncrypted  = 0x1
	zipFlagDescriptor = 0x8
)

// readZip calls do for each entry of the zip archive in r, in the order of its directory.
func readZip(r io.ReaderAt, size int64, do func(rawEntry) error) error {
	directory := &zipDirectoryLimit{r: r, left: maxZipDirectory}
	archive, err := zip.NewReader(directory, size)
	if err != nil && err != zip.ErrInsecurePath { // the caller checks the names
		return parseError(err, Truncated, "", "the zip archive is cut off, or its directory is damaged")
	}
	directory.done = true
	archive.RegisterDecompressor(zip.Deflate, inflate)

	// Entries that share their compressed data would let a small archive take any time to read.
	unclaimed := uint64(size)
	for _, file := range archive.File {
		if file.CompressedSize64 > unclaimed {
			return refuse(Overlap, file.Name, "the entries declare more data than the archive has")
		}
		unclaimed -= file.CompressedSize64

		raw, err := zipEntry(file)
		if err != nil {
			return err
		}
		if err := do(raw); err != nil {
			return err
		}
	}
	return nil
}

// zipEntry describes file, and refuses it unless it is a regular file or a directory that can be decompressed.
func zipEntry(file *zip.File) (rawEntry, error) {
	name := file.Name
	madeOnWindows := file.CreatorVersion>>8 == 0
	if madeOnWindows && !strings.Contains(name, "/") {
		// Windows PowerShell 5 separates names with backslashes. Like Info-ZIP, convert them only if the entry was
		// created on Windows and its name has no slash.
		name = strings.ReplaceAll(name, `\`, "/")
	}

	// The name decides between file and directory. The mode counts even if the creator is not Unix, since some tools
	// apply it.
	mode := file.ExternalAttrs >> 16
	wantType := uint32(modeFile)
	if strings.HasSuffix(name, "/") {
		wantType = modeDir
	}

	switch {
	case mode&modeType != 0 && mode&modeType != wantType:
		return rawEntry{}, refuse(SpecialFile, name, "is a link, device or pipe, or its name and mode disagree")
	case file.Flags&zipFlagEncrypted != 0:
		return rawEntry{}, refuse(Encrypted, name, "is encrypted")
	case file.Method != zip.Store && file.Method != zip.Deflate:
		detail := fmt.Sprintf("is compressed by method %d; stored and deflated are accepted", file.Method)
		return rawEntry{}, refuse(Unsupported, name, detail)
	}

	return rawEntry{
		name:    name,
		dir:     wantType == modeDir,
		size:    int64(min(file.UncompressedSize64, math.MaxInt64)),
		mode:    mode,
		content: &zipContent{file: file},
		zipFile: file,
	}, nil
}

// A zipDirectoryLimit bounds the memory of zip.NewReader, which loads the whole directory of an archive whose signature
// is not verified yet.
type zipDirectoryLimit struct {
	r    io.ReaderAt
	left int  // bytes that may still be read
	done bool // the directory is loaded, and the limit no longer applies
}

func (l *zipDirectoryLimit) ReadAt(p []byte, off int64) (int, error) {
	if l.done {
		return l.r.ReadAt(p, off)
	}

	l.left -= len(p)
	if l.left < 0 {
		return 0, refuse(TooManyFiles, "", "the directory of the zip archive is too large")
	}

	// zip.NewReader allocates for the number of entries that a zip64 end record declares, before it reads any. That
	// would let an upload take memory in proportion to its size.
	const zip64EndLen, entriesAt = 56, 32
	n, err := l.r.ReadAt(p, off)
	isZip64End := n == zip64EndLen && bytes.HasPrefix(p, []byte("PK\x06\x06"))
	if isZip64End && binary.LittleEndian.Uint64(p[entriesAt:]) > MaxEntries {
		return 0, tooManyEntries()
	}
	return n, err
}

// A zipContent reads the content of one entry, which it opens on the first call.
type zipContent struct {
	file   *zip.File
	opened io.Reader
}

func (c *zipContent) Read(p []byte) (int, error) {
	if c.opened == nil {
		opened, err := c.file.Open()
		if err != nil {
			return 0, parseError(err, Malformed, c.file.Name, "its header is not where the directory says")
		}
		c.opened = opened
	}

	n, err := c.opened.Read(p)
	if err != nil && err != io.EOF {
		err = parseError(err, Corrupt, c.file.Name, "does not decompress to its declared size and checksum")
	}
	return n, err
}

// inflate is like flate.NewReader, but reads in larger pieces, and fails if bytes follow the compressed data. Sign
// copies that data as it is, and would otherwise pass on bytes that nobody has verified.
func inflate(compressed io.Reader) io.ReadCloser {
	// flate reads byte by byte from an io.ByteReader, and so not past the end.
	buffered := bufio.NewReaderSize(compressed, inflateBuffer)
	return &inflater{ReadCloser: flate.NewReader(buffered), compressed: buffered}
}

type inflater struct {
	io.ReadCloser
	compressed *bufio.Reader
}

func (i *inflater) Read(p []byte) (int, error) {
	n, err := i.ReadCloser.Read(p)
	if err != io.EOF {
		return n, err
	}
	if _, err := i.compressed.Peek(1); err != nil {
		return n, err // io.EOF if nothing follows
	}
	return n, errors.New("bytes follow the compressed data")
}
