package upgrade

import (
	"cmp"
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/download"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/autoupdate"
)

// FeedOptions are the settings of Config.Feed that few servers need.
type FeedOptions struct {
	// Keys may sign the feed besides Config.Keys, but no archive. So they can live in CI: their
	// thief can hold releases back, and cannot install a program of their own.
	Keys []archive.PublicKey

	// TokenFile has a token that is sent as a bearer token, to the scheme, host and port of the
	// feed alone. It is read for each request. PRODUCT_FEED_TOKEN_FILE in the environment goes first.
	TokenFile string

	// Client makes the requests, for an authority of your own or a private bucket. If it is nil,
	// HTTPS_PROXY and NO_PROXY are obeyed. Its Timeout and CheckRedirect are not used.
	Client *http.Client

	Interval time.Duration // between two polls; 1 h if zero

	// Dir is for downloads, and for the highest serial that this machine has seen. If it is
	// empty, it is feed in StoreDir, or else a directory beside the program.
	Dir string
}

// A Notice is what Config.Notify is told: see api.Notice.
type Notice = api.Notice

// Feed returns the subscription of this server to Config.Feed. It is never nil.
func (o *Orchestrator) Feed() api.Feed { return o.feed }

// withFeed applies the environment and the defaults to Feed and FeedOptions.
func (c Config) withFeed() Config {
	variable, o := binfile.Variable(c.Started.Identity.Product, "FEED"), &c.FeedOptions
	switch p := c.Started.Program; {
	case o.Dir != "":
	case c.StoreDir != "":
		o.Dir = filepath.Join(c.StoreDir, "feed")
	case p.Path != "":
		o.Dir = filepath.Join(filepath.Dir(binfile.JournalPath(p.inner())), "."+p.Base()+".feed")
	}
	o.TokenFile = cmp.Or(plaintext.Value(os.Getenv(variable+"_TOKEN_FILE")), o.TokenFile)
	for _, path := range []*string{&o.Dir, &o.TokenFile} { // the server may change its directory later
		if whole, err := filepath.Abs(*path); err == nil && *path != "" {
			*path = whole
		}
	}
	c.feedDir, c.feedBuiltIn, c.feedFromEnv = o.Dir, c.Feed != "", os.Getenv(variable) != "" || c.disabledBy != nil
	c.Feed = plaintext.Value(cmp.Or(os.Getenv(variable), c.Feed))
	if strings.EqualFold(c.Feed, "off") || c.Feed == "" || c.disabledBy != nil {
		c.Feed, c.FeedOptions = "", FeedOptions{}
	}
	return c
}

// newFollower returns the part that follows the feed, once all others are there.
func (o *Orchestrator) newFollower(notices *events.Notices) *autoupdate.Follower {
	c, product := o.c, o.started.Identity.Product
	host, _ := os.Hostname()
	return autoupdate.New(autoupdate.Config{
		Self: o.self, Product: product, Location: c.Feed, Variable: binfile.Variable(product, "FEED"),
		Download: download.Options{Client: c.FeedOptions.Client, TokenFile: c.FeedOptions.TokenFile}, Dir: c.FeedOptions.Dir,
		Keys: slices.Concat(c.Keys, c.FeedOptions.Keys), Interval: c.FeedOptions.Interval, BakeTime: c.BakeTime, Notices: notices,
		Engine: o, Observe: o.observe, Report: o.localReport, Policy: o.trust.Policy,
		Record: o.record, Tracking: c.Tracking, Cluster: c.Cluster, Peers: o.peers, Life: o.life, Log: c.Logger,
		Clock: o.started.Clock, Disabled: c.disabledBy, Machine: host + " " + binfile.Place(o.started.Program, ""),
	})
}

// PeerEndBake ends the bake time of this member, for another one that is about to commit.
func (o *Orchestrator) PeerEndBake(context.Context) error { return o.bake.End() }
