package bake

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Grace is for how long a server may be down in its bake time, and still have the rest of it.
const Grace = time.Hour

const (
	maxTick      = 5 * time.Second
	slowTicks    = 6               // between two of the costly steps: asking the application about its data, and other members
	maxUnhealthy = 5 * time.Minute // or half of the bake time, if that is less
)

// A Config has the parts that a Monitor uses.
type Config struct {
	Self    string
	Started *guard.Started

	LastRun func() tracking.Run // as the loop has seen it
	Observe func(context.Context) (decide.View, error)
	// Both are methods of turn.Checker.
	NoWayBack, Unreadable func(context.Context) (why string, known bool)
	Rollback              func(context.Context, api.RollbackOptions) (string, error)
	Disabled              bool // the application has turned automatic rollback off

	Cluster cluster.Membership
	Record  *record.Record
	Health  *health.Monitor
	Peers   *peer.Others
	Notices *events.Notices
	Log     record.Logger
}

// A Monitor is the bake time of one process. It is safe for concurrent use.
type Monitor struct {
	c                  Config
	wakeup, dataWakeup chan struct{}
	peerChecks         int // calls of othersFault

	mu    sync.Mutex
	spent time.Duration // of the time left in the journal
}

// New returns a Monitor that does nothing until Run.
func New(c Config) *Monitor {
	return &Monitor{c: c, wakeup: make(chan struct{}, 1), dataWakeup: make(chan struct{}, 1)}
}

// Wake says that a bake time may have begun.
func (m *Monitor) Wake() {
	for _, wakeup := range []chan struct{}{m.wakeup, m.dataWakeup} {
		select {
		case wakeup <- struct{}{}:
		default:
		}
	}
}

func (m *Monitor) bake() journal.Bake { return m.c.Started.Ledger.Now().Bake }

// Status says how the bake time of this member stands; nil if there is nothing to say.
func (m *Monitor) Status() *api.StatusBake {
	b := m.bake()
	if !b.Active() && b.Failed == "" || b.IsWatch() { // the run reports the end of a watch
		return nil
	}
	s := &api.StatusBake{Version: b.Version, Crashes: b.Crashes, Alarm: b.Alarm}
	if b.Failed != "" && s.Alarm == "" {
		s.Alarm = m.describeLocalRollback(b)
	}
	if b.Watches(m.c.Started.Identity.Version) {
		s.Until = time.Now().Add(max(m.remaining(b), 0)).UTC()
	}
	return s
}

func (m *Monitor) remaining(b journal.Bake) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return b.Left - m.spent
}

// edit changes the bake time b in the journal, unless that has ended meanwhile. change must not read the journal,
// which is locked.
func (m *Monitor) edit(b journal.Bake, change func(*journal.Bake)) {
	next := b
	if change(&next); next == b {
		return
	}
	err := m.c.Started.Ledger.Note(func(j *journal.Journal) {
		if j.Bake.Run == b.Run {
			change(&j.Bake)
		}
	})
	if err != nil {
		m.c.Log.Warn("cannot record the bake time in the journal", "error", err)
	}
}

// Run watches until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { m.pollReadable(ctx) })
	var compared time.Time
	for ctx.Err() == nil {
		if b := m.c.Started.Ledger.Now().Setback; !b.At.Equal(compared) {
			compared = b.At
			background.Go(func() { m.excuseIfSameFailure(ctx) })
		}
		if b := m.bake(); b.Active() && m.c.Started.IsServer() {
			m.watch(ctx, b)
			continue
		}
		select {
		case <-m.wakeup:
		case <-ctx.Done():
		}
	}
}

// A unreadyStreak is how long the binary has been unhealthy without a break.
type unreadyStreak struct {
	cause    error
	total    time.Duration
	blamable time.Duration // at its end, with the record readable
}

// watch returns when the bake time that began as first is over.
func (m *Monitor) watch(ctx context.Context, first journal.Bake) {
	tick, unreadyLimit := min(max(first.Time/20, 50*time.Millisecond), maxTick), min(first.Time/2, maxUnhealthy)
	if first.IsWatch() {
		tick = time.Second
	}
	var streak unreadyStreak
	recent := unreadyWindow{window: 2 * unreadyLimit}
	last, faulty, flapped := time.Now(), false, false
	stepped := m.c.Started.Clock.Stepped()
	for n := 0; ctx.Err() == nil; n++ {
		stepped = m.adjustForClockStep(stepped)
		j, elapsed := m.c.Started.Ledger.Now(), min(time.Since(last), 3*maxTick) // the process may have been frozen
		last = time.Now()
		b, r := j.Bake, m.c.LastRun()
		switch {
		case !b.Active() || b.Run != first.Run:
			return
		case !j.Idle(): // the next turn has begun here
		case b.Failed == "" && b.Version != m.c.Started.Identity.Version, // a person has replaced the binary
			r.Chain() == b.Run && !r.Committed.IsZero(): // while this machine was suspended
			m.edit(b, func(b *journal.Bake) { *b = journal.Bake{} })
		case b.IsWatch():
			m.extendWatch(b)
		default:
			m.countDown(b, elapsed)
			m.checkReady(ctx, b, &streak, elapsed)
			fault := m.fault(b, streak, unreadyLimit)
			flapping := ""
			// The margin of a tick lets an unbroken spell become a fault first.
			if recent.add(streak.cause, elapsed) > unreadyLimit+tick {
				flapping = fmt.Sprintf("%s was not ready on %s for more than half of the last %v: %v",
					b.Version, m.c.Self, recent.window, recent.cause)
			}
			if faulty != (fault != "") || flapped != (flapping != "") {
				faulty, flapped, n = fault != "", flapping != "", 0
			}
			if b.Failed == "" {
				m.recordUnready(streak, unreadyLimit)
			}
			// At first a fault is judged at every tick: just after a start, the record or the members may not answer yet.
			if n%slowTicks == 0 || faulty && n < slowTicks {
				m.handleFault(ctx, fault, flapping, streak.total >= unreadyLimit && streak.blamable < unreadyLimit)
			}
			m.notify(ctx)
			// A spell that has begun in time is followed to its end.
			if b = m.bake(); m.remaining(b) <= 0 && (streak.total == 0 || streak.total > 2*unreadyLimit) {
				m.finish(b)
			}
		}
		wait.For(ctx, tick)
	}
}

// extendWatch keeps a watch from lapsing while the server runs. The loop ends it.
func (m *Monitor) extendWatch(b journal.Bake) {
	lapses, ending := time.Now().Add(Grace).UTC(), m.c.Started.Ending()
	m.edit(b, func(b *journal.Bake) {
		if b.Running = b.Running || !ending; b.Failed == "" && lapses.Sub(b.Lapses) > Grace/6 {
			b.Lapses = lapses
		}
	})
}

// adjustForClockStep postpones the lapse of the bake time if the wall clock has stepped forward. before is its last result.
func (m *Monitor) adjustForClockStep(before time.Duration) (stepped time.Duration) {
	stepped = m.c.Started.Clock.Stepped()
	if b := m.bake(); stepped-before > time.Second && b.Run != "" {
		m.edit(b, func(b *journal.Bake) { b.Lapses = b.Lapses.Add(stepped - before) })
		m.c.Record.Wake() // the watchdog may have exited since the step
	}
	return stepped
}

// countDown takes the time that has passed off the bake time, unless its run still works.
func (m *Monitor) countDown(b journal.Bake, elapsed time.Duration) {
	r := m.c.LastRun()
	rolling := r.Chain() == b.Run && r.Status == tracking.Working
	m.mu.Lock()
	if m.spent += elapsed; rolling {
		m.spent = 0
	}
	spent, due := m.spent, m.spent >= min(b.Time/10, time.Minute)
	if due {
		m.spent = 0
	}
	m.mu.Unlock()
	lapses, baking := time.Now().Add(b.Time+Grace).UTC(), m.c.Started.Baking()
	m.edit(b, func(b *journal.Bake) {
		switch b.Running = b.Running || baking && !m.c.Started.Ending(); {
		case rolling && (b.Left != b.Time || lapses.Sub(b.Lapses) > time.Minute):
			b.Left, b.Lapses = b.Time, lapses
		case due:
			b.Left -= spent
		}
	})
}

// checkReady asks the application whether it is ready.
func (m *Monitor) checkReady(ctx context.Context, b journal.Bake, streak *unreadyStreak, elapsed time.Duration) {
	var err error
	if b.WasReady && b.Failed == "" {
		err = m.c.Health.Ready(ctx)
	}
	if err == nil || ctx.Err() != nil {
		*streak = unreadyStreak{}
		return
	}
	if streak.cause == nil {
		elapsed = 1 // it may have begun just now
	}
	limited, cancel := wait.Within(ctx, health.Timeout)
	defer cancel()
	streak.cause, streak.total, streak.blamable = err, streak.total+elapsed, streak.blamable+elapsed
	if _, err := m.c.Record.Revision(limited); err != nil {
		streak.blamable = 0
	}
}

// fault says why the release has failed on this member; "" if it has not.
func (m *Monitor) fault(b journal.Bake, streak unreadyStreak, unreadyLimit time.Duration) string {
	switch {
	case b.Failed != "":
		return m.describeLocalRollback(b)
	case b.Crashing().Why != "":
		return fmt.Sprintf("%s %s on %s", b.Version, b.Crashing().Why, m.c.Self)
	case streak.total >= unreadyLimit:
		return fmt.Sprintf("%s has not been ready on %s for %v: %v", b.Version, m.c.Self, unreadyLimit, streak.cause)
	}
	return ""
}

func (m *Monitor) describeLocalRollback(b journal.Bake) string {
	return fmt.Sprintf("%s %s on %s, which rolled back to %s", b.Version, b.Failed, m.c.Self, m.c.Started.Identity.Version)
}

// notify tells the application of the alarm, once for each.
func (m *Monitor) notify(ctx context.Context) {
	b := m.bake()
	if b.Alarm == "" {
		return
	}
	n := api.Notice{ID: m.noticeID(b), Type: "bake.alarm", Version: b.Version, Reason: reasons.Baking, Text: b.Alarm}
	if b.Notified != n.ID && m.c.Notices.Send(ctx, n) {
		m.edit(b, func(b *journal.Bake) { b.Notified = n.ID })
	}
}

func (m *Monitor) noticeID(b journal.Bake) string { return events.NoticeID(b.Run, m.c.Self, b.Failed) }

// finish ends the bake time. That a binary has failed it stays known until the next upgrade.
func (m *Monitor) finish(b journal.Bake) {
	if b.Run == "" {
		return
	}
	if b.Alarm == "" {
		m.c.Log.Info("bake.passed", "run", b.Run, "version", b.Version, "crashes", b.Crashes)
	} else if b.Failed == "" {
		m.c.Log.Warn("the bake time has ended with an alarm", "run", b.Run, "version", b.Version, "alarm", b.Alarm)
	}
	m.edit(b, func(b *journal.Bake) {
		if b.Over = true; b.Failed == "" {
			*b = journal.Bake{}
		}
	})
	m.mu.Lock()
	defer m.mu.Unlock()
	m.spent = 0
}
