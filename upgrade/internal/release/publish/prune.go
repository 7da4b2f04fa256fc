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

// prune shrinks an oversized feed by one item, and describes that item. Old release notes go first, then pre-releases
// and the archives of withdrawn releases, then releases with a newer patch, then other old releases. It returns "" if
// nothing may be removed.
func (f *Folder) prune() string {
	const notes, prereleases, patched, others, remainingNotes = 0, 1, 2, 3, 4 // the passes
	all := f.Feed.Releases
	for pass := notes; pass <= remainingNotes; pass++ {
		for i := len(all) - 1; i >= keptReleases; i-- {
			r := &all[i]
			newer := all[:i]
			current := r.Version == f.added || r.Withdrawn == "" && newestInChannel(*r, newer)
			switch {
			case r.Notes != "" && (!current || pass == remainingNotes):
				r.Notes = ""
				return "the notes of " + r.Version
			case pass == notes, current:
			case r.Withdrawn != "" && len(r.Archives) > 0: // its entry stays, to alert servers that run it
				r.Archives = nil
				return "the archives of the withdrawn " + r.Version
			case r.Withdrawn != "", r.Required:
			case !r.In(feed.Stable), pass == patched && superseded(*r, newer), pass == others:
				dropped := "the release " + r.Version
				f.Feed.Releases = slices.Delete(all, i, i+1)
				return dropped
			}
		}
	}
	return ""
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
