package web

import (
	"time"

	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/upgrade"
)

// Releases holds the feed and bake time settings of an example server.
type Releases struct {
	feed               string
	interval, bakeTime time.Duration
}

// Flags registers the flags for the feed and the bake time.
func (r *Releases) Flags(f *pflag.FlagSet) {
	f.StringVar(&r.feed, "feed", "", "URL or directory of the feed of releases")
	f.DurationVar(&r.interval, "feed-interval", 0, "time between two polls of the feed (default 1h)")
	f.DurationVar(&r.bakeTime, "bake-time", 0, "time for which a new version is watched after its upgrade (default none)")
}

// With returns c with the feed and the bake time set from the flags.
func (r *Releases) With(c upgrade.Config) upgrade.Config {
	c.Feed = r.feed
	c.FeedOptions.Interval = r.interval
	c.BakeTime = r.bakeTime
	return c
}
