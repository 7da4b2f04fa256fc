package autoupdate

import (
	"errors"
	"maps"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

var errNoDir = errors.New("there is no directory for it: set FeedOptions.Dir")

// accept verifies a feed from the source or from another member, and stores it unless it is older than the current one.
// For a feed from a member, peerSeen holds the times at which that member first saw each release. updateFirstSeen later
// adds the missing times. The error is an *api.Refusal.
func (f *Follower) accept(file []byte, peerSeen map[string]time.Time) error {
	incoming, err := feed.Open(file, f.c.Product, f.c.Keys)
	if err != nil {
		return err
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.loadLocal()
	if f.signed != nil { // the current feed
		if err := incoming.Follows(f.signed, statePath(f.c.Dir)); err != nil {
			return err
		}
	}

	mergedSeen := f.mergeSeen(incoming, peerSeen)
	sameFeed := f.signed != nil && f.signed.Serial == incoming.Serial
	if sameFeed && f.stored && maps.Equal(mergedSeen, f.local.Seen) { // the state file is up to date
		return nil
	}
	f.signed = incoming
	f.local.File = incoming.File
	f.local.Seen = mergedSeen
	f.stored = f.saveLocal() == nil
	return nil
}
