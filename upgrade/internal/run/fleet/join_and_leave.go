package fleet

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A Backend is the storage that a fleet shares. It mirrors upgrade.Fleet, which documents the contract.
type Backend interface {
	Record() tracking.Store
	Archives() archive.Store
	Join(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership
	Leave(ctx context.Context, id cluster.MemberID) error
}

// Parts are the engine components that a Member uses. They depend on the Member, so they are set after New.
type Parts struct {
	Life     *lifecycle.State
	Record   *record.Record
	Health   *health.Monitor
	Staging  *staging.Stager
	Archives archive.Store // the local store
	Turn     *turn.Turn
	Notices  *events.Notices
	Output   *crashlog.Last
	Rules    tracking.Rules // the rules for runs that this member starts

	Observe    func(context.Context) (decide.View, error) // reads the run, the members and this machine's state
	ObserveAll func(context.Context) (decide.View, error) // also reads the reports
	ObserveRun func(context.Context) (decide.View, error) // omits the members, so it works before Join
	Report     func(context.Context) peerapi.Report       // returns this member's report, without readiness
	FeedState  func() peerapi.Feed                        // the feed's part of that report, without I/O
	AtPath     func(context.Context) string               // see peerapi.Report.AtPath
	Check      func(context.Context, api.CheckOptions) (api.CheckReport, error)
	Objection  func(context.Context, *tracking.Restart) *peer.Objection
	EndBake    func() error
	Reread     func() // makes the engine read the record again

	FromFeed func(context.Context, archive.Digest) (io.ReadCloser, error)
	Detours  func(ctx context.Context, from, to, platform string) ([]runstate.Archive, error) // see autoupdate.Follower

	Disabled error // why this member refuses upgrades; nil if it does not
}

// A Member is this process in its fleet, and the cluster.Membership of its engine. It is safe for
// concurrent use.
type Member struct {
	Parts
	backend Backend
	id      string
	started *guard.Started
	log     record.Logger

	attempted          chan struct{} // closed once lastJoin is set
	lastJoin           atomic.Pointer[joinResult]
	nudges             nudges
	viewChanged        chan struct{} // signalled when the loop has a new view
	poolErrors         chan error    // from checkPoolError to alarmOnPool
	irreversibleShared bool          // the record has this process's NoWayBack; only the loop uses it

	reportExpires time.Time // only refreshPeerReport uses these two
	reported      reportSources

	mu           sync.Mutex
	view         decide.View // the loop's latest view, without the reports
	presence     runstate.Presence
	peer         peerapi.Report // the decoded form of presence.Peer
	catchUp      catchUpState
	betterLeader string // see decide.View.FitterLeader
	shared       string // the latest run whose archive was seen in the backend during staging
	notReady     error  // the first error of the Ready hook since it last succeeded

	joiningUntil time.Time   // see firstReadTimeout
	hung         atomic.Bool // detectHang has reported a hang
	beforeStart  atomic.Bool // the engine runs without the application
}

// New returns the Member id of backend, which has not joined yet. Set its Parts before it is used.
func New(backend Backend, id string, started *guard.Started, log record.Logger) *Member {
	started.InFleet()
	m := &Member{
		backend:      backend,
		id:           id,
		started:      started,
		log:          log,
		attempted:    make(chan struct{}),
		viewChanged:  make(chan struct{}, 1),
		poolErrors:   make(chan error, 1),
		nudges:       nudges{added: make(chan struct{}, 1)},
		presence:     runstate.Presence{Unready: true},
		joiningUntil: time.Now().Add(firstReadTimeout),
	}
	closed := func() bool { return m.InService() != nil }
	started.Gate.Closed.Store(&closed)
	return m
}

// Join joins the fleet in the background, and starts the member's goroutines. The engine calls end after its loop has
// returned. end stops the goroutines and, if ctx is done, leaves the fleet, unless the server is only restarting.
func (m *Member) Join(ctx context.Context) (end func()) {
	// Heartbeats outlive ctx, so that the member can still release its turn.
	heartbeatCtx, stopHeartbeats := context.WithCancel(context.WithoutCancel(ctx))
	m.refreshPeerReport(ctx)

	workCtx, stopWork := context.WithCancel(ctx)
	var all sync.WaitGroup
	all.Go(func() { m.presenceLoop(workCtx) })
	go m.alarmOnPool(workCtx) // not awaited: the Notify hook may itself wait for the pool
	all.Go(func() {
		if !m.joinWithRetries(workCtx, heartbeatCtx) {
			return
		}
		all.Go(func() { m.sendNudges(workCtx) })
		all.Go(func() { m.pollDuringWaves(workCtx) })
		all.Go(func() { m.syncArchivesLoop(workCtx) })
		all.Go(func() { m.detectHang(workCtx) })
		all.Go(func() { m.stepDownWhileUnfit(workCtx) })
		m.listen(workCtx)
	})

	return func() {
		stopWork()
		all.Wait()
		m.stopFetching()

		// Heartbeats stop last. leave stops them itself, once it has removed the member from the run.
		defer stopHeartbeats()
		if m.shouldLeave(ctx) {
			m.leave(ctx, stopHeartbeats)
		}
	}
}

// shouldLeave reports whether the engine, whose context is ctx, has stopped for a deliberate, permanent shutdown of a
// member that has joined.
func (m *Member) shouldLeave(ctx context.Context) bool {
	joined := m.lastJoin.Load().membership != nil
	if !joined || ctx.Err() == nil {
		return false
	}
	if m.Turn.Restarting() || !m.exitIsDeliberate() {
		return false
	}

	// A drained member is expected back. It stays listed, so that its eviction shows that it has not returned.
	return !situation.OutOfRotation(m.lastView().Run.Restart, m.id)
}

// leave removes this member from the run, stops its heartbeats, and removes it from the fleet. It works even if ctx is
// done, and only logs an error.
func (m *Member) leave(ctx context.Context, stopHeartbeats func()) {
	ctx, cancel := wait.Within(context.WithoutCancel(ctx), leaveTimeout)
	defer cancel()

	err := m.leaveRun(ctx)
	stopHeartbeats()
	if err == nil {
		err = m.backend.Leave(ctx, cluster.MemberID(m.id))
	}
	if err != nil {
		m.log.Warn("cannot leave the fleet, the others will evict this member", "member", m.id, "error", err)
		return
	}
	m.log.Info("left the fleet", "member", m.id)
}

// A joinResult is the result of an attempt to join.
type joinResult struct {
	membership cluster.Membership
	err        error
}

// joinWithRetries verifies that the fleet belongs to this product, and then joins it. It retries until ctx is done, and
// reports whether it has joined. Heartbeats continue until heartbeatCtx is done.
func (m *Member) joinWithRetries(ctx, heartbeatCtx context.Context) bool {
	for attempt := 1; ; attempt++ {
		var membership cluster.Membership
		err := claimForProduct(ctx, m.backend.Record(), m.started.Identity.Product)
		if err == nil {
			ownKeys := []string{runstate.MemberKey(m.id), answerKey(m.id)}
			membership = m.backend.Join(heartbeatCtx, cluster.MemberID(m.id), ownKeys)
			m.log.Info("joining the fleet", "member", m.id)
		}

		m.lastJoin.Store(&joinResult{membership: membership, err: err})
		if attempt == 1 {
			close(m.attempted)
		}
		if err == nil {
			return true
		}

		m.checkPoolError(err)
		pause := retryPause
		if errors.As(err, new(*api.Refusal)) { // such as for the fleet of another product
			pause = time.Minute
		}
		if wait.For(ctx, pause) != nil {
			return false
		}
	}
}

// leaveTimeout is how long shutdown waits for the backend.
const leaveTimeout = 3 * time.Second

// exitIsDeliberate reports whether this shutdown should count as leaving the fleet. It returns false for a binary on
// trial that exits without being asked to: that is a failure, and must not be mistaken for scaling in.
func (m *Member) exitIsDeliberate() bool {
	return !m.started.OnTrial() || m.started.AwaitEnding()
}

// leaveRun releases what this departing member holds in the run, such as its turn, and notifies the affected members.
func (m *Member) leaveRun(ctx context.Context) error {
	err := m.Record.Update(ctx, m.Parts.Observe, func(v decide.View) (*runstate.Run, error) {
		if s := v.LeaveFleet(); s.Do == decide.ActSwap {
			return &s.Run, nil
		}
		return nil, nil
	})
	return errors.Join(err, m.nudges.flush(ctx, m.backend.Record()))
}

// Self implements cluster.Membership.
func (m *Member) Self() cluster.MemberID { return cluster.MemberID(m.id) }

// Members implements cluster.Membership.
func (m *Member) Members(ctx context.Context) ([]cluster.Member, error) {
	membership, err := m.membership(ctx)
	if err != nil {
		return nil, err
	}
	return membership.Members(ctx)
}

// Sync implements cluster.Membership. Members hold no replica, so there is nothing to wait for.
func (m *Member) Sync(ctx context.Context) error { return context.Cause(ctx) }

// TransferLeadership implements cluster.Membership.
func (m *Member) TransferLeadership(ctx context.Context, to cluster.MemberID) error {
	membership, err := m.membership(ctx)
	if err != nil {
		return err
	}
	return membership.TransferLeadership(ctx, to)
}

// membership returns the backend's membership, or the error of the last attempt to join. It waits up to
// firstReadTimeout for the first attempt.
func (m *Member) membership(ctx context.Context) (cluster.Membership, error) {
	if m.lastJoin.Load() == nil {
		select {
		case <-m.attempted:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(firstReadTimeout):
			return nil, errors.New("this server has not joined its fleet yet")
		}
	}
	e := m.lastJoin.Load()
	return e.membership, e.err
}

// lastView returns the control loop's latest view. Its Self is "" until the loop has read the record.
func (m *Member) lastView() decide.View {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.view
}

// answerKey returns the key in the record under which the member id answers other members' requests.
func answerKey(id string) string {
	return keyAnswer + strings.TrimPrefix(runstate.MemberKey(id), runstate.KeyMember)
}
