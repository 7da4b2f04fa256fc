package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// DefaultMaxSize is the default of [Policy.MaxSize], in bytes.
const DefaultMaxSize = 512 << 20

// defaultMaxUnpacked is the default of Policy.MaxUnpacked, in bytes.
const defaultMaxUnpacked = 1 << 30

// clockSkew is how far in the future a release's creation time may be before the release is refused.
const clockSkew = 24 * time.Hour

// A Policy defines which release archives [Check] accepts. The zero Policy accepts none.
type Policy struct {
	// Product is the product name that the manifest must have. An archive without a manifest counts as this product.
	Product string
	// Program is the base name of the server binary. The archive must contain bin/<platform>/<Program>.
	Program string
	// Names lists alternative base names of the server binary, which are tried in order after Program.
	Names []string
	// Platforms lists the platforms for which the archive must have a binary, of the same variant or the default build.
	Platforms []Platform
	// Keys lists the public keys that are trusted to sign releases.
	Keys []PublicKey
	// Threshold is the number of distinct trusted keys that must have signed. Zero means 1, and a negative value is an
	// error.
	Threshold int
	// AllowUnsigned accepts archives that lack the required signatures. A malformed signature, or an invalid one for a
	// trusted key, is still refused.
	AllowUnsigned bool
	// Floor is the lowest release counter ([Manifest.Counter]) that is accepted, to prevent downgrades. Zero accepts
	// all.
	Floor uint64
	// MaxSize limits the size of the archive in bytes. Zero means 512 MiB.
	MaxSize int64
	// MaxUnpacked limits the total size of the unpacked files in bytes. Zero means 1 GiB.
	MaxUnpacked int64
	// Now is the time against which expiry is checked. Zero means the current time.
	Now time.Time
	// AnyTime skips the checks of the creation and expiry times. Use it for a release that is only stored for now, and
	// call [Policy.Admit] without it before installing.
	AnyTime bool

	// Room, if set, checks that the store has enough free space for the files to unpack. [Check] calls it after
	// accepting a release and before unpacking anything. If Room returns an error, nothing is written, and the error of
	// Check wraps it.
	Room func(context.Context, Unpacking) error
}

// Unpacking describes the data that [Check] is about to add to a store, so that [Policy.Room] can check the free space.
type Unpacking struct {
	// Release is the release that is about to be unpacked.
	Release Release
	// Bytes is the total size of the files that the store does not have yet.
	Bytes int64
	// Files is the number of files that the store does not have yet.
	Files int
}

// complete returns p with its defaults filled in. It refuses an incomplete or inconsistent policy, which might accept
// more than intended.
func (p Policy) complete() (Policy, error) {
	bad := func(detail string) (Policy, error) {
		return Policy{}, refuse(BadPolicy, "", "the policy "+detail)
	}
	switch {
	case p.Threshold < 0:
		return bad(fmt.Sprintf("has the threshold %d", p.Threshold))
	case p.Product == "":
		return bad("names no product")
	case p.Program == "" || strings.Contains(p.Program, "/"):
		return bad("names no binary by its base name")
	case len(p.Platforms) == 0:
		return bad("names no platform")
	case p.MaxSize < 0 || p.MaxUnpacked < 0:
		return bad("has a negative limit")
	case len(p.Keys) == 0 && !p.AllowUnsigned:
		return Policy{}, refuse(NoKeys, "", "no key is configured that could have signed it")
	}

	keyCount, ok := countDistinctKeys(p.Keys)
	if !ok {
		return bad("has an empty key, or two keys with one id")
	}
	p.Threshold = max(p.Threshold, 1)
	if p.Threshold > keyCount && !p.AllowUnsigned {
		return bad(fmt.Sprintf("requires %d keys, but has %d", p.Threshold, keyCount))
	}

	p.MaxSize = cmp.Or(p.MaxSize, DefaultMaxSize)
	p.MaxUnpacked = cmp.Or(p.MaxUnpacked, defaultMaxUnpacked)
	if p.Now.IsZero() {
		p.Now = time.Now()
	}
	return p, nil
}

// countDistinctKeys returns the number of keys, in which a key that is listed twice counts once. ok is false if a key
// is empty, or if two different keys have the same ID.
func countDistinctKeys(keys []PublicKey) (count int, ok bool) {
	keysByID := make(map[string]PublicKey)
	for _, key := range keys {
		other, seen := keysByID[key.id]
		conflicts := seen && other != key
		if key.IsZero() || conflicts {
			return 0, false
		}
		keysByID[key.id] = key
	}
	return len(keysByID), true
}

// names returns the base names that the server binary may have in an archive, in order of preference.
func (p Policy) names() []string { return append([]string{p.Program}, p.Names...) }

func (p Policy) checkSize(size int64) error {
	if size < 0 || size > p.MaxSize {
		return tooLarge(LimitSize, "", fmt.Sprintf("it has %d bytes, more than the %d allowed", size, p.MaxSize))
	}
	return nil
}

// CheckHead checks an archive's metadata against p, without needing its files: signatures, manifest, counter, expiry,
// platforms and declared sizes. h may come from an untrusted source. A refusal is an [*Error].
func (p Policy) CheckHead(h Head) (Release, error) {
	p, err := p.complete()
	if err != nil {
		return Release{}, err
	}

	if err := p.checkSize(h.Size); err != nil {
		return Release{}, err
	}
	if len(h.Sums) == 0 {
		return Release{}, refuse(NoSums, "", "there is no "+SumsName+", or it is empty")
	}
	if len(h.Sums) > maxSums {
		return Release{}, refuse(TooLarge, SumsName, fmt.Sprintf("has more than %d bytes", maxSums))
	}

	// The signatures come first, because everything else relies on sha256sums.
	release := Release{Sums: DigestOf(h.Sums), Size: h.Size}
	release.SignedBy, release.Unsigned, err = p.checkSigned(h)
	if err != nil {
		return Release{}, err
	}

	sums, err := parseSums(h.Sums)
	if err != nil {
		return Release{}, err
	}
	release.Files, release.Unpacked, err = p.files(sums, h.Sizes)
	if err != nil {
		return Release{}, err
	}
	release.Manifest, err = p.manifest(sums, h)
	if err != nil {
		return Release{}, err
	}

	for _, platform := range p.Platforms {
		if err := release.checkHasBinary(platform, p.names()); err != nil {
			return Release{}, err
		}
	}
	return release, nil
}

// checkSigned verifies the signatures in h, and returns the IDs of the trusted keys that have signed. Fewer of those
// than p.Threshold is an error, unless p allows unsigned archives, in which case unsigned is true.
func (p Policy) checkSigned(h Head) (signed []string, unsigned bool, err error) {
	if len(h.Signatures) > maxSignatures {
		return nil, false, refuse(TooManyFiles, "", fmt.Sprintf("there are more than %d signatures", maxSignatures))
	}

	signed, unknown, err := verifySignatures(h.Sums, h.Signatures, p.Keys)
	if err != nil {
		return nil, false, err
	}

	switch {
	case len(signed) >= p.Threshold:
		return signed, false, nil
	case p.AllowUnsigned:
		// Too few trusted signatures are as good as none, since anyone could remove them.
		return signed, true, nil
	case len(h.Signatures) == 0:
		return nil, false, refuse(Unsigned, "", "it is not signed")
	case len(signed) == 0:
		detail := "it is signed by " + strings.Join(unknown, ", ") +
			", which is not trusted here; trusted: " + p.keyIDs()
		return nil, false, refuse(UnknownKey, "", detail)
	}
	detail := fmt.Sprintf("%d trusted keys have signed it (%s), %d are required",
		len(signed), strings.Join(signed, ", "), p.Threshold)
	return nil, false, refuse(ThresholdUnmet, "", detail)
}

func (p Policy) keyIDs() string {
	var ids []string
	for _, k := range p.Keys {
		ids = append(ids, k.id)
	}
	return strings.Join(ids, ", ")
}

// files matches the lines of sha256sums with the sizes of the archive's files, and returns the sorted files and their
// total size. It refuses missing and unlisted files, and a total above MaxUnpacked.
func (p Policy) files(sums []sum, sizes map[string]int64) (files []File, unpacked int64, err error) {
	for _, s := range sums {
		size, ok := sizes[s.name]
		if !ok {
			return nil, 0, refuse(FileMissing, s.name, "is listed in "+SumsName+", but not in the archive")
		}
		if size < 0 || size > p.MaxUnpacked-unpacked {
			detail := fmt.Sprintf("this file of %d bytes takes the unpacked size over the limit of %d",
				size, p.MaxUnpacked)
			return nil, 0, tooLarge(LimitUnpacked, s.name, detail)
		}
		unpacked += size

		platform, err := platformOf(s.name)
		if err != nil {
			return nil, 0, err
		}
		files = append(files, File{Name: s.name, Digest: s.digest, Size: size, Platform: platform})
	}
	slices.SortStableFunc(files, func(a, b File) int { return strings.Compare(a.Name, b.Name) })

	// Every listed file exists, so equal counts mean that no file is unlisted.
	if len(sizes) == len(files) {
		return files, unpacked, nil
	}

	// The archive has more files than sha256sums lists. Report the first by name, since a map has no order.
	var unlisted []string
	for name := range sizes {
		if !slices.ContainsFunc(files, func(f File) bool { return f.Name == name }) {
			unlisted = append(unlisted, name)
		}
	}
	return nil, 0, refuse(FileNotListed, slices.Min(unlisted), "is in the archive, but not listed in "+SumsName)
}

// manifest verifies and parses the manifest in h, and checks it against p. An archive without one gets a Manifest that
// has only the product.
func (p Policy) manifest(sums []sum, h Head) (Manifest, error) {
	i := slices.IndexFunc(sums, func(s sum) bool { return s.name == ManifestName })
	if i < 0 {
		m := Manifest{Product: p.Product}
		return m, p.admit(m)
	}
	if DigestOf(h.Manifest) != sums[i].digest || h.Sizes[ManifestName] != int64(len(h.Manifest)) {
		return Manifest{}, &Error{Reason: DigestMismatch, Name: ManifestName, Detail: "is not what " + SumsName + " says", Err: ErrDigest}
	}
	m, err := parseManifest(h.Manifest)
	if err != nil {
		return Manifest{}, err
	}
	return m, p.admit(m)
}

// Admit checks whether a previously verified release may still be installed. It repeats the checks whose result may
// have changed: expiry, and the counter against [Policy.Floor]. A refusal is an [*Error].
func (p Policy) Admit(r Release) error {
	p, err := p.complete()
	if err != nil {
		return err
	}
	return p.admit(r.Manifest)
}

// admit returns an error if the manifest m describes a release that p forbids: one of another product, a downgrade (its
// release counter is below the minimum, p.Floor), or one outside its validity period.
func (p Policy) admit(m Manifest) error {
	switch {
	case m.Product != p.Product:
		return refuse(WrongProduct, "", fmt.Sprintf("it is a release of %q, not of %q", m.Product, p.Product))
	case m.Counter < p.Floor:
		return downgradeError(m, p.Floor)
	case p.AnyTime:
		return nil
	case !m.Expires.IsZero() && !p.Now.Before(m.Expires):
		return refuse(Expired, "", "it expired on "+m.Expires.Format(time.RFC3339)+"; the time is "+p.Now.UTC().Format(time.RFC3339)+" here")
	case m.Created.After(p.Now.Add(clockSkew)):
		return refuse(NotYetValid, "", "it was made on "+m.Created.Format(time.RFC3339)+"; the time is "+p.Now.UTC().Format(time.RFC3339)+" here")
	}
	return nil
}

// downgradeError returns the error that refuses a release as a downgrade. The counter increases with each release, and
// that of m is missing or below floor, the lowest one accepted.
func downgradeError(m Manifest, floor uint64) *Error {
	no := fmt.Sprintf("releases with a counter below %d are no longer accepted here", floor)
	switch {
	case m.Version == "":
		return refuse(RolledBack, ManifestName, "is missing, and with it the counter of the release; "+no)
	case m.Counter == 0:
		return refuse(RolledBack, ManifestName, "gives the release no counter; "+no)
	}
	return refuse(RolledBack, "", fmt.Sprintf("its counter is %d; %s", m.Counter, no))
}
