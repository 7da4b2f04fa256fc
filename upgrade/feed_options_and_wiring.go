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
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/download"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/autoupdate"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// FeedOptions are the advanced settings for automatic updates from the release feed at [Config.Feed].
type FeedOptions struct {
	// Keys are public keys that may sign the feed but not archives, in addition to [Config.Keys]. Their private keys
	// can therefore be stored in CI: a thief could withhold releases, but could not install a binary.
	Keys []archive.PublicKey

	// TokenFile names a file with a bearer token for the feed. The file is read for each request, and the token is sent
	// only to the feed's scheme, host and port. The environment variable PRODUCT_FEED_TOKEN_FILE overrides this field.
	TokenFile string

	// Client downloads the feed and its releases. Set it for a private CA or a private bucket. Its Timeout and
	// CheckRedirect are ignored. The default client honors HTTPS_PROXY and NO_PROXY.
	Client *http.Client

	// Interval is the time between two polls of the feed. The default is one hour.
	Interval time.Duration

	// Dir is the directory that holds downloads and the highest serial number of the feed that this machine has seen.
	// The default is the subdirectory "feed" of [Config.StoreDir], or else a directory next to the binary.
	Dir string
}

// A Notice is an event that is passed to [Config.Notify], such as the start of an upgrade or a new release.
// [api.Notice] documents the fields.
type Notice = api.Notice

// Feed returns the interface to automatic updates, which lists and downloads the releases of [Config.Feed] and sets the
// update policy. It is never nil, even if no feed is configured.
func (o *Orchestrator) Feed() api.Feed { return o.feed }

// withFeed returns c with the environment variables and defaults applied to its settings for automatic updates (Feed
// and FeedOptions). It clears both if there is no release feed, or if the feed or upgrades are turned off.
func (c Config) withFeed() Config {
	variable := binfile.Variable(c.Started.Identity.Product, "FEED")
	fromEnv := os.Getenv(variable)
	upgradesDisabled := c.disabledBy != nil

	// Note where the settings come from, before they are overwritten.
	c.feedDir = c.resolveFeedDir()
	c.feedBuiltIn = c.Feed != ""

	// A later check must not blame the build for a missing feed if the environment or disabled upgrades are the cause.
	c.feedFromEnv = fromEnv != "" || upgradesDisabled

	c.Feed = strings.TrimSpace(cmp.Or(fromEnv, c.Feed))
	if upgradesDisabled || c.Feed == "" || strings.EqualFold(c.Feed, "off") {
		c.Feed = ""
		c.FeedOptions = FeedOptions{}
		return c
	}

	c.FeedOptions.Dir = c.feedDir
	if tokenFile := strings.TrimSpace(os.Getenv(variable + "_TOKEN_FILE")); tokenFile != "" {
		c.FeedOptions.TokenFile = tokenFile
	}
	return c
}

// resolveFeedDir returns FeedOptions.Dir or its default, or "" if there is no place for it.
func (c *Config) resolveFeedDir() string {
	binary := c.Started.Program

	var dir string
	switch {
	case c.FeedOptions.Dir != "":
		dir = c.FeedOptions.Dir
	case c.StoreDir != "":
		dir = filepath.Join(c.StoreDir, "feed")
	case binary.Path != "":
		journalDir := filepath.Dir(binfile.JournalPath(binary.inner()))
		dir = filepath.Join(journalDir, "."+binary.Base()+".feed")
	default:
		return ""
	}

	// The server may change its working directory later.
	if absolute, err := filepath.Abs(dir); err == nil {
		return absolute
	}
	return dir
}

// newFollower creates the component for automatic updates. Call it after the other components of o are set.
func (o *Orchestrator) newFollower(notices *events.Notices) *autoupdate.Follower {
	c := o.c
	product := o.started.Identity.Product
	host, _ := os.Hostname()

	return autoupdate.New(autoupdate.Config{
		Self:     o.self,
		Product:  product,
		Location: c.Feed,
		Variable: binfile.Variable(product, "FEED"),
		Download: download.Options{Client: c.FeedOptions.Client, TokenFile: c.FeedOptions.TokenFile},
		Dir:      c.FeedOptions.Dir,
		Keys:     slices.Concat(c.Keys, c.FeedOptions.Keys),
		Interval: c.FeedOptions.Interval,
		BakeTime: c.BakeTime,
		Notices:  notices,
		Engine:   o,
		Observe:  o.observe,
		Report:   o.localReport,
		Policy:   o.trust.Policy,
		Record:   o.record,
		Tracking: c.Tracking,
		Cluster:  c.Cluster,
		Peers:    o.peers,
		Life:     o.life,
		Log:      c.Logger,
		Clock:    o.started.Clock,
		Disabled: c.disabledBy,
		Machine:  host + " " + binfile.Place(o.started.Program, ""),

		NoRollback: c.StartLimit < 0,
	})
}

// PeerEndBake ends this member's bake time, the monitoring period after an upgrade. Another member requests this before
// it commits the upgrade.
func (o internalOperations) PeerEndBake(context.Context) error { return o.bake.End() }

// PeerFeed returns this member's copy of the signed feed, for another member. If fresh is true, it polls the feed
// first.
func (o internalOperations) PeerFeed(ctx context.Context, fresh bool) (peerapi.SignedFeed, error) {
	return o.feed.Signed(ctx, fresh)
}
