package fleet_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// The report of an idle member changes although the run does not.
func TestPeerReportIsNotStale(t *testing.T) {
	shows := func(f *published, within time.Duration, ok func(peerapi.Report) bool) {
		f.T.Helper()
		f.Rest(within)
		data, _, err := f.Link("a").Record().Load(f.Ctx, runstate.MemberKey("a"))
		must(f.T, err)
		r, err := runstate.DecodeReport(data)
		must(f.T, err)
		var peer peerapi.Report
		if must(f.T, json.Unmarshal([]byte(r.Presence.Peer), &peer)); !ok(peer) {
			f.T.Fatalf("after %v the report is %s", within, r.Presence.Peer)
		}
	}
	scene(t, "the journal changes, and then only the time", func(t *testing.T) {
		f := newPublished(t, nil, "a")
		must(t, f.At("a").EditJournal(func(j *journal.Journal) { j.Setback.At = time.Now().Add(-57 * time.Second) }))
		shows(f, time.Second, func(r peerapi.Report) bool { return r.Setback.Pending })
		shows(f, 3*time.Second, func(r peerapi.Report) bool { return !r.Setback.Pending })
	})
	scene(t, "the binary is replaced", func(t *testing.T) {
		f := newPublished(t, nil, "a")
		f.Machine("a").Put("1.1.0")
		shows(f, time.Second, func(r peerapi.Report) bool { return r.AtPath == api.AtPathOther })
	})
	scene(t, "the feed is polled, and then its file is removed", func(t *testing.T) {
		f := newPublished(t, nil, "a")
		_, err := f.At("a").Feed().Available(f.Ctx, true)
		must(t, err)
		shows(f, time.Second, func(r peerapi.Report) bool { return r.Feed.Serial > 0 })
		f.Rest(5 * time.Second) // past the first round of automatic updates, which would notice the removal
		must(t, os.Remove(filepath.Join(f.site.Dir, "machines", "a", "feed.json")))
		shows(f, 10*time.Second, func(r peerapi.Report) bool { return r.Feed.Serial == 0 })
	})
}
