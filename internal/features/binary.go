package features

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
)

// A Binary is a file whose features are in question.
type Binary struct {
	Path string
	Open func() (io.ReadCloser, error) // replaces Path, for a file in an archive

	Digest string  // as an archive.Digest; if it is "", it is computed when needed
	Probes *Probes // what this process has learned about binaries; may be nil
}

// Supports reports whether b has the feature. It uses the answer that a binary with the same digest gave to a probe.
// Without one, it searches the file for the feature's marker. It never starts the file.
//
// If the file has to be read and cannot be, Supports returns false and the error.
func (b Binary) Supports(feature string) (bool, error) {
	listed, probed := b.probeAnswer()
	if slices.Contains(listed, feature) {
		return true, nil
	}

	marker, hasMarker := markerOf(feature)
	if !hasMarker {
		return false, nil
	}
	if probed && marker.alwaysListed {
		return false, nil
	}
	return b.search(marker)
}

// search reports whether b contains m. Every status asks about the previous binary, so results are cached if the digest
// is known.
func (b Binary) search(m marker) (bool, error) {
	if b.Probes == nil || b.Digest == "" {
		return b.contains(m.text)
	}

	key := searchKey{digest: b.Digest, text: m.text}
	if found, cached := b.Probes.searches.Load(key); cached {
		return found.(bool), nil
	}

	found, err := b.contains(m.text)
	if err != nil {
		return false, err
	}
	b.Probes.searches.Store(key, found)
	return found, nil
}

type searchKey struct{ digest, text string }

// probeAnswer returns the features that b listed in a probe. probed is false if this process has not probed it.
func (b Binary) probeAnswer() (listed []string, probed bool) {
	if b.Probes.isEmpty() { // no need to compute a digest
		return nil, false
	}

	digest, err := b.digest()
	if err != nil {
		return nil, false
	}

	b.Probes.mu.Lock()
	defer b.Probes.mu.Unlock()
	listed, probed = b.Probes.byDigest[digest]
	return listed, probed
}

// Remember stores the features that b has listed in its probe, separated by spaces. b.Probes must not be nil.
func (b Binary) Remember(listed string) {
	digest, err := b.digest()
	if err != nil {
		return // the file is gone, so nobody can start it
	}

	b.Probes.mu.Lock()
	defer b.Probes.mu.Unlock()
	if b.Probes.byDigest == nil {
		b.Probes.byDigest = map[string][]string{}
	}
	b.Probes.byDigest[digest] = strings.Fields(listed)
}

// digest returns b.Digest, or else computes it from the file.
func (b Binary) digest() (string, error) {
	if b.Digest != "" {
		return b.Digest, nil
	}

	r, err := b.open()
	if err != nil {
		return "", err
	}
	defer r.Close()

	hash := sha256.New()
	if _, err := io.Copy(hash, r); err != nil {
		return "", err
	}
	return fmt.Sprintf("sha256:%x", hash.Sum(nil)), nil
}

// open opens the file of b.
func (b Binary) open() (io.ReadCloser, error) {
	if b.Open != nil {
		return b.Open()
	}
	return os.Open(b.Path)
}

// Probes holds the answers of the binaries that one process has probed. The zero value is empty, and is safe for
// concurrent use.
type Probes struct {
	mu       sync.Mutex
	byDigest map[string][]string

	searches sync.Map // searchKey -> bool, for the binaries without an answer
}

// isEmpty reports whether p is nil or has no answers.
func (p *Probes) isEmpty() bool {
	if p == nil {
		return true
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.byDigest) == 0
}

type probesKey struct{}

// WithProbes returns a context that passes p to a restart method, which the application may have wrapped.
func WithProbes(ctx context.Context, p *Probes) context.Context {
	return context.WithValue(ctx, probesKey{}, p)
}

// At returns the binary at path, with the Probes of ctx if it has any: see [WithProbes].
func At(ctx context.Context, path string) Binary {
	probes, _ := ctx.Value(probesKey{}).(*Probes)
	return Binary{Path: path, Probes: probes}
}
