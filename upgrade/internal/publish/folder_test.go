package publish

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/feed"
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
