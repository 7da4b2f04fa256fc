package archive

import (
	"archive/zip"
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// Repack verifies the archive in src, and writes its files and signatures to dst in the form that [Pack] and [Sign]
// use, which every supported library version reads. That form has no enclosing folder, directories, comments, times,
// owners or files that a desktop has added. A zip archive from Pack or Sign is reproduced byte for byte. A tar archive
// is compressed again.
//
// If [Check] would refuse the archive regardless of policy, the error is an [*Error], and nothing is written to dst.
func Repack(dst io.Writer, src io.ReaderAt, size int64) error {
	release, err := verifyForRepacking(src, size)
	if err != nil {
		return err
	}
	return operationError("repack", release.write(dst, addition{}))
}

// operationError returns a refusal or nil as it is, and adds the name of the operation to any other error.
func operationError(operation string, err error) error {
	if _, refused := asError(err); err != nil && !refused {
		return fmt.Errorf("archive: %s: %w", operation, err)
	}
	return err
}

// A repacker writes an archive anew, after its files were compared with sha256sums.
type repacker struct {
	src       io.ReaderAt
	container *container
	head      Head
	manifest  Manifest              // zero if there is none
	members   map[string]packMember // the files to write, by name; they have no function open
}

// An addition is a file that a repacker adds. It replaces the file of the same name or, if there is none, follows the
// file named after. The zero addition adds nothing.
type addition struct {
	member packMember
	after  string
}

// verifyForRepacking checks the archive in src, and compares every file with sha256sums.
func verifyForRepacking(src io.ReaderAt, size int64) (*repacker, error) {
	scanned, err := scan(src, size, readHeadLimit)
	if err != nil {
		return nil, err
	}
	head, err := headOf(scanned, size)
	if err != nil {
		return nil, err
	}
	digests, err := expectedDigests(head)
	if err != nil {
		return nil, err
	}

	r := &repacker{src: src, container: scanned, head: head}
	if err := r.verifyContent(digests); err != nil {
		return nil, err
	}
	if _, hasManifest := head.Sizes[ManifestName]; hasManifest {
		r.manifest, err = parseManifest(head.Manifest)
	}
	return r, err
}

// expectedDigests returns the digests of the files of a release, and of sha256sums and its signatures, by name.
func expectedDigests(h Head) (map[string]Digest, error) {
	sums, err := parseSums(h.Sums)
	if err != nil {
		return nil, err
	}

	// Policy.files refuses missing and unlisted files. The size limit is the only setting that it needs.
	files, _, err := Policy{MaxUnpacked: readHeadLimit}.files(sums, h.Sizes)
	if err != nil {
		return nil, err
	}

	digests := map[string]Digest{SumsName: DigestOf(h.Sums)}
	for name, signature := range h.Signatures {
		digests[name] = DigestOf(signature)
	}
	for _, f := range files {
		digests[f.Name] = f.Digest
	}
	return digests, nil
}

// verifyContent compares the files with digests, and sets r.members. It refuses an archive that would need zip64.
func (r *repacker) verifyContent(digests map[string]Digest) error {
	r.members = make(map[string]packMember)
	buf := make([]byte, copyBuffer)
	var total int64
	return r.container.walk(r.src, func(e entry, content io.Reader) error {
		digest, listed := digests[e.name]
		if !listed { // a desktop has added it
			return nil
		}

		size := e.size
		if e.zipFile != nil {
			size = max(size, int64(e.zipFile.CompressedSize64))
		}
		total += size
		if total > maxPacked {
			return overPackLimit(e.name)
		}

		crc := crc32.NewIEEE()
		_, err := io.CopyBuffer(crc, Verify(content, digest), buf)
		if errors.Is(err, ErrDigest) {
			return digestMismatch(e.name)
		}
		r.members[e.name] = packMember{name: e.name, digest: digest, crc: crc.Sum32(), size: e.size, exec: e.exec}
		return err
	})
}

// write writes the verified files and added to dst, in the format and the order of the archive.
func (r *repacker) write(dst io.Writer, added addition) error {
	out, err := r.newWriter(dst)
	if err != nil {
		return err
	}

	_, replaces := r.members[added.member.name]
	err = r.container.walk(r.src, func(e entry, content io.Reader) error {
		member, listed := r.members[e.name]
		if !listed {
			return nil
		}
		if e.name == added.member.name {
			return out.add(added.member)
		}

		if err := out.copy(member, e, content); err != nil {
			return err
		}
		if !replaces && e.name == added.after {
			return out.add(added.member)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return out.close()
}

// A repackWriter writes an archive of one format.
type repackWriter interface {
	// add writes a new file.
	add(m packMember) error
	// copy writes m, which is the entry e of another archive with the same format.
	copy(m packMember, e entry, content io.Reader) error
	close() error
}

// newWriter returns the writer for the format of the archive.
func (r *repacker) newWriter(dst io.Writer) (repackWriter, error) {
	if r.container.format == Zip {
		buf := bufio.NewWriterSize(dst, writeBuffer)
		return &zipRepacker{zip: zip.NewWriter(buf), buf: buf}, nil
	}

	// Only an archive without compression is larger than its content.
	var contentSize int64
	for _, e := range r.container.files {
		contentSize += e.size
	}
	return newTarWriter(dst, r.container.size > contentSize)
}

// A zipRepacker writes new headers for the entries of a zip archive, and copies their data without recompressing it.
type zipRepacker struct {
	zip *zip.Writer
	buf *bufio.Writer
}

func (z *zipRepacker) add(m packMember) error {
	w, err := z.zip.CreateRaw(storedZipHeader(m))
	if err != nil {
		return err
	}
	return m.copyTo(w)
}

func (z *zipRepacker) copy(m packMember, e entry, _ io.Reader) error {
	header := storedZipHeader(m)
	if e.zipFile.Method == zip.Deflate { // these are the values that zip.Writer.CreateHeader sets in Pack
		header.Method = zip.Deflate
		header.Flags = zipFlagDescriptor
		header.ReaderVersion = 20
		header.CompressedSize64 = e.zipFile.CompressedSize64
	}

	data, err := e.zipFile.OpenRaw()
	if err != nil {
		return err
	}
	w, err := z.zip.CreateRaw(header)
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(w, data, make([]byte, copyBuffer))
	return err
}

func (z *zipRepacker) close() error {
	if err := z.zip.Close(); err != nil {
		return err
	}
	return z.buf.Flush()
}
