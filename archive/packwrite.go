package archive

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"compress/gzip"
	"io"
	"time"
)

// dosEpoch is 1980-01-01, the earliest date that a zip header can hold. All entries get it, for reproducibility.
const dosEpoch = 1<<5 | 1

// writeBuffer gathers headers and small files into larger writes.
const writeBuffer = 128 << 10

// packZip writes members to w as a zip archive, in order. stored disables compression.
func packZip(w io.Writer, members []packMember, stored bool) error {
	buf := bufio.NewWriterSize(w, writeBuffer)
	archive := zip.NewWriter(buf)
	for _, member := range members {
		content, err := createZipEntry(archive, member, stored)
		if err != nil {
			return err
		}
		if err := member.copyTo(content); err != nil {
			return err
		}
	}

	if err := archive.Close(); err != nil {
		return err
	}
	return buf.Flush()
}

// createZipEntry writes the header of member, and returns the writer for its content. stored disables compression.
func createZipEntry(archive *zip.Writer, member packMember, stored bool) (io.Writer, error) {
	if stored || member.size == 0 || isSignatureName(member.name) { // Sign does not compress a signature either
		return archive.CreateRaw(storedZipHeader(member))
	}
	header := zipHeader(member)
	header.Method = zip.Deflate
	return archive.CreateHeader(header)
}

// zipHeader returns a header with the name and the mode of member, and a fixed date.
func zipHeader(member packMember) *zip.FileHeader {
	//lint:ignore SA1019 Modified would add a field with the time to some entries and not to others
	header := &zip.FileHeader{Name: member.name, ModifiedDate: dosEpoch}
	header.SetMode(member.mode())
	return header
}

// storedZipHeader returns the complete header of member without compression. The sizes are known, so no data descriptor
// follows.
func storedZipHeader(member packMember) *zip.FileHeader {
	header := zipHeader(member)
	header.Method = zip.Store
	header.ReaderVersion = 10
	header.CRC32 = member.crc
	header.CreatorVersion |= 20
	header.CompressedSize64 = uint64(member.size)
	header.UncompressedSize64 = uint64(member.size)
	return header
}

// packTar writes members to w as a gzip-compressed tar archive, in order. stored disables compression.
func packTar(w io.Writer, members []packMember, stored bool) error {
	t, err := newTarWriter(w, stored)
	if err != nil {
		return err
	}
	for _, m := range members {
		if err := t.add(m); err != nil {
			return err
		}
	}
	return t.close()
}

// A tarWriter writes a reproducible gzip-compressed tar archive, for both Pack and Sign.
type tarWriter struct {
	tar *tar.Writer
	zip *gzip.Writer
	buf *bufio.Writer
}

func newTarWriter(w io.Writer, stored bool) (*tarWriter, error) {
	level := gzip.DefaultCompression
	if stored {
		level = gzip.NoCompression
	}
	buf := bufio.NewWriterSize(w, writeBuffer)
	z, err := gzip.NewWriterLevel(buf, level) // its header has no time or name
	if err != nil {
		return nil, err
	}
	return &tarWriter{tar.NewWriter(z), z, buf}, nil
}

func (t *tarWriter) add(m packMember) error {
	if err := t.header(m); err != nil {
		return err
	}
	return m.copyTo(t.tar)
}

func (t *tarWriter) copy(m packMember, _ entry, content io.Reader) error {
	if err := t.header(m); err != nil {
		return err
	}
	_, err := io.CopyBuffer(onlyWriter{t.tar}, content, make([]byte, copyBuffer))
	return err
}

// header starts the next file, with a fixed time and owner.
func (t *tarWriter) header(m packMember) error {
	h := &tar.Header{
		Typeflag: tar.TypeReg,
		Name:     m.name,
		Size:     m.size,
		Mode:     int64(m.mode()),
		ModTime:  time.Unix(0, 0),
		Format:   tar.FormatUSTAR,
	}
	err := t.tar.WriteHeader(h)
	if err != nil { // the name does not fit a ustar header
		h.Format = tar.FormatPAX
		err = t.tar.WriteHeader(h)
	}
	return err
}

func (t *tarWriter) close() error {
	if err := t.tar.Close(); err != nil {
		return err
	}
	if err := t.zip.Close(); err != nil {
		return err
	}
	return t.buf.Flush()
}
