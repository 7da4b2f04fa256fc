package autoupdate

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// offering returns the facts of a cluster that runs a version. Each release is "VERSION[,MARK...]", the newest first,
// and was seen two days ago unless it is marked young.
func offering(runs string, p api.FeedPolicy, releases ...string) *facts {
	p.Mode, p.MinAge = api.AutoInstall, 24*time.Hour
	x := &facts{now: time.Date(2026, 12, 26, 0, 0, 0, 0, time.UTC), feed: &feed.Feed{}, seen: map[string]time.Time{},
		tried:  map[string]string{},
		shared: sharedState{policy: p}, versions: []string{runs}, platforms: []string{"linux/amd64"}}
	for _, text := range releases {
		v, _, _ := strings.Cut(text, ",")
		is := func(mark string) bool { return strings.Contains(text, ","+mark) }
		r := feed.Release{Version: v, Channels: []string{feed.Stable}, Published: x.now, Paused: is("paused"), Required: is("required"),
			Archives: []feed.Archive{{Platforms: []string{"linux/amd64"}}}}
		r.Counter, _ = version.Counter(v)
		switch {
		case is("beta"):
			r.Channels = []string{"beta"}
		case is("withdrawn"):
			r.Withdrawn = "bad"
		case is("phased"):
			r.RolloutHours = 48
		case is("arm"):
			r.Archives[0].Platforms = []string{"linux/arm64"}
		case is("fips"):
			r.Archives[0].Platforms = []string{"linux/amd64", "linux/amd64/fips"}
		case is("tried"):
			x.tried[v], x.floor = "was rolled back", max(x.floor, r.Counter)
		}
		if x.seen[seenKey(r)] = x.now.Add(-48 * time.Hour); is("young") {
			x.seen[seenKey(r)] = x.now
		}
		x.feed.Releases = append(x.feed.Releases, r)
	}
	return x
}

func outcome(s step) string {
	if s.why != nil {
		return s.why.Reason
	}
	return s.release.Version
}

func TestChoice(t *testing.T) {
	first, last := 0.0, 1.0
	for _, c := range []struct {
		runs     string
		policy   api.FeedPolicy
		releases string
		want     string
	}{
		{"1.0.0", api.FeedPolicy{}, "2.0.0 1.2.0 1.0.1", "1.2.0"},
		{"1.0.0", api.FeedPolicy{Only: "patch"}, "2.0.0 1.2.0 1.0.1", "1.0.1"},
		{"1.0.0", api.FeedPolicy{Only: "major"}, "2.0.0 1.2.0 1.0.1", "2.0.0"},
		{"0.3.0", api.FeedPolicy{}, "0.4.0 0.3.1", "0.3.1"},
		{"0.3.0", api.FeedPolicy{Only: "minor"}, "1.0.0 0.4.0", "0.4.0"},
		{"1.0.0", api.FeedPolicy{}, "2.0.0", "BeyondPolicy"},
		{"2026.12.1", api.FeedPolicy{}, "2027.1.0", "2027.1.0"},
		{"2026.12.1", api.FeedPolicy{Only: "patch"}, "2027.1.0", "BeyondPolicy"},
		{"1.0.0", api.FeedPolicy{}, "2027.1.0 1.0.0", "BeyondPolicy"},
		{"1.3.0", api.FeedPolicy{}, "1.2.0 1.1.0", "UpToDate"},
		{"dev", api.FeedPolicy{Only: "major"}, "1.2.0", "VersionUnknown"},
		{"1.0.0", api.FeedPolicy{}, "1.2.0,young 1.1.0", "1.1.0"},
		{"1.0.0", api.FeedPolicy{}, "2.0.0 1.1.0,young", "TooYoung"},
		{"1.0.0", api.FeedPolicy{}, "1.2.0-rc.1,beta", "UpToDate"},
		{"1.2.0-rc9", api.FeedPolicy{Channel: "beta"}, "1.2.0-rc10,beta 1.1.0", "1.2.0-rc10"},
		{"1.0.0", api.FeedPolicy{}, "1.2.0,paused 1.1.0,withdrawn", "ReleasePaused"},
		{"1.0.0", api.FeedPolicy{}, "1.1.0,arm", "NoPlatform"},
		{"1.0.0", api.FeedPolicy{}, "1.2.0,tried 1.1.0", "TriedBefore"},
		{"1.0.0", api.FeedPolicy{}, "1.3.0 1.2.0,required 1.1.0,required", "1.1.0"},
		{"1.0.0", api.FeedPolicy{}, "1.3.0 1.1.0,required,tried", "RequiredFirst"},
		{"1.0.0", api.FeedPolicy{}, "1.3.0 1.1.0,required,withdrawn", "1.3.0"},
		{"1.0.0", api.FeedPolicy{}, "1.3.0 1.1.0,required,beta", "1.3.0"},
		{"1.1.0", api.FeedPolicy{}, "1.3.0 1.1.0,required", "1.3.0"},
		{"1.0.0", api.FeedPolicy{Wariness: &first}, "1.1.0,phased", "1.1.0"},
		{"1.0.0", api.FeedPolicy{Wariness: &last}, "1.1.0,phased", "NotInPhase"},
		{"1.0.0", api.FeedPolicy{Wariness: &last}, "1.1.0,phased 1.0.0,withdrawn", "1.1.0"},
		{"1.0.0", api.FeedPolicy{Wariness: &last}, "1.1.0,phased,young 1.0.0,withdrawn", "TooYoung"},
	} {
		if got := outcome(offering(c.runs, c.policy, strings.Fields(c.releases)...).nextStep()); got != c.want {
			t.Errorf("%s with %+v and %s: %s, want %s", c.runs, c.policy, c.releases, got, c.want)
		}
	}
}

func TestLostVariant(t *testing.T) {
	for releases, want := range map[string]string{
		"1.1.0 1.0.0,fips":            "NoPlatform",
		"1.1.0,fips 1.0.0,fips":       "1.1.0",
		"1.2.0 1.1.0,fips 1.0.0,fips": "1.1.0",
		"1.1.0 1.0.0":                 "1.1.0",
		"1.1.0 1.0.0 0.9.0,fips":      "1.1.0",
		"1.1.0 0.9.0,fips":            "NoPlatform",
		"1.1.0":                       "1.1.0",
	} {
		x := offering("1.0.0", api.FeedPolicy{}, strings.Fields(releases)...)
		if got := outcome(x.nextStep()); got == "NoPlatform" {
			t.Errorf("%s holds up a plain server", releases)
		}
		x.platforms = []string{"linux/amd64/fips"}
		if got := outcome(x.nextStep()); got != want {
			t.Errorf("%s: %s, want %s", releases, got, want)
		}
	}
}

func TestChannelThatTheFeedLacks(t *testing.T) {
	for channel, named := range map[string]bool{"": false, "stable": false, "beta": false, "btea": true} {
		why := offering("1.3.0", api.FeedPolicy{Channel: channel}, "1.2.0-rc.1,beta").nextStep().why
		if why.Reason != "UpToDate" || strings.Contains(why.Message, "no release in the channel "+channel) != named {
			t.Errorf("%q: %+v", channel, why)
		}
	}
}

// Whatever the feed has, what is chosen is newer, above the floor and unmarked, and skips nothing that is required.
// Otherwise there is a reason.
func TestChoiceAtRandom(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	rng, chosen := rand.New(rand.NewPCG(27, 1)), 0
	marks := []string{"", "", "", ",young", ",paused", ",withdrawn", ",tried", ",required", ",required,tried", ",beta", ",arm"}
	for range 3000 {
		var releases []string
		for minor := 6; minor > 0; minor-- {
			releases = append(releases, fmt.Sprintf("1.%d.0%s", minor, marks[rng.IntN(len(marks))]))
		}
		runs := rng.IntN(6)
		x := offering(fmt.Sprintf("1.%d.0", runs), api.FeedPolicy{}, releases...)
		s := x.nextStep()
		if s.release == nil {
			if s.why == nil || s.why.Message == "" {
				t.Fatalf("%v: no reason", releases)
			}
			continue
		}
		chosen++
		n, _ := version.Numbers(s.release.Version)
		_, mark, _ := strings.Cut(releases[6-n[1]], ",")
		ok := int(n[1]) > runs && s.release.Counter >= x.floor && (mark == "" || mark == "required")
		for minor := runs + 1; minor < int(n[1]); minor++ {
			r := x.feed.Releases[6-minor]
			ok = ok && !(r.Required && r.Counter >= x.floor)
		}
		if !ok {
			t.Fatalf("1.%d.0 with %v takes %s", runs, releases, s.release.Version)
		}
	}
	if chosen < 500 {
		t.Errorf("only %d were chosen", chosen)
	}
}

func TestRolloutSpreadsClusters(t *testing.T) {
	x := offering("1.0.0", api.FeedPolicy{}, "1.1.0,phased")
	var quarters [4]int
	for cluster := range 1000 {
		x.shared.Cluster = fmt.Sprint(cluster)
		quarters[x.rolloutTime(x.feed.Releases[0]).Sub(x.now)/(12*time.Hour)]++
	}
	for _, n := range quarters {
		if n < 200 || n > 300 {
			t.Errorf("of 1000 clusters, the quarters of the roll-out have %v", quarters)
		}
	}
}

type checked struct {
	Engine
	check api.Check
}

func (c checked) Check(context.Context, api.CheckOptions) (api.CheckReport, error) {
	return api.CheckReport{Checks: []api.Check{c.check}}, nil
}

func TestChecksThatStopAnAutomaticRun(t *testing.T) {
	for text, stops := range map[string]bool{
		"dir-space blocker fail": true, "dir-space blocker skipped": false, "restart-effects warning fail": false,
		"next-start warning fail": true, "archive-older warning fail": true, "archive-signature warning fail": true,
		"binary-in-package warning fail": true, "binary-in-package warning skipped": true, "binary-in-package warning pass": false,
		"container blocker skipped": true, "members-own blocker not-run": true,
	} {
		words := strings.Fields(text)
		k := api.Check{ID: words[0], Severity: api.Severity(words[1]), Result: api.Result(words[2])}
		f := New(Config{Engine: checked{check: k}, Peers: new(peer.Others)})
		if _, err := f.checkUnattended(t.Context(), tracking.Rollout{}, nil); (err != nil) != stops {
			t.Errorf("%s: %v", text, err)
		}
	}
}
