package publish

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// compareKeys warns the publisher if servers that install r might be unable to verify later releases. d is the draft
// of r.
func (f *Folder) compareKeys(r feed.Release, d Draft) {
	// Report a signing key that the binary no longer embeds. Only releases with known embedded keys can show that.
	examined := slices.DeleteFunc(slices.Clone(f.Feed.Releases), func(old feed.Release) bool { return old.Keys == nil })
	earlier := predecessors(examined, r)
	for _, old := range earlier {
		if f.losesKey(old, r, d) {
			f.warnOfHazard("the binary of %s does not have the key that signs it, although %s has the key %s built in: "+
				"unless servers now get the key from elsewhere, they will refuse every later release and withdrawal",
				r.Version, old.Version, strings.Join(old.Keys, ", "))
			return
		}
	}

	f.reportNewKeys(r, d, f.establishedKeys(earlier))
}

// establishedKeys returns the signing keys of the oldest of releases, which are sorted newest first.
func (f *Folder) establishedKeys(releases []feed.Release) []string {
	if len(releases) == 0 {
		return nil
	}
	oldest := releases[len(releases)-1]
	if oldest.SigningKeys == nil { // an older publisher wrote the feed
		return slices.Concat(oldest.Keys, f.signers)
	}
	return oldest.SigningKeys
}

// reportNewKeys adds a warning or note for each key that signs r, is not among knownKeys, and is not embedded in the
// binary. d is the draft of r.
func (f *Folder) reportNewKeys(r feed.Release, d Draft, knownKeys []string) {
	embedsKeys := len(r.Keys) > 0 || d.HasKey
	for _, id := range r.SigningKeys {
		if slices.Contains(r.Keys, id) || slices.Contains(knownKeys, id) {
			continue
		}
		if embedsKeys {
			f.warnOfHazard("the binary does not have the key %s, which signs this release: servers trust that key "+
				"only if they get it from elsewhere", id)
		} else if d.Embedded != nil { // the binary was examined
			f.note("the binary has no public key built in: servers must get the key %s from their configuration", id)
		}
	}
}

// losesKey reports whether the binary of old embeds a signing key, and that of r does not. d is the draft of r.
func (f *Folder) losesKey(old, r feed.Release, d Draft) bool {
	if len(old.Keys) == 0 {
		return false
	}
	if len(r.Keys) == 0 {
		return true
	}

	loses := func(signers []string) bool { return overlap(old.Keys, signers) && !overlap(r.Keys, signers) }
	losesArchiveKey := loses(d.Signers)
	losesFeedKey := d.Embedded != nil && loses(f.keyIDs())
	return losesArchiveKey || losesFeedKey
}

// recordKeys stores in r the signing keys, and which of them its binary embeds, if that was examined. The next publish
// compares them, to warn about a binary that has lost its key.
func (f *Folder) recordKeys(r *feed.Release, d Draft) {
	if d.Embedded != nil {
		r.SigningKeys = slices.Compact(slices.Sorted(slices.Values(slices.Concat(d.Signers, f.keyIDs()))))
		r.Keys = slices.DeleteFunc(slices.Clone(d.Embedded), func(id string) bool {
			return !slices.Contains(r.SigningKeys, id)
		})
	}
}

// warnOfLostSigners warns once of each key that has signed the last issue of the feed, and does not sign the next.
func (f *Folder) warnOfLostSigners() {
	if f.signersCompared {
		return
	}
	f.signersCompared = true

	for _, id := range f.signers {
		if !slices.Contains(f.keyIDs(), id) {
			f.warnOfHazard("the key %s does not sign the feed any more: servers that trust no other key stop following it", id)
		}
	}
}
