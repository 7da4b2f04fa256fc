package publish

import (
	"errors"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// keptReleases is how many of the newest releases are never pruned.
const keptReleases = 10

// signPruned returns the signed feed file. While that exceeds the size limit, it removes old notes and releases one at
// a time, and reports them in f.Notes.
func (f *Folder) signPruned() ([]byte, error) {
	var dropped []string
	for {
		file, err := feed.Sign(f.Feed, f.c.Keys)
		if no := new(api.Refusal); errors.As(err, &no) && no.Reason == reasons.FeedTooLarge {
			if what := f.prune(); what != "" {
				dropped = append(dropped, what)
				continue
			}
			no.Remedy = "unmark required releases that no server needs any more (feed require --undo), " +
				"or withdraw the releases of unused channels"
		}
		if len(dropped) > 0 {
			f.note("the feed is full, so it no longer has %s", strings.Join(dropped, ", "))
		}
		return file, err
	}
}

// A prunePass is one search for something that a full feed can do without. The passes are tried in this order.
type prunePass int

const (
	pruneOldNotes     prunePass = iota // the notes of releases that are not current
	prunePrereleases                   // pre-releases, and the archives of withdrawn releases
	prunePatched                       // releases with a newer patch
	pruneOldReleases                   // all other releases that are not current
	pruneCurrentNotes                  // the remaining notes
)

// prune shrinks an oversized feed by one item, and describes that item. It returns "" if nothing may be removed.
func (f *Folder) prune() string {
	for pass := pruneOldNotes; pass <= pruneCurrentNotes; pass++ {
		for i := len(f.Feed.Releases) - 1; i >= keptReleases; i-- { // the oldest first
			if removed := f.pruneRelease(i, pass); removed != "" {
				return removed
			}
		}
	}
	return ""
}

// pruneRelease removes one item of the release with index i, if pass allows that: its notes, its archives, or the whole
// release. It describes what it has removed, or returns "".
func (f *Folder) pruneRelease(i int, pass prunePass) string {
	release := &f.Feed.Releases[i]
	newer := f.Feed.Releases[:i]

	// A release is current if servers on one of its channels still need it, or it has just been added.
	stillNeeded := release.Withdrawn == "" && newestInChannel(*release, newer)
	current := stillNeeded || release.Version == f.added

	// Notes go first. A current release keeps its notes until the last pass.
	mayDropNotes := !current || pass == pruneCurrentNotes
	if release.Notes != "" && mayDropNotes {
		release.Notes = ""
		return "the notes of " + release.Version
	}

	if current || pass == pruneOldNotes { // a current release can lose only notes, and the first pass takes only notes
		return ""
	}

	// The entry of a withdrawn release stays, to alert servers that run it.
	if release.Withdrawn != "" {
		if len(release.Archives) == 0 {
			return ""
		}
		release.Archives = nil
		return "the archives of the withdrawn " + release.Version
	}

	if !pass.dropsRelease(*release, newer) {
		return ""
	}
	removed := "the release " + release.Version
	f.Feed.Releases = slices.Delete(f.Feed.Releases, i, i+1)
	return removed
}

// dropsRelease reports whether this pass removes all of release, which is neither current nor withdrawn. newer holds
// the releases after it.
func (pass prunePass) dropsRelease(release feed.Release, newer []feed.Release) bool {
	switch {
	case release.Required: // older servers cannot update without it
		return false
	case !release.In(feed.Stable): // a pre-release
		return pass >= prunePrereleases
	case pass == prunePatched:
		return superseded(release, newer)
	}
	return pass == pruneOldReleases
}

// offered reports whether r is neither withdrawn nor paused.
func offered(r feed.Release) bool { return r.Withdrawn == "" && !r.Paused }

// newestInChannel reports whether r has a channel in which no newer release is offered. Servers on that channel still
// need r, so it must not be pruned.
func newestInChannel(r feed.Release, newer []feed.Release) bool {
	return slices.ContainsFunc(r.Channels, func(channel string) bool {
		return !slices.ContainsFunc(newer, func(other feed.Release) bool {
			return slices.Contains(other.Channels, channel) && offered(other)
		})
	})
}

// superseded reports whether newer has a stable release that is still offered, with the same major and minor version as
// r. If so, r is among the first releases to be dropped from a full feed.
func superseded(r feed.Release, newer []feed.Release) bool {
	n, _ := version.Numbers(r.Version)
	return slices.ContainsFunc(newer, func(other feed.Release) bool {
		m, _ := version.Numbers(other.Version)
		return m[0] == n[0] && m[1] == n[1] && other.In(feed.Stable) && offered(other)
	})
}
