package enginetest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/publish"
)

// A Site simulates the static web server of a release feed for kvd. It needs no network, so it works in a synctest
// bubble.
type Site struct {
	T   *testing.T
	Dir string
	Key archive.PrivateKey

	Prefix string // prepended to the version that published binaries report

	mu    sync.Mutex
	asked []string // "MEMBER PATH"
	edit  func(member string, r *http.Request, a *http.Response)
}

// NewSite returns a Site whose feed has no release yet.
func NewSite(t *testing.T) *Site {
	key, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	s := &Site{T: t, Dir: hosttest.FastDir(t), Key: key}
	s.change(true, func(*publish.Folder) error { return nil })
	return s
}

// change edits the feed and signs it with s.Key. If begin is true, it creates the feed.
func (s *Site) change(begin bool, edit func(*publish.Folder) error) {
	s.T.Helper()
	s.changeAs(publish.Config{Keys: []archive.PrivateKey{s.Key}, New: begin}, edit)
}

// changeAs opens the feed with the keys in c, calls edit, and saves it.
func (s *Site) changeAs(c publish.Config, edit func(*publish.Folder) error) {
	s.T.Helper()
	syscall.ForkLock.RLock() // the child of a parallel test would hold the folder's lock until its exec
	defer syscall.ForkLock.RUnlock()
	c.Dir, c.Product, c.CounterBase = s.Dir, "kvd", new(uint64)
	f, err := publish.Open(s.T.Context(), c)
	if err == nil {
		defer f.Close()
		if err = edit(f); err == nil {
			err = f.Save()
		}
	}
	if err != nil {
		s.T.Fatal(err)
	}
}

// Publish adds a release of each version.
func (s *Site) Publish(versions ...string) {
	s.T.Helper()
	for _, version := range versions {
		s.change(false, func(f *publish.Folder) error {
			_, _, err := f.Add(s.T.Context(),
				publish.Draft{Manifest: archive.Manifest{Product: "kvd", Version: version}, Notes: "Notes of " + version,
					Files: []archive.PackFile{{
						Name: "bin/" + guard.Goos + "/" + guard.Goarch + "/kvd",
						Open: func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(Script(s.Prefix + version))), nil },
					}}})
			return err
		})
	}
}

// Edit changes a release, and signs the feed again.
func (s *Site) Edit(version string, edit func(*feed.Release)) {
	s.T.Helper()
	s.change(false, func(f *publish.Folder) error {
		r, err := f.Release(version)
		if err == nil {
			edit(r)
		}
		return err
	})
}

// Answer installs edit to modify every later response. nil removes it.
func (s *Site) Answer(edit func(member string, r *http.Request, a *http.Response)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.edit = edit
}

// Asked returns the requesting member of each request whose path has the suffix ending.
func (s *Site) Asked(ending string) (members []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, line := range s.asked {
		if member, path, _ := strings.Cut(line, " "); strings.HasSuffix(path, ending) {
			members = append(members, member)
		}
	}
	return members
}

// Follow configures a member to use the site as its release feed.
func (s *Site) Follow(c *upgrade.Config) {
	member := string(c.Cluster.Self())
	c.Keys, c.Feed, c.FeedOptions.Dir = []archive.PublicKey{s.Key.Public()}, "https://site", filepath.Join(s.Dir, "machines", member)
	c.FeedOptions.Client = &http.Client{Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
		s.mu.Lock()
		s.asked = append(s.asked, member+" "+r.URL.Path)
		edit := s.edit
		s.mu.Unlock()
		w := httptest.NewRecorder()
		http.ServeFile(w, r, filepath.Join(s.Dir, filepath.FromSlash(r.URL.Path)))
		a := w.Result()
		if edit != nil {
			edit(member, r, a)
		}
		return a, nil
	})}
}
