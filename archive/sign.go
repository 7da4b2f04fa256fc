package archive

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
)

// Sign copies the archive in src to dst, and adds a signature made with key, replacing any earlier one by that key. The
// first signature is stored as sha256sums.minisig, further ones as sha256sums.<KEY ID>.minisig. trustedComment is the
// signed comment that minisign shows; if empty, it names the release. The output is reproducible.
//
// Sign first verifies the whole archive. If [Check] would refuse it regardless of policy, the error is an [*Error], and
// nothing is written to dst.
func Sign(dst io.Writer, src io.ReaderAt, size int64, key PrivateKey, trustedComment string) error {
	if key.IsZero() {
		return refuse(BadKey, "", "there is no key to sign with")
	}
	if len(trustedComment) > 1024 || !plainText(trustedComment) {
		return refuse(BadInput, "", "the trusted comment is too long, or has control characters")
	}

	// Never sign an archive whose files do not match sha256sums.
	scanned, err := scan(src, size, readHeadLimit)
	if err != nil {
		return err
	}
	head, err := headOf(scanned, size)
	if err != nil {
		return err
	}
	manifest, err := verifyContent(scanned, src, head)
	if err != nil {
		return err
	}

	if trustedComment == "" {
		trustedComment = defaultComment(manifest, head)
	}
	name, replaces := placeSignature(head, key.ID())
	files := scanned.files()
	if !replaces && len(files) == MaxEntries {
		return refuse(TooManyFiles, "", fmt.Sprintf("no signature can be added: the archive has %d entries", MaxEntries))
	}
	signature := entryContent{name, key.sign(head.Sums, trustedComment)}

	// A new signature goes after the last existing one or, if there is none, after sha256sums.
	insertAfter := SumsName
	for _, file := range files {
		if isSignatureName(file.name) {
			insertAfter = file.name
		}
	}

	switch scanned := scanned.(type) {
	case *zipContainer:
		err = scanned.copyWith(dst, src, signature, insertAfter)
	case *tarContainer:
		err = scanned.copyWith(dst, src, signature, insertAfter)
	}

	// A refusal is returned as it is. Any other error gets the name of the operation.
	if _, refused := asError(err); err != nil && !refused {
		return fmt.Errorf("archive: sign: %w", err)
	}
	return err
}

// defaultComment returns the text that names a release inside its signature (minisign's trusted comment), for signers
// who supply none. m is zero if there is no manifest.
func defaultComment(m Manifest, h Head) string {
	switch {
	case m.Version == "":
		return "release " + string(DigestOf(h.Sums))
	case m.Counter == 0:
		return m.Product + " " + m.Version
	}
	return fmt.Sprintf("%s %s counter %d", m.Product, m.Version, m.Counter)
}

type entryContent struct {
	name string
	b    []byte
}

// plainText reports whether s is valid UTF-8 without ASCII control characters.
func plainText(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0x7f || r == 0xfffd })
}

// placeSignature chooses the file name for a new signature by the key id, and reports whether the archive already has
// that file. The name is sha256sums.minisig, unless another key's signature occupies it; then it includes id.
func placeSignature(h Head, id string) (name string, replaces bool) {
	const first = SumsName + signatureSuffix
	content, taken := h.Signatures[first]
	existing, err := parseSignature(first, content)
	takenByOtherKey := taken && err == nil && formatKeyID(existing.KeyID) != id
	if !takenByOtherKey {
		return first, taken
	}

	name = signatureName(id)
	_, replaces = h.Signatures[name]
	return name, replaces
}

// verifyContent compares every file with sha256sums, and returns the manifest; a zero one
// if there is none.
func verifyContent(c container, src io.ReaderAt, h Head) (Manifest, error) {
	sums, err := parseSums(h.Sums)
	if err != nil {
		return Manifest{}, err
	}

	// Policy.files refuses missing and unlisted files. The size limit is the only setting that it needs.
	files, _, err := Policy{MaxUnpacked: readHeadLimit}.files(sums, h.Sizes)
	if err != nil {
		return Manifest{}, err
	}
	digests := make(map[string]Digest)
	for _, f := range files {
		digests[f.Name] = f.Digest
	}

	// Only listed files have a digest to verify. The walk skips the others, such as sha256sums and its signatures.
	buf := make([]byte, copyBuffer)
	isListed := func(e entry) bool { return digests[e.name] != "" }
	err = c.walk(src, isListed, func(e entry, r io.Reader) error {
		_, err := io.CopyBuffer(onlyWriter{io.Discard}, Verify(r, digests[e.name]), buf)
		if errors.Is(err, ErrDigest) {
			return &Error{Reason: DigestMismatch, Name: e.name, Detail: "is not what " + SumsName + " says", Err: ErrDigest}
		}
		return err
	})
	if err != nil {
		return Manifest{}, err
	}

	if _, ok := h.Sizes[ManifestName]; !ok {
		return Manifest{}, nil
	}
	return parseManifest(h.Manifest)
}

// copyWith copies the archive to dst without recompressing it, and includes the file added. That file replaces the
// entry of the same name or, if there is none, follows the entry named insertAfter.
func (z *zipContainer) copyWith(dst io.Writer, src io.ReaderAt, added entryContent, insertAfter string) error {
	out := &zipCopier{buf: bufio.NewWriterSize(dst, writeBuffer)}
	writeNew := func() error {
		// The new file belongs in the archive's enclosing folder, z.in.top, which is "" if there is none.
		central, local := zipRecords(entryContent{z.in.top + added.name, added.b})
		return out.writeEntry(central, bytes.NewReader(local))
	}
	isNewName := !slices.ContainsFunc(z.entries, func(e zipEntry) bool { return e.name == added.name })

	for _, e := range z.entries {
		if e.name == added.name { // the added file replaces e
			if err := writeNew(); err != nil {
				return err
			}
			continue
		}

		// Copy the entry as it is, from its local header to its end.
		if err := out.writeEntry(e.central, io.NewSectionReader(src, e.local, e.end-e.local)); err != nil {
			return err
		}
		if isNewName && e.name == insertAfter {
			if err := writeNew(); err != nil {
				return err
			}
		}
	}
	return out.finish()
}

// A zipCopier writes a zip archive from entries that are already encoded.
type zipCopier struct {
	buf       *bufio.Writer
	written   int64  // bytes so far, which is the offset of the next entry
	directory []byte // the central directory's records so far
	entries   int
}

// writeEntry writes a local entry, including its content, and keeps its central directory record for finish.
func (c *zipCopier) writeEntry(central []byte, local io.Reader) error {
	if c.written > maxPacked {
		return refuse(TooLarge, "", "a signature would exceed the archive's limits")
	}

	// The entry may have moved, so update the offset of the local header in its record.
	start := len(c.directory)
	c.directory = append(c.directory, central...)
	binary.LittleEndian.PutUint32(c.directory[start+42:], uint32(c.written))

	n, err := io.CopyBuffer(onlyWriter{c.buf}, onlyReader{local}, make([]byte, copyBuffer))
	c.written += n
	c.entries++
	return err
}

// finish writes the central directory and the end record.
func (c *zipCopier) finish() error {
	le := binary.LittleEndian
	end := make([]byte, zipEndLen)
	le.PutUint32(end, zipEndSig)
	le.PutUint16(end[8:], uint16(c.entries))         // entries on this disk
	le.PutUint16(end[10:], uint16(c.entries))        // entries in all
	le.PutUint32(end[12:], uint32(len(c.directory))) // size of the directory
	le.PutUint32(end[16:], uint32(c.written))        // offset of the directory

	if _, err := c.buf.Write(append(c.directory, end...)); err != nil {
		return err
	}
	return c.buf.Flush()
}

// zipRecords returns the central directory record and the local entry, including content, of an uncompressed file.
func zipRecords(c entryContent) (central, local []byte) {
	le := binary.LittleEndian

	// Both headers share the fields from "version needed" to "extra field length".
	common := make([]byte, 26)
	le.PutUint16(common, 10) // version needed: 1.0
	le.PutUint16(common[8:], dosEpoch)
	le.PutUint32(common[10:], crc32.ChecksumIEEE(c.b))
	le.PutUint32(common[14:], uint32(len(c.b))) // compressed size
	le.PutUint32(common[18:], uint32(len(c.b))) // uncompressed size
	le.PutUint16(common[22:], uint16(len(c.name)))

	local = le.AppendUint32(nil, zipLocalSig)
	local = append(local, common...)
	local = append(local, c.name...)
	local = append(local, c.b...)

	central = le.AppendUint32(nil, zipCentralSig)
	central = le.AppendUint16(central, 3<<8|20) // made on Unix (3), by zip version 2.0 (20)
	central = append(central, common...)
	central = append(central, make([]byte, 6)...) // comment length, disk number and internal attributes

	// The external attributes have the Unix file mode in their upper 16 bits.
	central = le.AppendUint32(central, (modeFile|0o644)<<16)
	central = le.AppendUint32(central, 0) // offset of the local header, which writeEntry sets
	central = append(central, c.name...)
	return central, local
}

// copyWith rewrites the archive to dst, with the modes, times and owners that Pack uses, and includes the file added.
// That file replaces the entry of the same name or, if there is none, follows the entry named insertAfter.
func (t *tarContainer) copyWith(dst io.Writer, src io.ReaderAt, added entryContent, insertAfter string) error {
	w, err := newTarWriter(dst, t.isStored())
	if err != nil {
		return err
	}
	writeNew := func() error {
		return w.copyEntry(entry{name: added.name, size: int64(len(added.b))}, onlyReader{bytes.NewReader(added.b)})
	}
	isNewName := !slices.ContainsFunc(t.entries, func(e entry) bool { return e.name == added.name })

	err = t.each(src, func(e entry, content io.Reader) error {
		if e.name == added.name { // the added file replaces e
			return writeNew()
		}

		if err := w.copyEntry(e, content); err != nil {
			return err
		}
		if isNewName && e.name == insertAfter {
			return writeNew()
		}
		return nil
	})
	if err != nil {
		return err
	}
	return w.close()
}

// isStored reports whether the archive was written without compression. Only then is it larger than its content.
func (t *tarContainer) isStored() bool {
	var contentSize int64
	for _, e := range t.entries {
		contentSize += e.size
	}
	return t.size > contentSize
}

// copyEntry writes the file e, with its header and the given content.
func (w *tarWriter) copyEntry(e entry, content io.Reader) error {
	if err := w.header(e.name, e.size, e.exec); err != nil {
		return err
	}
	_, err := io.CopyBuffer(onlyWriter{w.tar}, content, make([]byte, copyBuffer))
	return err
}
