package bake

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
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

const (
	maxTick   = 5 * time.Second
	slowTicks = 6 // ticks between the costly checks of the application's data and of other members
)

// A Config has the parts that a Monitor uses.
type Config struct {
	Self    string
	Started *guard.Started

	LastRun func() tracking.Run // returns the run that the control loop last saw
	Observe func(context.Context) (decide.View, error)
	// These are methods of turn.Checker.
	WhyNoRollback, Unreadable func(context.Context) (why string, known bool)
	Vouches                   func() bool

	Unserved   func() string // canary.Analyzer.Unserved
	MinHealthy time.Duration
	Rollback   func(context.Context, api.RollbackOptions) (string, error)
	Disabled   bool // the application has turned automatic rollback off

	Cluster cluster.Membership
	Record  *record.Record
	Health  *health.Monitor
	Peers   *peer.Others
	Notices *events.Notices
	Log     record.Logger
}

// A Monitor observes the running binary after its acceptance. It is safe for concurrent use.
type Monitor struct {
	c                  Config
	wakeup, dataWakeup chan struct{}
	peerChecks         int       // calls of findPeerRollback
	outcome            string    // the last one that rollBackInRun has logged
	readySince         time.Time // see awaitSettings

	mu    sync.Mutex
	spent time.Duration // elapsed time not yet subtracted from the journal's Bake.Left
}

// New returns a Monitor that does nothing until Run.
func New(c Config) *Monitor {
	return &Monitor{c: c, wakeup: make(chan struct{}, 1), dataWakeup: make(chan struct{}, 1)}
}

// Wake makes the Monitor reread the journal, because a bake time (the monitoring after an upgrade) may have begun.
func (m *Monitor) Wake() {
	wait.Signal(m.wakeup)
	wait.Signal(m.dataWakeup)
}

// bake returns the current state of the bake time from the journal.
func (m *Monitor) bake() journal.Bake { return m.c.Started.Journal.Now().Bake }

// Status returns the state of this member's bake time while that is running, after it has failed, and while its alarm
// lasts. Otherwise it returns nil.
func (m *Monitor) Status() *api.StatusBake {
	b := m.bake()
	if r := m.c.LastRun(); returned(b, &r) {
		return &api.StatusBake{Version: b.Version, Crashes: b.Crashes, Alarm: m.describeReturn(b), Returned: true}
	}
	if !b.Active() && b.Failed == "" || b.IsWatch() && b.Alarm == "" { // the run reports a failure in a watch
		return nil
	}
	s := &api.StatusBake{Version: b.Version, Crashes: b.Crashes, Alarm: b.Alarm}
	if b.Failed != "" && s.Alarm == "" {
		s.Alarm = m.describeLocalRollback(b)
	}
	if b.Watches(m.c.Started.Identity.Version) && !b.IsWatch() {
		s.Until = time.Now().Add(max(m.elapsed(b).Left, 0)).UTC()
	}
	return s
}

// elapsed returns b with the time subtracted that has passed since it was saved.
func (m *Monitor) elapsed(b journal.Bake) journal.Bake {
	m.mu.Lock()
	defer m.mu.Unlock()
	b.Left -= m.spent
	return b
}

// edit changes the bake time b in the journal, unless that has ended meanwhile. change must not read the journal,
// which is locked.
func (m *Monitor) edit(b journal.Bake, change func(*journal.Bake)) {
	next := b
	change(&next)
	if next == b {
		return
	}
	err := m.c.Started.Journal.Note(func(j *journal.Journal) {
		if j.Bake.Run == b.Run {
			change(&j.Bake)
		}
	})
	if err != nil {
		m.c.Log.Warn("cannot record the bake time in the journal", "error", err)
	}
}

// Run monitors each bake time of this process until ctx is done. After a rollback, it also checks whether the restored
// binary fails too.
func (m *Monitor) Run(ctx context.Context) {
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { m.pollReadable(ctx) })
	var compared time.Time
	for ctx.Err() == nil {
		if b := m.c.Started.Journal.Now().Setback; !b.At.Equal(compared) {
			compared = b.At
			background.Go(func() { m.excuseIfSameFailure(ctx) })
		}
		if m.bake().Restored {
			m.notify(ctx)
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

// An unreadyStreak is an unbroken period in which the binary is not ready.
type unreadyStreak struct {
	cause    error
	total    time.Duration
	blamable time.Duration // the part since the record was last unreadable
}

// watch monitors the binary until its observation, whose initial state is first, is over. At each tick it advances the
// countdown, and in a bake time checks readiness and crashes. On a failure it raises the alarm and requests a rollback.
func (m *Monitor) watch(ctx context.Context, first journal.Bake) {
	tick := min(max(first.Time/20, 50*time.Millisecond), maxTick)
	unreadyLimit := min(first.Time/limits.UnreadyDivisor, limits.MaxUnready)
	if first.IsWatch() {
		tick = time.Second
		unreadyLimit = limits.MaxUnready
	}
	m.mu.Lock()
	m.spent = 0
	m.mu.Unlock()
	var streak unreadyStreak
	recent := unreadyWindow{window: 2 * unreadyLimit}
	last := time.Now()
	faulty := false
	flapped := false
	stepped := m.c.Started.Clock.Stepped()
	for n := 0; ctx.Err() == nil; n++ {
		stepped = m.adjustForClockStep(stepped)
		m.c.Started.OutliveStopSignal()
		j, elapsed := m.c.Started.Journal.Now(), min(time.Since(last), 3*maxTick) // the process may have been frozen
		last = time.Now()
		b := j.Bake
		r := m.c.LastRun()
		switch {
		case !b.Active() || b.Run != first.Run:
			return
		case !j.Idle(): // this member has begun a turn of another run
		case b.Failed == "" && b.Version != m.c.Started.Identity.Version, // the binary was replaced manually
			r.Chain() == b.Run && !r.Committed.IsZero(): // committed while this machine was suspended
			m.edit(b, func(b *journal.Bake) { *b = journal.Bake{} })
		case b.Restarted != "":
			m.awaitSettings(ctx, b)
		case b.IsWatch():
			m.countDown(b, elapsed)
			m.noteHealthy(b, false)
			m.rollBackInRun(ctx, b)
			if b.Alarm != "" { // from the bake time
				m.checkReady(ctx, b, &streak, elapsed)
				if recent.add(streak.cause, elapsed) == 0 && !b.Crashing {
					m.edit(b, func(b *journal.Bake) { b.Alarm = "" })
				}
			}
			tick = time.Second
			if !m.elapsed(m.bake()).Observation().Observed {
				m.finish(b)
			}
		default:
			m.countDown(b, elapsed)
			if b.Failed == "" {
				m.noteHealthy(b, false)
			}
			m.checkReady(ctx, b, &streak, elapsed)
			fault := m.fault(b, streak, unreadyLimit)
			flapping := ""
			// The margin of a tick lets an unbroken streak become a fault first.
			if recent.add(streak.cause, elapsed) > unreadyLimit+tick {
				flapping = fmt.Sprintf("%s was not ready on %s for more than half of the last %v: %v",
					b.Version, m.c.Self, recent.window, recent.cause)
			}
			if faulty != (fault != "") || flapped != (flapping != "") {
				faulty = fault != ""
				flapped = flapping != ""
				n = 0
			}
			if b.Failed == "" {
				m.recordUnready(streak, unreadyLimit)
			}
			// A new fault is handled at every tick, because just after a start, the record or the members may not
			// respond yet.
			if n%slowTicks == 0 || faulty && n < slowTicks {
				m.handleFault(ctx, fault, flapping, streak.total >= unreadyLimit && streak.blamable < unreadyLimit)
			}
			m.notify(ctx)
			// A streak that began within the bake time extends it until the outcome is known.
			b = m.bake()
			if m.elapsed(b).Left <= 0 && (streak.total == 0 || streak.total > 2*unreadyLimit) {
				m.finish(b)
			}
		}
		wait.For(ctx, tick)
	}
}

// adjustForClockStep postpones the expiry of the bake time by any forward step of the wall clock, so that a clock jump
// does not end the monitoring early. It returns the sum of all steps so far, which the next call takes as before.
func (m *Monitor) adjustForClockStep(before time.Duration) (stepped time.Duration) {
	stepped = m.c.Started.Clock.Stepped()
	if b := m.bake(); stepped-before > time.Second && b.Run != "" {
		m.edit(b, func(b *journal.Bake) { b.Lapses = b.Lapses.Add(stepped - before) })
		m.c.Record.Wake() // the watchdog may have exited since the step
	}
	return stepped
}

// countDown subtracts elapsed from the remaining time, and occasionally saves the result in the journal. While the
// upgrade is still in progress, it keeps the observation at its full length.
func (m *Monitor) countDown(b journal.Bake, elapsed time.Duration) {
	r := m.c.LastRun()
	rolling := r.Chain() == b.Run && r.Status == tracking.Working
	saveAfter := min(b.Time/10, time.Minute)
	if b.IsWatch() { // the control loop notes the end of its run
		rolling = !b.Observation().Late
		saveAfter = time.Minute
	}
	m.mu.Lock()
	m.spent += elapsed
	if rolling {
		m.spent = 0
	}
	spent, due := m.spent, m.spent >= saveAfter
	if due {
		m.spent = 0
	}
	m.mu.Unlock()
	lapses := time.Now().Add(b.Time + limits.MaxDowntime).UTC()
	serving := m.c.Started.Observed() && !m.leaving()
	m.edit(b, func(b *journal.Bake) {
		// If the next start finds Running still set, it counts a crash.
		b.Running = b.Running || serving && b.CountsEveryExit() && !m.c.Started.Ending()
		if (rolling || b.IsWatch()) && lapses.Sub(b.Lapses) > time.Minute {
			b.Lapses = lapses
		}
		if rolling && !b.IsWatch() {
			b.Left = b.Time
		} else if due {
			b.Left -= spent
		}
	})
}

// checkReady calls the application's Ready hook. A failure adds elapsed to streak, the current period of unreadiness,
// and a success resets it. If the cluster's shared record is unreadable too, the time so far is not blamed on the
// release. The hook is skipped if the previous binary was not ready either, or after a rollback.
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
		elapsed = 1 // the streak may have begun just now
	}
	limited, cancel := wait.Within(ctx, limits.ReadyTimeout)
	defer cancel()
	streak.cause = err
	streak.total = streak.total + elapsed
	streak.blamable = streak.blamable + elapsed
	if _, err := m.c.Record.Revision(limited); err != nil {
		streak.blamable = 0
	}
}

// fault returns why the release has failed its bake time on this member, or "" if it has not.
func (m *Monitor) fault(b journal.Bake, streak unreadyStreak, unreadyLimit time.Duration) string {
	switch {
	case b.Failed != "":
		return m.describeLocalRollback(b)
	case b.Crashing && b.CrashFailure().Why != "":
		return fmt.Sprintf("%s %s on %s", b.Version, b.CrashFailure().Why, m.c.Self)
	case streak.total >= unreadyLimit:
		return fmt.Sprintf("%s has not been ready on %s for %v: %v", b.Version, m.c.Self, unreadyLimit, streak.cause)
	}
	return m.totalFailure(b)
}

// describeLocalRollback returns the alarm text for a release that failed its bake time, and was rolled back on this
// machine.
func (m *Monitor) describeLocalRollback(b journal.Bake) string {
	return fmt.Sprintf("%s %s on %s, which rolled back to %s", b.Version, b.Failed, m.c.Self, m.c.Started.Identity.Version)
}

// notify sends the bake time's alarm to the application, unless it was already sent.
func (m *Monitor) notify(ctx context.Context) {
	b := m.bake()
	if r := m.c.LastRun(); returned(b, &r) {
		b.Alarm = m.describeReturn(b)
	}
	if b.Alarm == "" {
		return
	}
	n := api.Notice{ID: m.noticeID(b), Type: "bake.alarm", Version: b.Version, Reason: reasons.Baking, Text: b.Alarm}
	if b.Notified != n.ID {
		if m.c.Notices.Send(ctx, n) {
			m.edit(b, func(b *journal.Bake) { b.Notified = n.ID })
		}
	}
}

// noticeID returns a stable ID for the alarm notification of b, so that the application is not notified twice.
func (m *Monitor) noticeID(b journal.Bake) string { return events.NoticeID(b.Run, m.c.Self, b.Failed) }

// finish ends the bake time of b and logs its result, or ends the observation if b is a watch. A failure, and the
// number of crashes, stay in the journal until the next upgrade.
func (m *Monitor) finish(b journal.Bake) {
	switch {
	case b.Run == "", b.IsWatch():
	case b.Alarm == "" && !b.Crashing:
		m.c.Log.Info("bake.passed", "run", b.Run, "version", b.Version, "crashes", b.Crashes)
	case b.Failed == "":
		m.c.Log.Warn("the bake time has ended with an alarm", "run", b.Run, "version", b.Version, "alarm", b.Alarm)
	}
	m.edit(b, func(b *journal.Bake) {
		switch {
		case b.Failed == "" && !b.IsWatch():
			b.Time, b.Left = 0, min(b.Left, 0)-b.Time
		case b.Failed == "" && b.Crashes == 0:
			*b = journal.Bake{}
		default:
			b.Over = true
		}
	})
	m.mu.Lock()
	m.spent = 0
	m.mu.Unlock()
	m.c.Record.Wake()
}
