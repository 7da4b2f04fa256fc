package sqlcluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
)

const (
	missedBeats    = 4   // missed heartbeats after which a member is unhealthy
	beatsPerSecond = 240 // maximum for a whole fleet
	fastestPoll    = 25 * time.Millisecond
	sweepEvery     = 240 // heartbeat intervals between the leader's sweeps of archives
)

// A poller polls the database for changes, in numbered rounds, on behalf of all callers in this process. Its goroutine
// runs while the process is a member or a caller is waiting.
type poller struct {
	db     *database
	config Config
	wake   chan struct{} // makes the goroutine recompute when the next round is due

	mu       sync.Mutex
	running  bool
	member   *membership // nil before Join
	waiters  int
	begun    int           // number of rounds started
	ended    int           // number of rounds completed
	roundEnd chan struct{} // closed and replaced when a round ends
	err      error         // result of the last round
	urgent   bool          // the next round is due at once
	last     time.Time     // when the last round began
	active   time.Time     // when this process last swapped, or became the leader
	promised time.Duration // the interval that the last heartbeat has announced

	started float64 // start time of the database server, to detect a restart or failover
	history history
	view    view
}

// A view is the membership as of the last poll.
type view struct {
	at      point
	healthy map[cluster.MemberID]bool // has every member
	leader  cluster.MemberID
}

func newPoller(db *database, c Config) *poller {
	return &poller{db: db, config: c, wake: make(chan struct{}, 1), roundEnd: make(chan struct{}), promised: c.Heartbeat}
}

// interval returns the time between two heartbeats in a fleet of n members: the configured heartbeat, or longer if the
// database would otherwise get more than beatsPerSecond.
func interval(heartbeat time.Duration, n int) time.Duration {
	return max(heartbeat, time.Duration(n)*time.Second/beatsPerSecond)
}

// pollDelay returns the time between two polls of the database. idle is the time since the last activity, such as a
// write. Other members are likely to react to that soon, so the delay starts at fastestPoll and grows to interval.
func pollDelay(idle, interval time.Duration) time.Duration {
	return min(max(idle/4, fastestPoll), interval)
}

// interval returns the time between two heartbeats of this process.
func (p *poller) interval() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.promised
}

// startOrWake starts the goroutine that polls the database, or makes it reconsider when the next poll is due. The
// caller holds p.mu.
func (p *poller) startOrWake() {
	if !p.running {
		p.running = true
		go p.loop()
	}
	wait.Signal(p.wake)
}

// loop polls the database whenever a poll is due or requested, and wakes the callers that wait for its result. It
// returns once this process neither sends heartbeats nor has such callers.
func (p *poller) loop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.waiters > 0 || p.member.isLive() {
		if untilDue := p.untilNextPoll(); untilDue > 0 && !p.urgent {
			p.sleepUnlocked(untilDue)
			continue // the state may have changed meanwhile
		}
		p.runRoundUnlocked()
	}
	p.running = false
}

// untilNextPoll returns the time until the next poll is due. Polls are frequent soon after this process was active, and
// then slow down to the heartbeat interval. The caller holds p.mu.
func (p *poller) untilNextPoll() time.Duration {
	lastPoll := p.last
	sinceActivity := lastPoll.Sub(p.active)
	return time.Until(lastPoll.Add(pollDelay(sinceActivity, p.promised)))
}

// sleepUnlocked sleeps for d, or until the poller is woken. The caller holds p.mu, which is released meanwhile.
func (p *poller) sleepUnlocked(d time.Duration) {
	p.mu.Unlock()
	select {
	case <-time.After(d):
	case <-p.wake:
	}
	p.mu.Lock()
}

// runRoundUnlocked runs the next round, and wakes the callers that wait for it. The caller holds p.mu, which is
// released during the round.
func (p *poller) runRoundUnlocked() {
	p.begun++
	p.urgent = false
	p.last = time.Now()
	member := p.member

	p.mu.Unlock()
	err := p.round(member)
	p.mu.Lock()

	p.ended = p.begun
	p.err = err
	close(p.roundEnd)
	p.roundEnd = make(chan struct{})
}

// join starts sending the heartbeats of m, until its context is done. It fails if a member has joined before.
func (p *poller) join(m *membership) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.member != nil {
		return errors.New("this Fleet has joined before: make a new one for each member")
	}
	p.member = m
	m.firstRound = p.begun + 1
	p.urgent = true
	p.db.pool.keepUntil(m.ctx)
	p.startOrWake()
	context.AfterFunc(m.ctx, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.startOrWake()
	})
	return nil
}

// swapped is called after this process has written the record. It triggers a poll for local waiters, and speeds up
// later polls, since other members are likely to react.
func (p *poller) swapped() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.active = time.Now()
	p.urgent = true
	if p.running {
		p.startOrWake()
	}
}

// await waits until the database poll with the number round has completed, and returns the error of the latest poll.
// The caller holds p.mu, which is released while waiting.
func (p *poller) await(ctx context.Context, round int) error {
	if err := errors.Join(p.db.invalid, context.Cause(ctx)); err != nil {
		return err
	}

	for p.ended < round { // p.ended is the number of the last completed poll
		p.awaitRoundEnd(ctx)
		if ctx.Err() != nil {
			p.startOrWake() // lets the goroutine exit if this was the last waiter
			return context.Cause(ctx)
		}
	}
	return p.err
}

// awaitRoundEnd waits until a round ends or ctx is done. Meanwhile the caller counts as a waiter, which keeps the
// polling goroutine running. The caller holds p.mu, which is released while waiting.
func (p *poller) awaitRoundEnd(ctx context.Context) {
	p.waiters++
	p.startOrWake()
	roundEnded := p.roundEnd

	p.mu.Unlock()
	select {
	case <-roundEnded:
	case <-ctx.Done():
	}
	p.mu.Lock()
	p.waiters--
}

// awaitFresh requests an immediate poll of the database, and waits for it. A poll that is already running does not
// count, since its result may predate the call. The caller holds p.mu.
func (p *poller) awaitFresh(ctx context.Context) error {
	if ctx.Err() == nil {
		p.urgent = true
	}
	return p.await(ctx, p.begun+1)
}

// refresh polls the database now, and waits for the result.
func (p *poller) refresh(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.awaitFresh(ctx)
}

// wait implements tracking.Store.Wait: it blocks until a poll shows a change after the position since.
func (p *poller) wait(ctx context.Context, since string) (keys []string, now string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// If the cached changes do not cover since, poll first, so that the returned position is current.
	if _, known := p.history.after(since); known {
		err = context.Cause(ctx)
	} else {
		err = p.awaitFresh(ctx)
	}
	for err == nil {
		if now := p.history.position(); now != since {
			keys, _ := p.history.after(since)
			return keys, now, nil
		}
		err = p.await(ctx, p.ended+1)
	}
	return nil, "", err
}
