package sqlcluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
)

const (
	missedBeats    = 4   // make a member silent
	beatsPerSecond = 240 // of a whole fleet, at most
	fastestPoll    = 25 * time.Millisecond
	sweepEvery     = 240 // intervals, at which the leader removes what is left of archives
)

// A poller asks the database for news, in rounds, on behalf of all in this process who want to know. Its goroutine runs while
// the process is a member or somebody waits.
type poller struct {
	db     *database
	config Config
	wake   chan struct{} // has the goroutine think again about when the next round is due

	mu       sync.Mutex
	running  bool
	member   *membership // nil before Join
	waiters  int
	begun    int           // rounds
	ended    int           // rounds
	roundEnd chan struct{} // closed and replaced when a round ends
	err      error         // of the last round
	urgent   bool          // the next round is due at once
	last     time.Time     // when the last round began
	active   time.Time     // when this process last swapped, or came to lead
	promised time.Duration // the interval that the last heartbeat has announced

	started float64 // tells apart the servers that have answered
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

// interval returns the time between two heartbeats in a fleet of n.
func interval(heartbeat time.Duration, n int) time.Duration {
	return max(heartbeat, time.Duration(n)*time.Second/beatsPerSecond)
}

// pollDelay returns the time between two polls of a process that was last active so long ago.
func pollDelay(idle, interval time.Duration) time.Duration {
	return min(max(idle/4, fastestPoll), interval)
}

// interval returns the time between two heartbeats of this process.
func (p *poller) interval() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.promised
}

// startOrWake starts the goroutine, or wakes it. The caller holds p.mu.
func (p *poller) startOrWake() {
	if !p.running {
		p.running = true
		go p.loop()
	}
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (p *poller) loop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.waiters > 0 || p.member.isLive() {
		due := time.Until(p.last.Add(pollDelay(p.last.Sub(p.active), p.promised)))
		if due > 0 && !p.urgent {
			p.mu.Unlock()
			select {
			case <-time.After(due):
			case <-p.wake:
			}
			p.mu.Lock()
			continue
		}
		p.begun++
		p.urgent, p.last = false, time.Now()
		m := p.member
		p.mu.Unlock()
		err := p.round(m)
		p.mu.Lock()
		p.ended, p.err = p.begun, err
		close(p.roundEnd)
		p.roundEnd = make(chan struct{})
	}
	p.running = false
}

// join has rounds send the heartbeats of m, from now until its context is done. It fails if there has been a member before.
func (p *poller) join(m *membership) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.member != nil {
		return errors.New("this Fleet has joined before: make a new one for each member")
	}
	p.member, m.firstRound, p.urgent = m, p.begun+1, true
	p.db.pool.keepUntil(m.ctx)
	p.startOrWake()
	context.AfterFunc(m.ctx, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.startOrWake()
	})
	return nil
}

// swapped notes a swap of this process. Its waiters hear of it at once, and others are likely to answer it soon.
func (p *poller) swapped() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.active, p.urgent = time.Now(), true
	if p.running {
		p.startOrWake()
	}
}

// await returns once the round with that number has ended, with the error of the latest one. The caller holds p.mu, which is
// released meanwhile.
func (p *poller) await(ctx context.Context, round int) error {
	if err := errors.Join(p.db.invalid, context.Cause(ctx)); err != nil {
		return err
	}
	for p.ended < round {
		p.waiters++
		p.startOrWake()
		end := p.roundEnd
		p.mu.Unlock()
		select {
		case <-end:
		case <-ctx.Done():
		}
		p.mu.Lock()
		p.waiters--
		if ctx.Err() != nil {
			p.startOrWake() // so that it ends, if nobody else waits
			return context.Cause(ctx)
		}
	}
	return p.err
}

// awaitFresh is await for a round that begins after the call, and at once.
func (p *poller) awaitFresh(ctx context.Context) error {
	p.urgent = p.urgent || ctx.Err() == nil
	return p.await(ctx, p.begun+1)
}

func (p *poller) refresh(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.awaitFresh(ctx)
}

// wait is tracking.Store's Wait.
func (p *poller) wait(ctx context.Context, since string) (keys []string, now string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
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
