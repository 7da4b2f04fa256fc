package publish

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

func begin(t *testing.T) *Folder {
	key, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	f, err := Open(t.Context(), Config{Dir: t.TempDir(), Product: "kvd", Keys: []archive.PrivateKey{key}, New: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Close)
	return f
}

func (f *Folder) mustSave(t *testing.T) {
	t.Helper()
	if err := f.Save(); err != nil {
		t.Fatal(err)
	}
}

func TestRestoredFeedOvertakesANewOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		right, mistake := begin(t), begin(t)
		right.mustSave(t)
		time.Sleep(90 * 24 * time.Hour)
		mistake.mustSave(t)
		mistake.mustSave(t)
		time.Sleep(time.Minute)
		if right.mustSave(t); right.Feed.Serial <= mistake.Feed.Serial {
			t.Errorf("serial %d after %d", right.Feed.Serial, mistake.Feed.Serial)
		}
	})
}

func TestFullFeedKeepsWhatServersNeed(t *testing.T) {
	tiertest.Slow(t)
	f := begin(t)
	for n := 600; n > 0; n-- {
		r := feed.Release{Version: fmt.Sprintf("1.%d.%d", n/100, n%100), Counter: uint64(n), Channels: []string{feed.Stable}, Required: n == 3,
			Archives: []feed.Archive{{Platforms: []string{"linux/amd64"}, Path: "kvd.zip", Size: 1, SHA256: strings.Repeat("a", 64)}}}
		if n == 5 {
			r.Withdrawn = "leaks"
		} else if n > 580 {
			r.Notes = "notes"
		}
		f.Feed.Releases = append(f.Feed.Releases, r)
	}
	f.mustSave(t)
	for version, stays := range map[string]bool{"1.0.1": false, "1.0.3": true, "1.0.5": true, "1.0.99": true, "1.6.0": true} {
		if (f.Feed.Find(version) != nil) != stays {
			t.Errorf("%s stays: %v, of %d releases", version, !stays, len(f.Feed.Releases))
		}
	}
	if f.Feed.Releases[0].Notes == "" {
		t.Error("the newest release has lost its notes")
	}
}

func TestFullFeedKeepsTheNewestOfEachChannel(t *testing.T) {
	f := begin(t)
	add := func(version, channel string) *feed.Release {
		f.Feed.Releases = append(f.Feed.Releases, feed.Release{
			Version: version, Counter: uint64(1000 - len(f.Feed.Releases)), Channels: []string{channel},
			Archives: []feed.Archive{{Path: "kvd.zip", Size: 1, SHA256: strings.Repeat("a", 64),
				URL: "https://example.com/" + strings.Repeat("a", 4000)}}})
		return &f.Feed.Releases[len(f.Feed.Releases)-1]
	}
	for n := 40; n > 0; n-- {
		add(fmt.Sprint("1.5.0-beta.", n), "beta")
	}
	add("1.5.0-alpha.2", "edge").Paused = true
	add("1.5.0-alpha.1", "edge")
	add("1.4.1", feed.Stable).Notes = "current"
	add("1.4.0", feed.Stable).Notes = "old"
	f.added = add("1.3.0-rc.1", "beta").Version
	f.mustSave(t)
	for _, version := range []string{"1.5.0-alpha.2", "1.5.0-alpha.1", "1.4.1", "1.4.0", "1.3.0-rc.1"} {
		if f.Feed.Find(version) == nil {
			t.Fatalf("%s was dropped", version)
		}
	}
	const want = "no longer has the notes of 1.4.0, the release 1.5.0-beta.1, the release 1.5.0-beta.2,"
	if !strings.Contains(fmt.Sprint(f.Notes), want) || f.Feed.Find("1.4.1").Notes == "" {
		t.Error(f.Notes)
	}
}
