package archive

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"slices"
)

// A Head holds the metadata of an archive: its checksums, signatures, manifest and file sizes. It is enough for
// [Policy.CheckHead] to check a release before its files are transferred.
type Head struct {
	Sums       []byte            `json:"sums"`       // the exact content of the file sha256sums
	Signatures map[string][]byte `json:"signatures"` // the content of each *.minisig file, by name
	Manifest   []byte            `json:"manifest"`   // the content of manifest.json, or nil if there is none
	Sizes      map[string]int64  `json:"sizes"`      // bytes per file, except for sha256sums and its signatures
	Size       int64             `json:"size"`       // the size of the whole archive in bytes
}

// Verified is a release that has passed [Check], together with the store that holds its files. Only Check can create a
// non-zero Verified.
type Verified struct {
	release Release
	store   Opener
}

// readHeadLimit limits the unpacked size of an archive that is read without a Policy.
const readHeadLimit = 64 << 30

// ReadHead checks the entries of the archive in r, and returns its metadata without storing any files. It detects
// the format, zip or gzip-compressed tar, from the content. If the archive is refused, the error is an [*Error].
func ReadHead(r io.ReaderAt, size int64) (Head, error) {
	c, err := scan(r, size, readHeadLimit)
	if err != nil {
		return Head{}, err
	}
	return headOf(c, size)
}

// headOf collects the metadata of a scanned archive of the given size: the checksums, signatures, manifest and file
// sizes that a Policy checks. It refuses an archive without sha256sums.
func headOf(c *container, size int64) (Head, error) {
	h := Head{Signatures: make(map[string][]byte), Sizes: make(map[string]int64), Size: size}

	// Sizes gets the files that sha256sums must list: all except sha256sums itself and its signatures.
	for _, e := range c.files {
		content := c.heads[e.name] // nil unless e is a metadata file
		switch {
		case e.name == SumsName:
			h.Sums = content
		case isSignatureName(e.name):
			h.Signatures[e.name] = content
		case e.name == ManifestName:
			h.Manifest = content
			h.Sizes[e.name] = e.size
		default:
			h.Sizes[e.name] = e.size
		}
	}

	if h.Sums == nil {
		return Head{}, refuse(NoSums, "", "there is no "+SumsName+" at the top of the archive, nor in a folder that holds all of it")
	}
	h.dropLitter()
	return h, nil
}

// Check verifies the archive with digest d in s against the policy p, and unpacks it into s. The error is an [*Error]
// if the archive is refused, and wraps [fs.ErrNotExist] if it is missing. Check may be repeated.
//
// It stores sha256sums and every file that s does not have yet. A stored blob of the right size counts as present,
// since its content is verified whenever it is read.
//
// After an error, the files that this call has unpacked are deleted, so do not run concurrent calls for releases that
// share files. The archive itself stays in the store.
func Check(ctx context.Context, s Store, d Digest, p Policy) (Verified, error) {
	release, err := check(ctx, s, d, p)
	if err == nil {
		return Verified{release: release, store: s}, nil
	}
	// A refusal is returned as it is, unless the cleanup has added errors to it.
	if refusal, ok := asError(err); ok && err == error(refusal) {
		return Verified{}, err
	}
	return Verified{}, fmt.Errorf("archive: check %s: %w", d, err)
}

// check implements Check: it scans the archive, applies the policy, unpacks the files, and checks each platform's
// binary.
func check(ctx context.Context, s Store, d Digest, p Policy) (Release, error) {
	p, err := p.complete()
	if err != nil {
		return Release{}, err
	}

	src, size, err := openAt(ctx, s, d)
	if err != nil {
		return Release{}, err
	}
	defer src.Close()
	if err := p.checkSize(size); err != nil {
		return Release{}, err
	}

	scanned, err := scan(src, size, p.MaxUnpacked)
	if err != nil {
		return Release{}, err
	}
	head, err := headOf(scanned, size)
	if err != nil {
		return Release{}, err
	}

	// Nothing is written to the store before the policy has accepted the metadata.
	release, err := p.CheckHead(head)
	if err != nil {
		return Release{}, err
	}
	release.Archive = d

	// From here on, each failure calls undo to clean up the files that were unpacked.
	unpacking := unpacker{store: s, archive: d, container: scanned, release: release}
	if err := unpacking.unpack(ctx, head.Sums, p.Room); err != nil {
		return Release{}, unpacking.undo(ctx, err)
	}

	for _, platform := range p.Platforms {
		binary, _ := release.Program(platform, p.names()...) // CheckHead has found it
		if err := checkStoredBinary(ctx, s, platform, binary); err != nil {
			return Release{}, unpacking.undo(ctx, err)
		}
	}
	return release, nil
}

// Release returns the description of the verified release. The caller may modify the result.
func (v Verified) Release() Release {
	r := v.release
	r.Files = slices.Clone(r.Files)
	r.SignedBy = slices.Clone(r.SignedBy)
	return r
}

// IsZero reports whether v is the zero value, rather than the result of a successful [Check].
func (v Verified) IsZero() bool { return v.store == nil }

// Open returns the content and size of the named file of the release. The content is verified against the signed digest
// as it is read: see [Opener].
func (v Verified) Open(ctx context.Context, name string) (io.ReadSeekCloser, int64, error) {
	if v.IsZero() {
		return nil, 0, fmt.Errorf("archive: open %s: the release was not checked: %w", quoteName(name), fs.ErrInvalid)
	}
	i := slices.IndexFunc(v.release.Files, func(f File) bool { return f.Name == name })
	if i < 0 {
		return nil, 0, fmt.Errorf("archive: open %s: not in the release: %w", quoteName(name), fs.ErrNotExist)
	}
	return v.store.Open(ctx, v.release.Files[i].Digest)
}
