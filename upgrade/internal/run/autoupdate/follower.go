package autoupdate

import (
	"cmp"
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/steady"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/download"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

const (
	defaultInterval = time.Hour
	roundPause      = time.Minute // time between rounds of the loop, per ten members
	roundTimeout    = 5 * time.Minute
)

// An Engine provides the operator's operations that a Follower uses.
type Engine interface {
	Check(context.Context, api.CheckOptions) (api.CheckReport, error)
	Plan(context.Context, api.CheckOptions) (api.PlanReport, error)
	Stage(context.Context, io.Reader, api.StageOptions) (api.Staged, error)
	Start(context.Context, api.StartOptions) (string, error)
}

// A Config specifies the feed that a member follows, and the engine components to use.
type Config struct {
	Self, Product string
	Machine       string // identifies the machine; differs between copies of a disk

	Location string // URL or path of the feed; "" if there is none
	Variable string // the environment variable that sets Location
	Disabled error  // why this member refuses upgrades, and so has no Location; nil if it does not
	Download download.Options
	Dir      string              // directory for the state file and downloads; may be ""
	Keys     []archive.PublicKey // keys that may sign the feed
	Interval time.Duration       // time between polls; an hour if zero
	BakeTime time.Duration       // as in upgrade.Config
	Notices  *events.Notices

	NoRollback bool // the start limit turns automatic rollback off

	Engine   Engine
	Observe  func(context.Context) (decide.View, error)
	Report   func() peerapi.Report // returns the part of this member's report that needs no I/O
	Policy   func() archive.Policy // which archives this machine accepts
	Record   *record.Record
	Tracking tracking.Store
	Cluster  cluster.Membership
	Peers    *peer.Others
	Life     *lifecycle.State
	Clock    *steady.Clock
	Log      record.Logger
}

// A Follower follows the feed on one member, and applies the update policy. It is safe for concurrent use.
type Follower struct {
	c        Config
	source   *download.Source // nil if there is none, or its location is not valid
	wakeup   chan struct{}
	polling  chan struct{}                  // held during a poll
	fetching chan struct{}                  // held while a file downloaded by Archive exists
	last     atomic.Pointer[api.StatusFeed] // the status at the last round
	received atomic.Int64                   // bytes received in this member's download

	rollbackDue chan struct{} // signalled by each round that finds a dead release to roll back

	hostFailed atomic.Pointer[time.Time] // when downloadQuickly last failed; nil if it never has
	behind     atomic.Bool               // another fleet member has a newer feed, so the loop should poll

	// Only the loop uses these.
	worker      *worker
	absentSince time.Time // since when the downloading member has been unreachable

	mu       sync.Mutex
	loaded   bool // the state file has been read
	stored   bool // the state file contains the feed in signed
	local    localState
	signed   *feed.Signed
	etag     string
	nextPoll time.Time
	own      peerapi.Feed
	dead     deadState
}

// New returns a Follower that has read nothing yet. An invalid c.Location is reported in its status.
func New(c Config) *Follower {
	if c.Interval <= 0 {
		c.Interval = defaultInterval
	}
	f := &Follower{
		c:        c,
		wakeup:   make(chan struct{}, 1),
		polling:  make(chan struct{}, 1),
		fetching: make(chan struct{}, 1),

		rollbackDue: make(chan struct{}, 1),
	}
	if c.Location == "" {
		return f
	}

	var err error
	f.source, err = download.Open(c.Location, c.Product, c.Download)
	if err != nil {
		f.own.Problem = waiting(reasons.FeedUnreachable, "correct Feed, or "+c.Variable, "the feed cannot be read: %v", err)
		f.own.Problem.Since = time.Now().UTC()
		f.own.Failures = maxFailures // no poll can succeed, so the feed counts as failing at once
	}
	return f
}

// Follows reports whether a release feed is configured for this member.
func (f *Follower) Follows() bool { return f.c.Location != "" }

// checkEnabled returns a refusal unless this member follows a feed and its engine is running.
func (f *Follower) checkEnabled() error {
	if f.c.Disabled != nil {
		return &api.Refusal{Kind: api.Unsupported, Reason: reasons.NoFeed, Member: f.c.Self,
			Message: "this server follows no feed, because its upgrades are disabled: " + f.c.Disabled.Error(),
			Remedy:  "remove that cause, and restart the server"}
	}
	if !f.Follows() {
		return &api.Refusal{Kind: api.Unsupported, Reason: reasons.NoFeed, Member: f.c.Self,
			Message: "this server follows no feed: none is configured, or " + f.c.Variable + " is off",
			Remedy:  "start it with the URL or directory of a feed in " + f.c.Variable + ", or upload an archive"}
	}
	return f.c.Life.AwaitRunning()
}

// Wake makes the automatic update loop run its next iteration now.
func (f *Follower) Wake() { wait.Signal(f.wakeup) }

// wakeAll makes this member and the others reevaluate automatic updates now, after the shared state has changed. It
// forgets why the last attempt was blocked, so that the attempt is repeated without delay.
func (f *Follower) wakeAll(ctx context.Context, members []cluster.Member) {
	f.mu.Lock()
	f.own.Obstacle = nil
	f.own.ObstacleVersion = ""
	f.mu.Unlock()
	f.Wake()
	f.c.Peers.Nudge(ctx, members)
}

// Snapshot returns the status of automatic updates as of the loop's last iteration, or nil before the first. It does no
// I/O.
func (f *Follower) Snapshot() *api.StatusFeed { return f.last.Load() }

// Run is the automatic update loop: it polls the release feed and applies the update policy until ctx is done. It
// returns at once if no feed is configured.
func (f *Follower) Run(ctx context.Context) {
	if !f.Follows() {
		return
	}
	defer f.stopWorker()

	// Delay the first poll: a starting server has other work, and one in a crash loop must not flood the source.
	defaultDelay := min(f.c.Interval, roundPause)
	f.scheduleFirstPoll(defaultDelay)

	// The timer starts each round. The first round comes within five seconds, even if its poll is not due yet.
	timer := time.NewTimer(min(defaultDelay, 5*time.Second))
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-f.wakeup:
		}

		delay, err := f.round(ctx)
		if err != nil && ctx.Err() == nil {
			f.c.Log.Warn("cannot follow the feed, retrying", "error", err)
		}
		timer.Reset(cmp.Or(delay, defaultDelay))
	}
}

// round runs one iteration of the loop. It polls the feed if that is due, manages this member's download, and updates
// the status. On the leader it also applies the policy and sends notifications. It returns the delay until the next
// round.
func (f *Follower) round(loopCtx context.Context) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(loopCtx, roundTimeout)
	defer cancel()
	s, err := f.loopSurvey(ctx)
	if err != nil {
		return 0, err
	}

	// Another fleet member may have reported a newer feed. This member can get that only from the source.
	if f.takeReasonToPollEarly(s) {
		f.pollWithin(ctx, askTimeout)
		if s, err = f.loopSurvey(ctx); err != nil {
			return 0, err
		}
	}

	f.reconcileWorker(loopCtx, s.shared.Download) // a download outlives the round

	// The regular poll is the job of the leader, or of a follower that stands in for it.
	isPoller := f.shouldPoll(s)
	if isPoller && f.pollDue() {
		f.poll(ctx)
		if s, err = f.loopSurvey(ctx); err != nil {
			return 0, err
		}
	}

	f.updateFirstSeen(ctx, s)
	f.watchWithdrawn(s)
	status := f.status(s)
	f.last.Store(&status)

	if s.view.Leads() {
		err = f.lead(ctx, s)
	}

	// The leader sends the notifications. If no leader reports a feed, a follower that polls sends them instead.
	standsInForLeader := isPoller && s.leaderFeed() == nil
	if s.view.Leads() || standsInForLeader {
		f.notify(ctx, s, status)
	}
	return f.roundDelay(len(s.view.Members), status.Waiting), err
}

// takeReasonToPollEarly reports whether to poll now because another fleet member has reported a newer feed, which this
// member can get only from the source. It clears that report, even if polling is not allowed now.
func (f *Follower) takeReasonToPollEarly(s *survey) bool {
	wasBehind := f.behind.Swap(false)
	return wasBehind && s.shared.policy.Mode != api.AutoOff && f.mayPollAgain()
}

// roundDelay returns the time until the next round, which grows with the number of members. If the wait in the status
// ends earlier, the round runs then. pending may be nil.
func (f *Follower) roundDelay(members int, pending *tracking.Waiting) time.Duration {
	delay := min(f.c.Interval, roundPause*time.Duration(max(1, members/10)))
	if pending != nil && time.Until(pending.Until) > 0 {
		return min(delay, time.Until(pending.Until))
	}
	return delay
}
