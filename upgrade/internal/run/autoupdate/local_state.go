package autoupdate

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// localState is the content of this machine's state file. It is not in the journal, because a server in a container
// may be unable to write that.
type localState struct {
	File      []byte               `json:"file"`       // the newest feed that was seen
	Seen      map[string]time.Time `json:"seen"`       // as firstSeen returns it
	CheckedAt time.Time            `json:"checked_at"` // when the source last returned a valid feed
	Notified  []string             `json:"notified"`   // IDs of the latest notices
}

func statePath(dir string) string { return filepath.Join(dir, "feed.json") }

// loadLocal brings the cached feed in line with this machine's state file, which holds the newest feed seen here. Only
// the first call reads the file. The caller holds f.mu.
func (f *Follower) loadLocal() {
	f.discardFeedIfFileDeleted()
	if f.loaded || f.c.Dir == "" { // an earlier call has read the file, or there is none
		return
	}

	f.loaded = true
	if err := f.readLocal(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.c.Log.Warn("cannot use the last seen feed, discarding its serial", "file", statePath(f.c.Dir), "error", err)
		f.local = localState{Notified: f.local.Notified}
	}
	f.own.CheckedAt = f.local.CheckedAt
	f.stored = f.signed != nil // readLocal has set f.signed if the file holds a feed
}

// discardFeedIfFileDeleted discards the cached feed if an operator has deleted the state file that held it. The caller
// holds f.mu.
func (f *Follower) discardFeedIfFileDeleted() {
	_, err := os.Stat(statePath(f.c.Dir))
	if f.stored && errors.Is(err, fs.ErrNotExist) {
		f.signed = nil
		f.local.File = nil
		f.stored = false
		f.etag = ""
	}
}

// readLocal reads the state file into f.local, and its verified feed into f.signed. The caller holds f.mu.
func (f *Follower) readLocal() error {
	data, err := os.ReadFile(statePath(f.c.Dir))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, &f.local); err != nil {
		return err
	}
	if len(f.local.File) == 0 {
		return nil
	}
	f.signed, err = feed.Open(f.local.File, f.c.Product, f.c.Keys)
	return err
}

// saveLocal writes this machine's state file, so that the newest feed and the list of sent notifications survive a
// restart. The caller holds f.mu.
func (f *Follower) saveLocal() error {
	if f.c.Dir == "" {
		return errNoDir
	}
	data, err := json.Marshal(f.local)
	if err == nil {
		err = durable.MkdirAll(f.c.Dir)
	}
	if err == nil {
		err = durable.WriteFile(statePath(f.c.Dir), data, 0o600)
	}
	if err != nil {
		f.c.Log.Warn("cannot store the feed, the next start forgets its serial", "error", err)
	}
	return err
}

// Withdrawn returns the maintainer's reason for withdrawing version, or "" if it is not known to be withdrawn.
func (f *Follower) Withdrawn(version string) string {
	known, _ := f.currentFeed()
	if release := known.Find(version); release != nil {
		return release.Withdrawn
	}
	return ""
}

// currentFeed returns the newest feed that this member has, or nil, and the times at which its releases were first
// seen. Neither result is modified later.
func (f *Follower) currentFeed() (*feed.Feed, map[string]time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.loadLocal()
	if f.signed == nil {
		return nil, nil
	}
	return &f.signed.Feed, f.local.Seen
}

// Copy returns the address of the feed, without credentials, and the newest copy that this machine has verified.
// address is "" if there is no feed or its location is invalid; verified may be nil.
func (f *Follower) Copy() (address string, verified *feed.Signed) {
	if f.source == nil {
		return "", nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.loadLocal()
	return f.source.String(), f.signed
}

// ReadCopy returns the feed that a Follower has stored in dir, without verifying it; nil if none can be read. A new
// binary uses it to check that it can still verify the feed that its predecessor followed.
func ReadCopy(dir string) []byte {
	var m localState
	data, err := os.ReadFile(statePath(dir))
	if err != nil || json.Unmarshal(data, &m) != nil || len(m.File) == 0 {
		return nil
	}
	return m.File
}
