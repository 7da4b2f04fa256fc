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
	//lint:ignore SA1019 Modified would add a field with the time to some entries and not to others
	header := &zip.FileHeader{Name: member.name, Method: zip.Deflate, ModifiedDate: dosEpoch}
	header.SetMode(member.mode())
	if !stored && member.size != 0 {
		return archive.CreateHeader(header)
	}

	// Without compression the sizes are known, so no data descriptor follows.
	header.Method = zip.Store
	header.ReaderVersion = 10
	header.CRC32 = member.crc
	header.CreatorVersion |= 20
	header.CompressedSize64 = uint64(member.size)
	header.UncompressedSize64 = uint64(member.size)
	return archive.CreateRaw(header)
}

// packTar writes members to w as a gzip-compressed tar archive, in order. stored disables compression.
func packTar(w io.Writer, members []packMember, stored bool) error {
	t, err := newTarWriter(w, stored)
	if err != nil {
		return err
	}
	for _, m := range members {
		if err := t.header(m.name, m.size, m.exec); err != nil {
			return err
		}
		if err := m.copyTo(t.tar); err != nil {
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

// header starts the next file, with a fixed time and owner.
func (t *tarWriter) header(name string, size int64, exec bool) error {
	h := &tar.Header{
		Typeflag: tar.TypeReg,
		Name:     name,
		Size:     size,
		Mode:     int64(packMember{exec: exec}.mode()),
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
