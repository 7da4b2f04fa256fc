package feed

import (
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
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
