package api

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// A Feed controls a server's automatic updates from its release feed, a signed list of releases. Its errors are of type
// [*Refusal], with the reason NoFeed if no feed is configured. Only the library implements this interface.
type Feed interface {
	// Available returns the releases that the feed offers. If fresh is true, it polls the feed first. A failure of the
	// feed's source is reported in [StatusFeed.Problem].
	Available(ctx context.Context, fresh bool) (StatusFeed, error)

	// Fetch makes one member download and stage a release, without installing it. The request is stored in the shared
	// record, so the download continues without the caller. Repeating it for the same release changes nothing.
	Fetch(ctx context.Context, o FetchOptions) (FeedDownload, error)

	// SetPolicy sets the cluster's policy for automatic updates, and returns p with its defaults applied.
	SetPolicy(ctx context.Context, p FeedPolicy) (FeedPolicy, error)
}

// FetchOptions are the options for downloading a release with [Feed.Fetch].
type FetchOptions struct {
	// By names the operator who makes the request, for the status and history.
	By string
	// Version is the release to download. The default is [StatusFeed.Latest].
	Version string
	// Skip lists the IDs of checks whose failure is ignored, both now and in the upgrade to this release.
	Skip []string
	// Forget lists the IDs of permanently removed members, which are excluded and not waited for.
	Forget []string

	// FetchByWave lets fleet members fetch the release during the upgrade. See [StageOptions.FetchByWave].
	FetchByWave bool

	// Wait makes Fetch block until the release is staged. Otherwise, [StatusFeed.Download] shows the progress.
	Wait bool

	// Note holds details about the request for the history, such as the operator's reason.
	Note tracking.Note
}

// These are the values of [FeedPolicy.Mode]. Each mode includes the behavior of the one before it.
const (
	AutoOff      = "off"      // the feed is polled only at an operator's request
	AutoNotify   = "notify"   // the default: status, metrics and Config.Notify report new releases
	AutoDownload = "download" // new releases are also downloaded and staged
	AutoInstall  = "install"  // new releases are also installed
)

// A FeedPolicy determines whether and when a cluster downloads and installs new releases automatically. It is stored in
// the shared record, so it is the same on all members.
type FeedPolicy struct {
	// Mode is the level of automation: [AutoOff], [AutoNotify], [AutoDownload] or [AutoInstall].
	Mode string `json:"mode"`
	// Channel names a release channel to follow in addition to "stable".
	Channel string `json:"channel,omitempty"`

	// Window is the maintenance window in which an automatic upgrade may start, such as "Sat,Sun 02:00 2h
	// Europe/Berlin". If it is empty, any time is allowed. SetPolicy converts other spellings, such as "Sat 02:00-04:00
	// utc", to this form.
	Window string `json:"window,omitempty"`

	// Only is the largest version change to make automatically: "patch", "minor" or "major". The default is "minor", or
	// "patch" below version 1.
	Only string `json:"only,omitempty"`

	// MinAge is how long a release must have been offered to this cluster before it is downloaded or installed
	// automatically. The default is a day with AutoInstall, and otherwise no delay. A negative value means no delay.
	MinAge time.Duration `json:"min_age_ns,omitempty"`
	// BakeTime is how long the members monitor a new version after an automatic upgrade. The default is the server's
	// Config.BakeTime, or else an hour. A negative value disables the monitoring.
	BakeTime time.Duration `json:"bake_time_ns,omitempty"`

	// Rollout holds the wave sizes and failure limits of automatic upgrades. See [StartOptions.Rollout].
	Rollout tracking.Rollout `json:"rollout,omitzero"`

	// Wariness sets how late this cluster updates when a publisher spreads a release over time, from 0 (first) to 1
	// (last). If it is nil, the position differs for each release.
	Wariness *float64 `json:"wariness,omitempty"`

	// RetryRolledBack allows two more automatic attempts, a day apart, to install a release that was rolled back
	// automatically. Otherwise the release gets them only if an outage may have caused its failure.
	RetryRolledBack bool `json:"retry_rolled_back,omitempty"`

	// By names the operator who set the policy.
	By string `json:"by,omitempty"`
}

// StatusFeed is the state of automatic updates: the releases that the feed offers, and the reason if none is being
// installed.
type StatusFeed struct {
	// Source is the feed's URL or directory, without credentials and query.
	Source string `json:"source,omitempty"`
	// Serial is the serial number of the feed, or 0 if no feed has been seen yet.
	Serial uint64 `json:"serial"`
	// CheckedAt is the time at which the feed was last polled.
	CheckedAt time.Time `json:"checked_at,omitzero"`
	// Expires is the time at which the signed feed expires.
	Expires time.Time `json:"expires,omitzero"`
	// Policy is the cluster's policy for automatic updates.
	Policy FeedPolicy `json:"policy"`
	// Settings is Policy with the settings that an earlier mode had and the present one does not use, such as the window
	// after a change to AutoOff. It is nil if there are none. The auto command applies them again with that mode.
	Settings *FeedPolicy `json:"settings,omitempty"`

	// CacheAge is how long an HTTP cache had held the feed at CheckedAt, according to the response's Age header.
	CacheAge time.Duration `json:"cache_age_ns,omitempty"`

	// Latest is the version that an operator gets by requesting the latest release, or "" if there is none.
	Latest string `json:"latest,omitempty"`

	// Withdrawn is the publisher's reason for withdrawing a version that runs in this cluster, or "" if none is
	// withdrawn.
	Withdrawn string `json:"withdrawn,omitempty"`
	// Rollback says what [AutoInstall] does about that version: it is rolled back if it is under an alarm, unless the
	// message names an obstacle. Rollback is nil with any other policy, and after a commit.
	Rollback *tracking.Waiting `json:"rollback,omitempty"`
	// WithdrawnReleases maps the version of each withdrawn release to the publisher's reason.
	WithdrawnReleases map[string]string `json:"withdrawn_releases,omitempty"`

	// Problem describes a failure of the feed or its source, during which nothing is installed.
	Problem *tracking.Waiting `json:"problem,omitempty"`
	// Waiting explains why no release is being installed automatically. It is nil if one is about to be.
	Waiting *tracking.Waiting `json:"waiting,omitempty"`
	// Download describes the current or last download of a release, if any.
	Download *FeedDownload `json:"download,omitempty"`

	// Releases lists the channel's newer releases, newest first. Only [Feed.Available] sets it.
	Releases []FeedRelease `json:"releases,omitempty"`
}

// A FeedRelease describes one release that is available from the release feed.
type FeedRelease struct {
	// Version is the release's version.
	Version string `json:"version"`
	// Published is the time at which the release was published.
	Published time.Time `json:"published"`
	// Notes holds the release notes as plain text, without control characters other than line breaks.
	Notes string `json:"notes,omitempty"`
	// Required reports that no server may skip this release on its way to a later one.
	Required bool `json:"required,omitempty"`
	// Waiting explains why the release is not being installed automatically.
	Waiting *tracking.Waiting `json:"waiting,omitempty"`
}

// A FeedDownload describes the cluster's current or last download of a release. It has ended once Run or Failed is set.
type FeedDownload struct {
	// Version is the version of the release.
	Version string `json:"version"`
	// Digest is the digest of the release's archive.
	Digest string `json:"digest"`
	// Size is the size of the archive in bytes.
	Size int64 `json:"size"`
	// Received is the number of bytes downloaded so far.
	Received int64 `json:"received"`
	// Member is the ID of the member that performs the download.
	Member string `json:"member"`
	// By names the requester of the download.
	By string `json:"by"`

	// Warning is something that the operator should know before the upgrade, such as a build variant that the release
	// lacks.
	Warning string `json:"warning,omitempty"`

	// Run is the run ID under which the release was staged. It is set once the download has succeeded.
	Run string `json:"run,omitempty"`
	// Failed describes the error if the download has failed.
	Failed *tracking.Waiting `json:"failed,omitempty"`
}

// A Notice is an event for the application's Notify hook, such as the start of an upgrade, a new release or an alarm.
// The end of a run is reported as a [tracking.Ending] instead.
type Notice struct {
	// ID identifies the event. It stays the same if the event is sent again, even by another member.
	ID string `json:"id"`
	// Type is the kind of event, such as "upgrade.started" or "release.available". docs/reference/monitoring.md lists
	// all types.
	Type string `json:"type"`
	// Product is the sender's product name.
	Product string `json:"product"`
	// Run is the ID of the upgrade or rollback that the event concerns, if any.
	Run string `json:"run,omitempty"`
	// Version is the version that the event concerns, if any.
	Version string `json:"version,omitempty"`
	// Reason is the machine-readable cause in CamelCase, if any.
	Reason string `json:"reason,omitempty"`
	// Text describes the whole event in one line, for people.
	Text string `json:"text"`
	// At is the time of the event.
	At time.Time `json:"at"`

	// Installation names the server, cluster or fleet that sends the event.
	Installation string `json:"installation,omitempty"`

	// Analysis holds the traffic comparison behind a "canary.alarm" event.
	Analysis *tracking.Analysis `json:"analysis,omitempty"`
}
