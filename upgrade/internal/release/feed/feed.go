package feed

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/lazy"
	"github.com/leaderlast/leaderlast/internal/stable"
	"github.com/leaderlast/leaderlast/internal/version"
)

const (
	Format  = 1
	MaxSize = 128 << 10 // maximum size of the file, in bytes
	Suffix  = ".feed"   // the file name is the product name with this suffix
	Stable  = "stable"  // the channel that every server follows

	MaxRollout = 90 * 24 * time.Hour
	maxCounter = 1 << 53 // as in a manifest
)

// A Feed lists the releases of a product.
type Feed struct {
	Format  int       `json:"feed"`
	Product string    `json:"product"`
	Serial  uint64    `json:"serial"` // grows with every change
	Issued  time.Time `json:"issued"`
	Expires time.Time `json:"expires"`

	// CounterBase is added to the counter that is derived from a version. It is nil if the maintainer sets each counter
	// explicitly.
	CounterBase *uint64 `json:"counter_base,omitempty"`

	Releases []Release `json:"releases"` // the highest counter first
}

// A Release is one version in a Feed.
type Release struct {
	Version      string    `json:"version"`
	Counter      uint64    `json:"counter"`
	Published    time.Time `json:"published"` // the start of its rollout
	Channels     []string  `json:"channels"`
	Notes        string    `json:"notes,omitempty"`
	RolloutHours float64   `json:"rollout_hours,omitempty"`
	Required     bool      `json:"required,omitempty"` // no server may skip it
	Commit       bool      `json:"commit,omitempty"`   // it must also be committed before a later release
	Paused       bool      `json:"paused,omitempty"`
	Withdrawn    string    `json:"withdrawn,omitempty"` // the reason for withdrawal; "" if not withdrawn
	Archives     []Archive `json:"archives"`

	// Keys are the IDs of the signing keys that the binary embeds, for the next publish to compare. They grant no
	// trust. Empty means none, and nil that it is not known.
	Keys []string `json:"embedded_keys,omitzero"`
	// SigningKeys are the IDs of the keys that publish searched the binary for; nil if that is not known.
	SigningKeys []string `json:"signing_keys,omitzero"`
}

// An Archive is one file of a Release.
type Archive struct {
	Platforms []string `json:"platforms"`
	Path      string   `json:"path"`          // relative to the feed
	URL       string   `json:"url,omitempty"` // fallback location if Path fails
	Size      int64    `json:"size"`
	SHA256    string   `json:"sha256"`
}

// Digest returns the SHA-256 digest of the archive file.
func (a Archive) Digest() archive.Digest { return archive.Digest("sha256:" + a.SHA256) }

// supports reports whether a has a binary for platform, which is os/arch or os/arch/variant. The plain os/arch build
// supports every variant.
func (a Archive) supports(platform string) bool {
	parts := strings.Split(platform, "/")
	return slices.Contains(a.Platforms, platform) || slices.Contains(a.Platforms, strings.Join(parts[:min(2, len(parts))], "/"))
}

// For returns the smallest archive that has binaries for all of platforms.
func (r Release) For(platforms []string) (best Archive, ok bool) {
	for _, a := range r.Archives {
		lacksPlatform := slices.ContainsFunc(platforms, func(p string) bool { return !a.supports(p) })
		if lacksPlatform {
			continue
		}
		if !ok || a.Size < best.Size {
			best = a
			ok = true
		}
	}
	return best, ok
}

// In reports whether a server that follows channel is offered r. Stable releases are offered in every channel.
func (r Release) In(channel string) bool {
	return slices.Contains(r.Channels, Stable) || slices.Contains(r.Channels, channel)
}

// Rollout returns the duration of the phased rollout, after which every cluster is offered r.
func (r Release) Rollout() time.Duration { return time.Duration(r.RolloutHours * float64(time.Hour)) }

// Find returns the release of a version, with or without a v in front; nil if there is none. f may be nil.
func (f *Feed) Find(want string) *Release {
	if f == nil {
		return nil
	}
	for i, r := range f.Releases {
		if version.Same(r.Version, want) {
			return &f.Releases[i]
		}
	}
	return nil
}

var (
	word    = lazy.Regexp(`^[!-~]{1,128}$`)
	channel = lazy.Regexp(`^[a-z0-9][a-z0-9.-]{0,31}$`)
	path    = lazy.Regexp(`^[A-Za-z0-9._+/-]{1,400}$`)
)

// CheckChannel returns an error if name is not a valid channel name.
func CheckChannel(name string) error {
	if !channel().MatchString(name) {
		return fmt.Errorf("the channel %.40q must be at most 32 lower-case letters, digits, dots and hyphens", name)
	}
	return nil
}

// normalize sorts the releases by descending counter and sanitizes their texts. It returns an error for the first
// invalid or duplicate value.
func (f *Feed) normalize() error {
	validSerial := 0 < f.Serial && f.Serial <= maxCounter
	if !word().MatchString(f.Product) || !validSerial || f.Expires.IsZero() {
		return errors.New("its product, serial or expiry is missing or not valid")
	}

	stable.Sort(f.Releases, func(a, b Release) int { return cmp.Compare(b.Counter, a.Counter) })
	versions := map[string]bool{}
	for i := range f.Releases {
		r := &f.Releases[i]
		if err := r.normalize(); err != nil {
			return fmt.Errorf("release %.130q: %w", r.Version, err)
		}

		plain := strings.TrimPrefix(r.Version, "v")
		sameCounter := i > 0 && f.Releases[i-1].Counter == r.Counter // the sort has made equal counters adjacent
		if versions[plain] || sameCounter {
			return fmt.Errorf("release %s: another one has the same version or counter", r.Version)
		}
		versions[plain] = true
	}
	return nil
}

// normalize validates r, and removes control characters from its texts.
func (r *Release) normalize() error {
	switch {
	case !word().MatchString(r.Version):
		return errors.New("the version is not valid")
	case r.Counter == 0 || r.Counter > maxCounter:
		return fmt.Errorf("its counter is %d", r.Counter)
	case r.RolloutHours < 0 || r.RolloutHours > MaxRollout.Hours():
		return fmt.Errorf("its rollout takes %v hours", r.RolloutHours)
	}

	for _, name := range r.Channels {
		if err := CheckChannel(name); err != nil {
			return err
		}
	}
	for _, a := range r.Archives {
		if err := a.check(); err != nil {
			return err
		}
	}

	r.Notes = PlainText(r.Notes)
	if r.Withdrawn != "" {
		// The reason must stay non-empty, or the release would no longer be withdrawn.
		oneLine := strings.Join(strings.Fields(PlainText(r.Withdrawn)), " ")
		r.Withdrawn = cmp.Or(oneLine, "no reason is given")
	}
	return nil
}

// check validates the path, URL, size and digest of a.
func (a Archive) check() error {
	if !path().MatchString(a.Path) || !fs.ValidPath(a.Path) || a.Path == "." {
		return fmt.Errorf("the path %.80q is not a file in or below the feed's directory", a.Path)
	}
	if a.URL != "" && !isWebURL(a.URL) {
		return fmt.Errorf("%.80q is not an http or https URL", a.URL)
	}
	if a.Size <= 0 || a.Size > 4<<30 || !a.Digest().Valid() {
		return fmt.Errorf("size or digest of %s is not valid", a.Path)
	}
	return nil
}

// isWebURL reports whether text is an http or https URL with a host.
func isWebURL(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "https" || u.Scheme == "http"
}

// PlainText returns s without the non-printing characters that could control a terminal or reorder the text. Inner
// newlines are kept.
func PlainText(s string) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		switch {
		case r == '\n':
			return r
		case r == '\t', unicode.Is(unicode.Zs, r):
			return ' '
		case !unicode.IsPrint(r):
			return -1
		}
		return r
	}, s))
}
