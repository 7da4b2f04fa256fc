package archive

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// A Format is the container format of a release archive.
type Format string

// The container formats that [Pack] can write: zip, and gzip-compressed tar.
const (
	Zip     Format = "zip"
	TarGzip Format = "tar.gz"
)

// A PackConfig describes the archive that [Pack] writes.
type PackConfig struct {
	Manifest Manifest   // the release's metadata; Product and Version are required, and times are truncated to seconds
	Files    []PackFile // the files to include, in any order; at least one must be under bin/
	Format   Format     // the container format; Zip if empty
	Stored   bool       // disables compression, which makes the archive larger but faster to unpack

	// Keys sign the archive, if there are any. That is faster than a call of [Sign] for each.
	Keys []PrivateKey
}

// A PackFile is one input file of [Pack].
type PackFile struct {
	Name       string                        // the file's path in the archive
	Path       string                        // the local file to read, unless Open is set
	Open       func() (io.ReadCloser, error) // opens the content; called twice, and must yield the same bytes
	Executable bool                          // gives the file mode 0755, which files under bin/ always get
}

// maxPacked keeps an archive small enough for zip without zip64, which library version 0.7.0 refuses.
const maxPacked = 4<<30 - 64<<20

// overPackLimit returns the refusal for the file that takes an archive over maxPacked.
func overPackLimit(name string) *Error {
	return refuse(TooLarge, name, fmt.Sprintf("this file takes the archive over the limit of %d bytes", int64(maxPacked)))
}

// Pack writes a release archive to w, and returns its description. The output is reproducible with the same Go version:
// file times, owners and order do not affect it. Each file is read twice, and only a buffer is held in memory.
//
// For invalid input, the error is an [*Error] with the reason [BadInput], or with the reason for which [Check] would
// refuse the archive. Some output may already have been written to w.
func Pack(w io.Writer, c PackConfig) (Release, error) {
	manifest, err := formatManifest(c.Manifest)
	if err != nil {
		return Release{}, err
	}
	if c.Format != "" && c.Format != Zip && c.Format != TarGzip {
		return Release{}, refuse(BadInput, "", fmt.Sprintf("there is no format %q", c.Format))
	}
	files := slices.Clone(c.Files)
	slices.SortStableFunc(files, func(a, b PackFile) int { return strings.Compare(a.Name, b.Name) })
	if err := checkPackFiles(files); err != nil {
		return Release{}, err
	}

	// sha256sums is the archive's first file, but can be made only after all others have been read.
	listed := []packMember{contentMember(ManifestName, manifest)}
	for _, file := range files {
		member, err := file.member()
		if err != nil {
			return Release{}, err
		}
		listed = append(listed, member)
	}
	release, sums, err := describePacked(manifest, listed)
	if err != nil {
		return Release{}, err
	}
	signatures, err := signPacked(&release, sums, c.Keys)
	if err != nil {
		return Release{}, err
	}
	members := slices.Concat([]packMember{contentMember(SumsName, sums)}, signatures, listed)

	out := &countingHash{w: w, hash: sha256.New()}
	if c.Format == TarGzip {
		err = packTar(out, members, c.Stored)
	} else {
		err = packZip(out, members, c.Stored)
	}
	if err != nil {
		return Release{}, operationError("pack", err)
	}

	release.Archive = digestOfSum(out.hash.Sum(nil))
	release.Size = out.n
	return release, nil
}

// describePacked returns the description of a release with the given manifest.json and files, and the content of its
// sha256sums. The fields that depend on the finished archive are left empty.
func describePacked(manifest []byte, members []packMember) (Release, []byte, error) {
	parsed, err := parseManifest(manifest)
	if err != nil {
		return Release{}, nil, err
	}

	release := Release{Manifest: parsed, Unsigned: true}
	var sums []sum
	for _, m := range members {
		sums = append(sums, sum{name: m.name, digest: m.digest})
		platform, _ := platformOf(m.name) // checkPackFiles has accepted the name
		release.Files = append(release.Files, File{Name: m.name, Digest: m.digest, Size: m.size, Platform: platform})
		release.Unpacked += m.size
		if release.Unpacked > maxPacked {
			return Release{}, nil, overPackLimit(m.name)
		}
	}

	slices.SortStableFunc(release.Files, func(a, b File) int { return strings.Compare(a.Name, b.Name) })
	slices.SortStableFunc(sums, func(a, b sum) int { return strings.Compare(a.name, b.name) })
	text := formatSums(sums)
	if len(text) > maxSums {
		return Release{}, nil, refuse(TooLarge, SumsName, fmt.Sprintf("would have more than %d bytes", maxSums))
	}
	release.Sums = DigestOf(text)
	return release, text, nil
}

// checkPackFiles validates the number and names of the files to pack, and requires at least one binary.
func checkPackFiles(files []PackFile) error {
	if len(files)+2 > MaxEntries { // with sha256sums and manifest.json
		return refuse(TooManyFiles, "", fmt.Sprintf("there are more than %d files to pack", MaxEntries-2))
	}

	// No file may collide with the two that Pack generates.
	names := nameSet{}
	names.add(SumsName, false)
	names.add(ManifestName, false)

	hasBinary := false
	for _, f := range files {
		if err := checkName(f.Name); err != nil {
			return err
		}
		if isSignatureName(f.Name) {
			return refuse(BadInput, f.Name, "is the name of a signature; signing adds it")
		}
		if err := names.add(f.Name, false); err != nil {
			return err
		}
		platform, err := platformOf(f.Name)
		if err != nil {
			return err
		}
		if platform != (Platform{}) {
			hasBinary = true
		}
	}

	if !hasBinary {
		return refuse(BadInput, "", "there is no binary, no file named bin/<os>/<arch>/<name>")
	}
	return nil
}

// FilesIn lists the regular files of fsys as input for [Pack]. fsys must have the layout of an archive:
// bin/<os>/<arch>/<name>, plus any other files. FilesIn omits the files that Pack and [Sign] generate: sha256sums, its
// signatures and manifest.json. A link or other special file causes an error that names it.
func FilesIn(fsys fs.FS) ([]PackFile, error) {
	var files []PackFile
	err := fs.WalkDir(fsys, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return fmt.Errorf("archive: read the files to pack: %w", err)
		}
		switch {
		case d.IsDir(), name == SumsName, name == ManifestName, isSignatureName(name):
			return nil
		case !d.Type().IsRegular():
			return refuse(SpecialFile, name, "is not a regular file")
		}

		info, err := d.Info()
		if err != nil {
			return fmt.Errorf("archive: read the files to pack: %w", err)
		}
		files = append(files, PackFile{
			Name:       name,
			Open:       func() (io.ReadCloser, error) { return fsys.Open(name) },
			Executable: info.Mode()&modeExec != 0,
		})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return files, nil
}

// A packMember is a file to pack, with the size and checksums from a first read.
type packMember struct {
	name   string
	digest Digest
	crc    uint32
	size   int64
	exec   bool
	open   func() (io.ReadCloser, error)
}

// member prepares f for being written into an archive. It reads the file in advance for its size and checksums, which
// are written before its content.
func (f PackFile) member() (packMember, error) {
	m := packMember{name: f.Name, exec: f.Executable || strings.HasPrefix(f.Name, "bin/"), open: f.Open}
	if m.open == nil {
		m.open = func() (io.ReadCloser, error) { return os.Open(f.Path) }
	}

	r, err := m.open()
	if err != nil {
		return m, fmt.Errorf("archive: pack %s: %w", f.Name, err)
	}
	defer r.Close()

	sum := sha256.New()
	crc := crc32.NewIEEE()
	m.size, err = io.CopyBuffer(io.MultiWriter(sum, crc), onlyReader{r}, make([]byte, copyBuffer))
	if err != nil {
		return m, fmt.Errorf("archive: pack %s: %w", f.Name, err)
	}
	m.digest = digestOfSum(sum.Sum(nil))
	m.crc = crc.Sum32()
	return m, nil
}

// contentMember returns a packMember for a generated file with the content b.
func contentMember(name string, b []byte) packMember {
	return packMember{
		name:   name,
		digest: DigestOf(b),
		crc:    crc32.ChecksumIEEE(b),
		size:   int64(len(b)),
		open:   func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b)), nil },
	}
}

// copyTo writes the content of a file that is being packed to w. It fails if the file has changed since its size and
// digest were computed.
func (m packMember) copyTo(w io.Writer) error {
	r, err := m.open()
	if err != nil {
		return fmt.Errorf("%s: %w", m.name, err)
	}
	defer r.Close()

	content := Verify(io.LimitReader(r, m.size), m.digest)
	_, err = io.CopyBuffer(onlyWriter{w}, content, make([]byte, copyBuffer))
	if err == nil {
		// The digest covers only m.size bytes, so check that the file has not grown.
		if extra, _ := io.ReadFull(r, make([]byte, 1)); extra > 0 {
			err = ErrDigest
		}
	}

	if errors.Is(err, ErrDigest) {
		return &Error{Reason: BadInput, Name: m.name, Detail: "changed while it was packed", Err: ErrDigest}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", m.name, err)
	}
	return nil
}

func (m packMember) mode() fs.FileMode {
	if m.exec {
		return 0o755
	}
	return 0o644
}

// onlyReader hides WriteTo, and onlyWriter ReadFrom, which would not use the
// buffer that io.CopyBuffer is given.
type onlyReader struct{ io.Reader }
type onlyWriter struct{ io.Writer }

// A countingHash writes to w, and tracks the hash and length of the output.
type countingHash struct {
	w    io.Writer
	hash hash.Hash
	n    int64
}

func (c *countingHash) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.hash.Write(p[:n])
	c.n += int64(n)
	return n, err
}
