package archive

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

// A Platform is the target for which a binary was built.
type Platform struct {
	OS      string `json:"os"`                // the operating system, as in GOOS
	Arch    string `json:"arch"`              // the architecture, as in GOARCH
	Variant string `json:"variant,omitempty"` // a free-form build variant, such as "musl"; empty for the default build
}

// String returns os/arch or os/arch/variant, as in the names of an archive.
func (p Platform) String() string {
	s := p.OS + "/" + p.Arch
	if p.Variant != "" {
		s += "/" + p.Variant
	}
	return s
}

// A Manifest is the metadata of a release, stored in manifest.json. That file is listed in sha256sums, so the signature
// covers it.
type Manifest struct {
	// Product is the name of the software. A server accepts only releases of its own product.
	Product string `json:"product"`
	// Version is the version that the release's binaries report.
	Version string `json:"version"`
	// Counter increases with every release, regardless of its version, to prevent downgrades. It is 0 if unset.
	Counter uint64 `json:"counter"`
	// Created is when the release was made, in UTC.
	Created time.Time `json:"created,omitzero"`
	// Expires is the time from which the release is refused, in UTC. Zero means never.
	Expires time.Time `json:"expires,omitzero"`
}

// A File describes one file of a release.
type File struct {
	// Name is the file's path in the archive, without a leading "./".
	Name string `json:"name"`
	// Digest is the digest of the file's content, as listed in sha256sums.
	Digest Digest `json:"digest"`
	// Size is the unpacked size in bytes.
	Size int64 `json:"size"`
	// Platform is the platform that the file's path names. It is zero unless the file is under bin/.
	Platform Platform `json:"platform"`
}

// A Release describes the content of a release archive. It is plain data: unlike a [Verified], it does not prove that
// the archive was checked.
type Release struct {
	// Manifest holds the release's product, version, counter and expiry.
	Manifest Manifest `json:"manifest"`
	// Sums is the digest of the file sha256sums. It identifies the release even if the archive is repacked.
	Sums Digest `json:"sums"`
	// Archive is the digest of the archive file. It is empty if only the metadata was checked.
	Archive Digest `json:"archive"`
	// Size is the size of the archive in bytes.
	Size int64 `json:"size"`
	// Unpacked is the total size of the release's files in bytes.
	Unpacked int64 `json:"unpacked"`
	// Files lists the files in sha256sums, sorted by name.
	Files []File `json:"files"`
	// SignedBy lists the IDs of the trusted keys that have signed the release, in upper-case hexadecimal.
	SignedBy []string `json:"signed_by"`
	// Unsigned is true if the release was accepted without the required signatures.
	Unsigned bool `json:"unsigned"`
}

// For returns the release's files for platform p, by base name. The files of p's variant take precedence over those of
// the default build. The map is empty if there are none.
func (r Release) For(p Platform) map[string]File {
	plain := p
	plain.Variant = ""
	files := make(map[string]File)
	for _, build := range []Platform{plain, p} {
		for _, f := range r.Files {
			if f.Platform == build && f.Platform != (Platform{}) {
				files[path.Base(f.Name)] = f
			}
		}
	}
	return files
}

// Program looks up a binary for platform p. It tries the given base names in order, and reports whether one was found.
func (r Release) Program(p Platform, names ...string) (File, bool) {
	files := r.For(p)
	for _, name := range names {
		if f, ok := files[name]; ok {
			return f, true
		}
	}
	return File{}, false
}

// Platforms returns the platforms for which the release has files, sorted by name.
func (r Release) Platforms() []Platform {
	var all []Platform
	for _, f := range r.Files {
		if f.Platform != (Platform{}) && !slices.Contains(all, f.Platform) {
			all = append(all, f.Platform)
		}
	}
	slices.SortStableFunc(all, func(a, b Platform) int { return strings.Compare(a.String(), b.String()) })
	return all
}

// Blobs returns the digests of all blobs that a [Store] holds for this release, without duplicates: the archive,
// sha256sums and the files.
func (r Release) Blobs() []Digest {
	var all []Digest
	add := func(d Digest) {
		if d != "" && !slices.Contains(all, d) {
			all = append(all, d)
		}
	}
	add(r.Archive)
	add(r.Sums)
	for _, f := range r.Files {
		add(f.Digest)
	}
	return all
}

// platformOf returns the platform that a path under bin/ names, or the zero Platform for other paths.
func platformOf(name string) (Platform, error) {
	parts := strings.Split(name, "/")
	switch {
	case parts[0] != "bin":
		return Platform{}, nil
	case len(parts) == 4:
		return Platform{OS: parts[1], Arch: parts[2]}, nil
	case len(parts) == 5:
		return Platform{OS: parts[1], Arch: parts[2], Variant: parts[3]}, nil
	}
	return Platform{}, refuse(BadLayout, name, "is not bin/<os>/<arch>/<name> or bin/<os>/<arch>/<variant>/<name>")
}

// checkHasBinary returns an error unless the release has a binary for p with one of the given names.
func (r Release) checkHasBinary(p Platform, names []string) error {
	files := r.For(p)
	if len(files) == 0 {
		var have []string
		for _, other := range r.Platforms() {
			have = append(have, other.String())
		}
		return refuse(NoPlatform, "", "it has nothing for "+p.String()+"; it has binaries for "+cmp.Or(strings.Join(have, ", "), "no platform"))
	}
	if _, ok := r.Program(p, names...); ok {
		return nil
	}
	var wanted []string
	for _, name := range names {
		wanted = append(wanted, quoteName(name))
	}
	return refuse(NoProgram, "", fmt.Sprintf("it has no binary %s for %s, only %s",
		strings.Join(wanted, " or "), p, strings.Join(slices.Sorted(maps.Keys(files)), ", ")))
}
