package publish

import (
	"path"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// Compare warns about platforms and signing keys that earlier releases had and r lacks, and about newer releases whose
// servers cannot install r. It only warns, since each finding can be intended. It needs only the feed, not the older
// archives. d is the draft of r, or zero if r is only being promoted.
func (f *Folder) Compare(r feed.Release, d Draft) {
	// accounted holds the platforms that need no warning, or have had one.
	accounted := platforms(r)
	// Older publishers listed a directory of assets as a variant. Such a directory is not a lost platform.
	for _, name := range d.Unused {
		accounted = append(accounted, strings.TrimPrefix(path.Dir(name), "bin/"))
	}
	for _, old := range predecessors(f.Feed.Releases, r) {
		lost := slices.DeleteFunc(platforms(old), func(p string) bool { return slices.Contains(accounted, p) })
		accounted = append(accounted, lost...)
		if len(lost) > 0 {
			f.warn("%s has no build for %s, which %s has: those servers stay behind, or get the plain build in place "+
				"of their variant. If that is not intended, do not upload this feed",
				r.Version, strings.Join(lost, ", "), old.Version)
		}
	}

	if r.Keys != nil {
		f.compareKeys(r, d)
	}
	f.compareNewer(r)
}

// compareKeys warns the publisher if servers that install r might be unable to verify later releases. d is the draft
// of r.
func (f *Folder) compareKeys(r feed.Release, d Draft) {
	// Report a signing key that the binary no longer embeds. Only releases with known embedded keys can show that.
	examined := slices.DeleteFunc(slices.Clone(f.Feed.Releases), func(old feed.Release) bool { return old.Keys == nil })
	earlier := predecessors(examined, r)
	for _, old := range earlier {
		if f.losesKey(old, r, d) {
			f.warn("the binary of %s does not have the key that signs it, although %s has the key %s built in: unless "+
				"servers now get the key from elsewhere, they will refuse every later release and withdrawal. If that is "+
				"not intended, do not upload this feed", r.Version, old.Version, strings.Join(old.Keys, ", "))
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
			f.warn("the binary does not have the key %s, which signs this release: servers trust that key only if "+
				"they get it from elsewhere. If that is not intended, do not upload this feed", id)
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

// predecessors returns the releases that servers run when they are offered r: the last one that is still offered in its
// channel, and any withdrawn or paused ones since.
func predecessors(releases []feed.Release, r feed.Release) (all []feed.Release) {
	for _, old := range releases {
		if old.Counter >= r.Counter || !old.In(widestChannel(r)) {
			continue
		}
		all = append(all, old)
		if offered(old) {
			break
		}
	}
	return all
}

// compareNewer adds a warning or note if the feed has releases with a higher counter than r, because servers that have
// installed one of them never install r.
func (f *Folder) compareNewer(r feed.Release) {
	f.warnOfUnfixedWithdrawals(r) // covers the newer releases that are withdrawn

	// Among the releases after r that are not withdrawn, find the oldest, and the oldest in the channel of r.
	var oldest, oldestInChannel *feed.Release
	for _, newer := range f.Feed.Releases { // the highest counter first, so the last match is the oldest
		if newer.Counter <= r.Counter || newer.Withdrawn != "" {
			continue
		}
		oldest = &newer
		if newer.In(widestChannel(r)) {
			oldestInChannel = &newer
		}
	}

	const backport = "%s is a backport. Servers that have installed %s or later never install it. " +
		"Servers that install it still accept %[2]s, which may lack its fix: " +
		"publish the fix for the later versions too, and withdraw the affected ones"
	if oldestInChannel != nil {
		f.warn(backport, r.Version, oldestInChannel.Version)
	} else if oldest != nil {
		f.note(backport, r.Version, oldest.Version) // a newer pre-release is normal
	}
}

// warnOfUnfixedWithdrawals warns of each withdrawn release with a higher counter than r, unless the feed has a fix that
// is newer still. Servers on such a release cannot install r.
func (f *Folder) warnOfUnfixedWithdrawals(r feed.Release) {
	for i, release := range slices.Backward(f.Feed.Releases) { // the oldest first
		if release.Counter <= r.Counter || release.Withdrawn == "" {
			continue
		}

		newerStill := f.Feed.Releases[:i]
		fixes := func(fix feed.Release) bool { return fix.Withdrawn == "" && fix.In(widestChannel(release)) }
		if !slices.ContainsFunc(newerStill, fixes) {
			f.warn("servers that have installed the withdrawn %s never install %s, even after a rollback: publish "+
				"their fix with a version and counter above %[1]s", release.Version, r.Version)
		}
	}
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

// widestChannel returns the release channel in which r reaches the most servers: stable, which every server is offered,
// or else the last channel that r lists.
func widestChannel(r feed.Release) string {
	if len(r.Channels) == 0 || r.In(feed.Stable) {
		return feed.Stable
	}
	return r.Channels[len(r.Channels)-1]
}

// platforms returns the sorted, distinct platforms for which r has an archive.
func platforms(r feed.Release) (all []string) {
	for _, a := range r.Archives {
		all = append(all, a.Platforms...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}
