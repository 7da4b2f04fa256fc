package archive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/leaderlast/leaderlast/internal/sched"
)

// These limit what is decompressed besides the files. Package tar follows any number of extension headers, and loads
// long names, pax records and sparse maps into memory.
const (
	maxTarHeader  = 128 << 10 // all headers of one entry
	maxTarTrailer = 2 << 20   // the zeros with which tar fills its last record
)

// readTar calls do for each entry of the gzip-compressed tar archive in r.
func readTar(r io.ReaderAt, size int64, do func(rawEntry) error) error {
	unzipped, err := gzip.NewReader(bufio.NewReaderSize(io.NewSectionReader(r, 0, size), inflateBuffer))
	if err != nil {
		return tarError(err)
	}
	unzipped.Multistream(false) // ignore whatever follows the gzip data
	buffered := bufio.NewReader(unzipped)
	if err := requireTar(buffered); err != nil {
		return err
	}

	limited := &io.LimitedReader{R: sched.Yielding(buffered)}
	archive := tar.NewReader(limited)
	globalHeaders := 0
	for {
		limited.N = maxTarHeader
		header, err := archive.Next()
		if limited.N == 0 {
			return refuse(Malformed, "", fmt.Sprintf("a tar header has more than %d bytes", maxTarHeader))
		}
		if err == io.EOF {
			break
		}
		if err != nil && err != tar.ErrInsecurePath { // the caller checks the names
			return tarError(err)
		}

		if header.Typeflag == tar.TypeXGlobalHeader { // `git archive` stores the commit in one
			globalHeaders++
			if globalHeaders > MaxEntries {
				return tooManyEntries()
			}
			continue
		}

		limited.N = header.Size
		if err := visitTarEntry(header, tarContent{archive}, do); err != nil {
			return err
		}
	}

	// Reading to the end verifies the gzip checksum.
	limited.N = maxTarTrailer
	if _, err := io.Copy(io.Discard, limited); err != nil {
		return tarError(err)
	}
	if limited.N == 0 {
		return refuse(HiddenData, "", "there is data after the end of the tar archive")
	}
	return nil
}

// requireTar returns a refusal that names the type of the decompressed data in r, unless that begins like a tar
// archive.
func requireTar(r *bufio.Reader) error {
	start, err := r.Peek(sniffBytes)
	if err != nil && err != io.EOF {
		return tarError(err)
	}

	isEmptyTar := len(start) == sniffBytes && len(bytes.Trim(start, "\x00")) == 0
	if !hasTarMagic(start) && !isEmptyTar {
		return refuse(NotAnArchive, "", "the gzip data contains "+sniff(start)+", not a tar archive")
	}
	return nil
}

// visitTarEntry passes a regular file or a directory to do, and then skips the rest of its content. It refuses any
// other kind of entry.
func visitTarEntry(header *tar.Header, content io.Reader, do func(rawEntry) error) error {
	raw := rawEntry{
		name:    strings.Clone(header.Name), // it would otherwise keep all pax records in memory
		size:    header.Size,
		mode:    uint32(header.Mode),
		content: content,
	}

	switch header.Typeflag {
	case tar.TypeReg:
	case tar.TypeDir:
		raw.dir = true
		raw.name = strings.TrimSuffix(raw.name, "/") + "/"
	case tar.TypeLink, tar.TypeSymlink, tar.TypeChar, tar.TypeBlock, tar.TypeFifo, tar.TypeCont:
		return refuse(SpecialFile, raw.name, "is a link, device or pipe")
	default:
		return refuse(Unsupported, raw.name, fmt.Sprintf("has the tar type %q", rune(header.Typeflag)))
	}

	if err := do(raw); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, content)
	return err
}

// A tarContent reads the content of the current entry.
type tarContent struct{ archive *tar.Reader }

func (c tarContent) Read(p []byte) (int, error) {
	n, err := c.archive.Read(p)
	if err != nil && err != io.EOF {
		err = tarError(err)
	}
	return n, err
}

// tarError converts an error of package gzip or tar to a refusal, unless the archive could not be read.
func tarError(err error) error {
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return parseError(err, Truncated, "", "the tar archive is cut off")
	case errors.Is(err, tar.ErrHeader):
		return parseError(err, Malformed, "", "the tar archive is damaged")
	}
	return parseError(err, Corrupt, "", "does not decompress")
}
