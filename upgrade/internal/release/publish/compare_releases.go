package publish

import (
	"path"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// Compare warns about platforms and signing keys that earlier releases had and r lacks, and about newer releases whose
// servers cannot install r. Each finding can be intended, so it leaves the decision to Confirm. It needs only the
// feed, not the older archives. d is the draft of r, or zero if r is only being promoted.
func (f *Folder) Compare(r feed.Release, d Draft) {
	f.warnOfLostPlatforms(r, d)
	if r.Keys != nil {
		f.compareKeys(r, d)
	}
	f.compareNewer(r)
}

// warnOfLostPlatforms warns once about each platform that an earlier release had and r lacks. d is the draft of r.
func (f *Folder) warnOfLostPlatforms(r feed.Release, d Draft) {
	// accounted holds the platforms that need no warning, or have had one.
	accounted := append(platforms(r), unusedAssetDirs(d)...)
	for _, old := range predecessors(f.Feed.Releases, r) {
		lost := slices.DeleteFunc(platforms(old), func(p string) bool { return slices.Contains(accounted, p) })
		accounted = append(accounted, lost...)
		if len(lost) > 0 {
			f.warnOfHazard("%s has no build for %s, which %s has: those servers stay behind, or get the plain build "+
				"in place of their variant", r.Version, strings.Join(lost, ", "), old.Version)
		}
	}
}

// unusedAssetDirs returns the directories of the unused files of d, named like platforms. Older publishers listed a
// directory of assets as a variant, and such a directory is not a lost platform.
func unusedAssetDirs(d Draft) (dirs []string) {
	for _, name := range d.Unused {
		dirs = append(dirs, strings.TrimPrefix(path.Dir(name), "bin/"))
	}
	return dirs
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

	// Find the release that follows r most closely: once in any channel, and once in the channel of r.
	var next, nextInChannel *feed.Release
	for _, newer := range f.Feed.Releases { // the counters descend, so the last match is the closest
		if newer.Counter <= r.Counter || newer.Withdrawn != "" {
			continue
		}
		next = &newer
		if newer.In(widestChannel(r)) {
			nextInChannel = &newer
		}
	}

	const backport = "%s is a backport. Servers that have installed %s or later never install it. " +
		"Servers that install it still accept %[2]s, which may lack its fix: " +
		"publish the fix for the later versions too, and withdraw the affected ones"
	if nextInChannel != nil {
		f.warn(backport, r.Version, nextInChannel.Version)
	} else if next != nil {
		// Only other channels have a newer release. That is normal for pre-releases, so a note is enough.
		f.note(backport, r.Version, next.Version)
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
