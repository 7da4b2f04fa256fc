package bake

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
)

const (
	maxTick   = 5 * time.Second
	slowTicks = 6 // ticks between the costly checks of the application's data and of other members
)

// A Config has the parts that a Monitor uses.
type Config struct {
	Self    string
	Started *guard.Started

	LastRun func() runstate.Run // returns the run that the control loop last saw
	// These are methods of turn.Checker.
	WhyNoRollback, Unreadable func(context.Context) (why string, known bool)
	Vouches                   func() bool

	Unserved   func() string // canary.Analyzer.Unserved
	MinHealthy time.Duration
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
	c          Config
	wakeup     chan struct{} // wakes Check
	dataWakeup chan struct{} // wakes pollReadable
	setbacks   chan struct{} // wakes Run

	// Only Check and its findings use these.
	ticks         *tickState // nil outside an observation
	loggedOutcome string     // the last one that findingInWatch has logged
	readySince    time.Time  // see awaitSettings

	mu    sync.Mutex
	spent time.Duration // elapsed time not yet subtracted from the journal's Bake.Left
}

// New returns a Monitor that does nothing until Run and Check are called.
func New(c Config) *Monitor {
	return &Monitor{
		c:          c,
		wakeup:     make(chan struct{}, 1),
		dataWakeup: make(chan struct{}, 1),
		setbacks:   make(chan struct{}, 1),
	}
}

// Wake makes the Monitor reread the journal, because a bake time (the monitoring after an upgrade) may have begun.
func (m *Monitor) Wake() {
	wait.Signal(m.wakeup)
	wait.Signal(m.dataWakeup)
	wait.Signal(m.setbacks)
}

// bake returns the current state of the bake time from the journal.
func (m *Monitor) bake() journal.Bake { return m.c.Started.Journal.Now().Bake }

// Status returns the state of this member's bake time while that is running, after it has failed, and while its alarm
// lasts. Otherwise it returns nil.
func (m *Monitor) Status() *api.StatusBake {
	bake := m.bake()
	run := m.c.LastRun()
	status := &api.StatusBake{Version: bake.Version, Crashes: bake.Crashes, Alarm: bake.Alarm}
	if returned(bake, &run) { // this member has undone a rollback, because the restored binary kept crashing
		status.Alarm = m.describeReturn(bake)
		status.Returned = true
		return status
	}

	if m.undidLocalRollback(bake) {
		status.Version = bake.Return.Version
		status.Alarm = m.describeFailedStart(bake)
		status.Returned = true
		return status
	}

	rolledBack := bake.Failed != ""
	if !bake.Active() && !rolledBack {
		return nil
	}

	// A watch is an observation without a bake time. The run reports its failure, so only an alarm is shown here.
	if bake.IsWatch() && bake.Alarm == "" {
		return nil
	}

	if rolledBack && status.Alarm == "" {
		status.Alarm = m.describeLocalRollback(bake)
	}

	// The status shows an end time only while the running version is in its bake time.
	if bake.Watches(m.c.Started.Identity.Version) && !bake.IsWatch() {
		left := max(m.upToDate(bake).Left, 0)
		status.Until = time.Now().Add(left).UTC()
		status.NoRollback = m.applicableObstacle(bake) != ""
	}
	return status
}

// edit applies change to bake in the journal, unless that observation has ended meanwhile. change must not read the
// journal, which is locked.
func (m *Monitor) edit(bake journal.Bake, change func(*journal.Bake)) {
	// Try the change on a copy, to avoid a write that changes nothing.
	changed := bake
	change(&changed)
	if changed == bake {
		return
	}

	err := m.c.Started.Journal.Note(func(j *journal.Journal) {
		if j.Bake.Run == bake.Run {
			change(&j.Bake)
		}
	})
	if err != nil {
		m.c.Log.Warn("cannot record the bake time in the journal", "error", err)
	}
}

// Run does the work beside Check, until ctx is done. It keeps the journal's facts about the data up to date, and after
// a rollback checks whether the restored binary fails too.
func (m *Monitor) Run(ctx context.Context) {
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { m.pollReadable(ctx) })

	var lastSetback time.Time
	for ctx.Err() == nil {
		// After each automatic rollback, check once whether the restored binary fails too.
		setback := m.c.Started.Journal.Now().Setback
		if !setback.At.Equal(lastSetback) {
			lastSetback = setback.At
			background.Go(func() { m.excuseIfSameFailure(ctx) })
		}

		select {
		case <-m.setbacks:
		case <-ctx.Done():
		}
	}
}

// Check implements response.Monitor, for the readiness and the crashes of an accepted binary.
func (m *Monitor) Check(ctx context.Context) response.Finding {
	if m.ticks == nil {
		m.ticks = m.beginTicks(m.awaitObservation(ctx))
	} else {
		wait.Tick(ctx, m.ticks.interval)
		m.ticks.ticks++
	}

	if ctx.Err() != nil {
		return response.Finding{}
	}
	return m.tick(ctx)
}

// awaitObservation waits until this process is observed or ctx is done, and returns that observation.
func (m *Monitor) awaitObservation(ctx context.Context) journal.Bake {
	for {
		// A member undoes a rollback run if the restored binary keeps crashing. That ends the observation, which
		// usually sends the alarms, so this loop has to send that one.
		if m.bake().Restored {
			m.notify(ctx)
		}

		if bake := m.bake(); bake.Active() && m.c.Started.IsServer() {
			return bake
		}

		select {
		case <-m.wakeup:
		case <-ctx.Done():
			return journal.Bake{}
		}
	}
}

// describeLocalRollback returns the alarm text for a release that failed its bake time, and was rolled back on this
// machine.
func (m *Monitor) describeLocalRollback(bake journal.Bake) string {
	running := m.c.Started.Identity.Version
	return fmt.Sprintf("%s %s on %s, which rolled back to %s", bake.Version, bake.Failed, m.c.Self, running)
}

// notify sends the bake time's alarm to the application, unless it was already sent.
func (m *Monitor) notify(ctx context.Context) {
	bake := m.bake()
	run := m.c.LastRun()
	alarm := bake.Alarm
	if returned(bake, &run) {
		alarm = m.describeReturn(bake)
	}
	if m.undidLocalRollback(bake) {
		alarm = m.describeFailedStart(bake)
	}
	if alarm == "" {
		return
	}

	// The ID is stable, so that the application is not notified twice.
	id := events.NoticeID(bake.Run, m.c.Self, cmp.Or(bake.Failed, bake.Return.Version))
	if bake.Notified == id {
		return
	}

	notice := api.Notice{ID: id, Type: "bake.alarm", Version: bake.Version, Reason: reasons.Baking, Text: alarm}
	if m.c.Notices.Send(ctx, notice) {
		m.edit(bake, func(b *journal.Bake) { b.Notified = id })
	}
}
