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
	c, err := scan(src, size, readHeadLimit)
	if err != nil {
		return err
	}
	h, err := headOf(c, size)
	if err != nil {
		return err
	}
	m, err := verifyContent(c, src, h)
	if err != nil {
		return err
	}
	if trustedComment == "" {
		trustedComment = defaultComment(m, h)
	}
	name, replaces := placeSignature(h, key.ID())
	files := c.files()
	if !replaces && len(files) == MaxEntries {
		return refuse(TooManyFiles, "", fmt.Sprintf("no signature can be added: the archive has %d entries", MaxEntries))
	}
	signature := entryContent{name, key.sign(h.Sums, trustedComment)}
	// Insert a new signature after the existing ones, or after sha256sums.
	after := SumsName
	for _, e := range files {
		if isSignatureName(e.name) {
			after = e.name
		}
	}
	switch c := c.(type) {
	case *zipContainer:
		err = c.copyWith(dst, src, signature, after)
	case *tarContainer:
		err = c.copyWith(dst, src, signature, after)
	}
	if _, ok := asError(err); err != nil && !ok {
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
	b, taken := h.Signatures[first]
	if s, err := parseSignature(first, b); !taken || err != nil || formatKeyID(s.KeyID) == id {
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
	files, _, err := Policy{MaxUnpacked: readHeadLimit}.files(sums, h.Sizes)
	if err != nil {
		return Manifest{}, err
	}
	digests := make(map[string]Digest)
	for _, f := range files {
		digests[f.Name] = f.Digest
	}
	buf := make([]byte, copyBuffer)
	err = c.walk(src, func(e entry) bool { return digests[e.name] != "" }, func(e entry, r io.Reader) error {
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

// copyWith copies the archive to dst without recompressing it, and includes the file add. That file replaces the entry
// of the same name, or else follows the entry named after.
func (z *zipContainer) copyWith(dst io.Writer, src io.ReaderAt, add entryContent, after string) error {
	le := binary.LittleEndian
	buf := bufio.NewWriterSize(dst, writeBuffer)
	var at int64
	var directory []byte
	count := 0
	write := func(record []byte, local io.Reader) error {
		if at > maxPacked {
			return refuse(TooLarge, "", "a signature would exceed the archive's limits")
		}
		directory = append(directory, record...)
		le.PutUint32(directory[len(directory)-len(record)+42:], uint32(at))
		n, err := io.CopyBuffer(onlyWriter{buf}, local, make([]byte, copyBuffer))
		at += n
		count++
		return err
	}
	replaced := slices.ContainsFunc(z.entries, func(e zipEntry) bool { return e.name == add.name })
	for _, e := range z.entries {
		if e.name != add.name {
			if err := write(e.central, onlyReader{io.NewSectionReader(src, e.local, e.end-e.local)}); err != nil {
				return err
			}
		}
		if e.name == add.name || !replaced && e.name == after {
			record, local := zipRecords(entryContent{z.in.top + add.name, add.b})
			if err := write(record, onlyReader{bytes.NewReader(local)}); err != nil {
				return err
			}
		}
	}
	end := make([]byte, zipEndLen)
	le.PutUint32(end, zipEndSig)
	le.PutUint16(end[8:], uint16(count))
	le.PutUint16(end[10:], uint16(count))
	le.PutUint32(end[12:], uint32(len(directory)))
	le.PutUint32(end[16:], uint32(at))
	if _, err := buf.Write(append(directory, end...)); err != nil {
		return err
	}
	return buf.Flush()
}

// zipRecords returns the central directory record and the local entry, including content, of an uncompressed file.
func zipRecords(c entryContent) (central, local []byte) {
	le := binary.LittleEndian
	common := make([]byte, 26) // the fields that both share, from "version needed" to "extra field length"
	le.PutUint16(common, 10)
	le.PutUint16(common[8:], dosEpoch)
	le.PutUint32(common[10:], crc32.ChecksumIEEE(c.b))
	le.PutUint32(common[14:], uint32(len(c.b)))
	le.PutUint32(common[18:], uint32(len(c.b)))
	le.PutUint16(common[22:], uint16(len(c.name)))

	local = le.AppendUint32(nil, zipLocalSig)
	local = append(append(append(local, common...), c.name...), c.b...)

	central = le.AppendUint32(nil, zipCentralSig)
	central = le.AppendUint16(central, 3<<8|20) // made on Unix
	central = append(central, common...)
	central = append(central, make([]byte, 6)...)
	central = le.AppendUint32(central, (modeFile|0o644)<<16)
	central = append(le.AppendUint32(central, 0), c.name...)
	return central, local
}

// copyWith rewrites the archive to dst, with the modes, times and owners that Pack uses, and includes the file add.
// That file replaces the entry of the same name, or else follows the entry named after.
func (t *tarContainer) copyWith(dst io.Writer, src io.ReaderAt, add entryContent, after string) error {
	var content int64
	for _, e := range t.entries {
		content += e.size
	}
	w, err := newTarWriter(dst, t.size > content) // larger than its content: it was not compressed
	if err != nil {
		return err
	}
	write := func(name string, size int64, exec bool, r io.Reader) error {
		if err := w.header(name, size, exec); err != nil {
			return err
		}
		_, err := io.CopyBuffer(onlyWriter{w.tar}, r, make([]byte, copyBuffer))
		return err
	}
	replaced := slices.ContainsFunc(t.entries, func(e entry) bool { return e.name == add.name })
	err = t.each(src, func(e entry, r io.Reader) error {
		if e.name != add.name {
			if err := write(e.name, e.size, e.exec, r); err != nil {
				return err
			}
		}
		if e.name == add.name || !replaced && e.name == after {
			return write(add.name, int64(len(add.b)), false, onlyReader{bytes.NewReader(add.b)})
		}
		return nil
	})
	if err != nil {
		return err
	}
	return w.close()
}
