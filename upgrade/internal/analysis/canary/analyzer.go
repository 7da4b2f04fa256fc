package canary

import (
	"context"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A Config holds the data sources and callbacks of an Analyzer.
type Config struct {
	Self    string
	Started *guard.Started
	Cluster cluster.Membership // nil in a fleet, where clients get the same service from the leader as from others

	Sockets socketcontrol.Control // may be nil

	// The Analyzer does nothing if both are nil.
	Meter *traffic.Meter
	Usage func() traffic.Usage

	// Sampled, if not nil, is called with each second of traffic. resources may be nil.
	Sampled func(s traffic.Sample, resources *rule.Resources)

	Ready func() bool // reports whether this process has been healthy at least once
	Wake  func()      // wakes the control loop to report a new result
	Log   interface{ Warn(msg string, args ...any) }
}

// Facts are the parts of the control loop's latest view that the Analyzer needs.
type Facts struct {
	Binary     string // digest of the running binary
	Run        runstate.Run
	Leads      bool // this member is the leader, and not the only member
	Standalone bool

	// FailingOnOthers has the keys of the findings about routes without a baseline that all other members report.
	FailingOnOthers []string
}

// An Analyzer measures the traffic and resource use of this process, and compares them with the previous binary's. It
// is safe for concurrent use.
type Analyzer struct {
	c           Config
	hadRequests chan struct{} // wakes pollLeadership
	observed    chan struct{} // ends sleepWhileIdle

	// Only Check uses these.
	usage     usageSampler
	sample    traffic.Sample // the latest one
	sampledAt time.Time      // the end of its second

	mu      sync.Mutex
	facts   Facts
	led     time.Time // when the member was last the primary
	excused time.Time // the leader warms up until then, so failures prove nothing
	history rule.History
	recent  Timeline
	service service
	saved   rule.Baseline // the last one that was written for the next binary
	current *comparison   // nil unless the journal gives this process a role

	// See served_routes.go.
	expected      expectation
	expectedNames []string
	wasReady      bool // at the last sample
}

// New returns an Analyzer that has measured nothing yet.
func New(c Config) *Analyzer {
	a := &Analyzer{
		c:           c,
		hadRequests: make(chan struct{}, 1),
		observed:    make(chan struct{}, 1),
	}

	j := c.Started.Journal.Now()
	if j.Rollback.Analysis.Baseline != nil {
		// The journal holds the analysis of a rollback run. Clients may still ask for routes that only the newer
		// version has.
		c.Meter.MayLackRoutes()
	}

	// Count by the routes of the baseline from the very first request, because that may be a long-lived stream. Without
	// a baseline, base is empty and has no routes.
	base, found := rule.Decode(j.Judged().Baseline)
	c.Meter.Watch(traffic.PreviousBinary, base.Watched())

	// After a local rollback, base is what this same binary measured before the upgrade. The history continues from
	// there, so that a retry has a baseline even if it follows at once.
	restored := c.Started.PutBackFrom != ""
	if found && restored {
		a.history = rule.Resume(base)
		c.Meter.Track(base.Watched())
	}
	return a
}

// off reports whether the analysis is disabled, because neither traffic nor resource use is measured.
func (a *Analyzer) off() bool { return a.c.Meter == nil && a.c.Usage == nil }

// Run follows the member's role in its cluster, until ctx is done.
func (a *Analyzer) Run(ctx context.Context) {
	if !a.off() && a.c.Cluster != nil {
		a.pollLeadership(ctx)
	}
}

// Check implements response.Monitor. It samples and analyzes the next second of traffic.
func (a *Analyzer) Check(ctx context.Context) response.Finding {
	if a.off() {
		<-ctx.Done()
		return response.Finding{}
	}

	if a.sampledAt.IsZero() {
		a.sampledAt = time.Now()
	} else {
		// An idle server sleeps for some seconds here. They have no traffic, so the empty sample stands for each.
		for range a.sleepWhileIdle(ctx) {
			a.sampledAt = a.sampledAt.Add(time.Second)
			a.addSecond(a.sample)
		}
	}

	if err := wait.For(ctx, time.Second-time.Since(a.sampledAt)); err != nil {
		return response.Finding{}
	}
	elapsed := time.Since(a.sampledAt).Truncate(time.Second) // like a ticker, drop the seconds of a freeze
	a.sampledAt = a.sampledAt.Add(elapsed)

	a.sample = a.c.Meter.Take()
	a.addSecond(a.sample)
	if failure := a.Failure(); failure.Finding != consequence.None {
		return failure
	}
	return a.suspicion()
}

// sleepWhileIdle saves wake-ups on a server without traffic. It returns the number of whole seconds that it has slept
// through, all of them without traffic.
func (a *Analyzer) sleepWhileIdle(ctx context.Context) (skipped int) {
	if !a.maySleepAfter(a.sample) {
		return 0
	}

	// The resource usage has to be read on time. A comparison may also find something in seconds without traffic, so it
	// wakes with the other routine checks, on the whole seconds of wait.Tick.
	seconds := rule.ResourceInterval - a.usage.seconds
	if comparing, _ := a.phase(); comparing {
		onTheSecond := a.sampledAt.Round(time.Second)
		a.sampledAt = a.sampledAt.Add(onTheSecond.Sub(a.sampledAt)) // keeps the monotonic reading
		untilTick := onTheSecond.Truncate(wait.Routine).Add(wait.Routine).Sub(onTheSecond)
		seconds = min(seconds, int(untilTick/time.Second))
	}

	// Sleep for that long, unless traffic arrives or the control loop runs.
	select {
	case <-time.After(time.Duration(seconds)*time.Second - time.Since(a.sampledAt)):
	case <-a.c.Meter.Active():
	case <-a.observed:
	case <-ctx.Done():
	}

	// The last of those seconds is never skipped.
	slept := int(time.Since(a.sampledAt) / time.Second)
	return min(slept, seconds-1)
}

// maySleepAfter reports whether the server is so idle that s, the latest sample, can stand for the following seconds.
func (a *Analyzer) maySleepAfter(s traffic.Sample) bool {
	if s.Reached || s.Dropped != 0 {
		return false // there was traffic: a request has reached the application, or a connection has failed
	}
	if s.Full {
		return false // a sample of a full route table may evict a route, so it cannot be repeated
	}
	if _, inRun := a.phase(); inRun || a.c.Started.OnTrial() {
		return false // a binary's acceptance depends on this analysis, or soon will
	}
	return a.c.Ready()
}

// phase reports whether a binary is being compared with the previous one, and whether a run is in progress.
func (a *Analyzer) phase() (comparing, inRun bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.current != nil && a.current.judge != nil, a.facts.Run.Status == tracking.Working
}

// addSecond analyzes one second of traffic, and acts on the result.
func (a *Analyzer) addSecond(s traffic.Sample) {
	act := a.tick(s)
	if act != nil {
		act()
		a.c.Wake()
	}

	a.saveLastGood()
	a.logRoute()
}

// tick adds one second of traffic to the history, and compares it with the previous binary's. If the result has
// changed, tick returns the follow-up work, which may block on the disk or the logger and so must run without the lock.
func (a *Analyzer) tick(s traffic.Sample) (act func()) {
	if s.Reached {
		wait.Signal(a.hadRequests)
	}

	resources := a.usage.next(a.c.Usage, s)
	if a.c.Sampled != nil {
		a.c.Sampled(s, resources)
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.service.add(s)

	// Collect the baseline for the next binary.
	ready := a.c.Ready()
	a.checkExpected(s, ready)
	total, merged := a.history.Add(s, ready)
	a.c.Meter.Merge(merged) // the meter must count by the same routes as the history
	if ready {
		a.recent.Add(total)
		if resources != nil {
			a.history.AddResources(*resources)
		}
	}

	// A health path may report that the member leads, or is being taken out of rotation.
	if a.primary() || a.facts.Run.Restart.InProgress() {
		s.Health = nil
	}
	return a.compare(s, resources)
}

// Observe updates the Analyzer from the control loop's latest view, and starts or stops comparing this binary's traffic
// with the previous one's as needed.
func (a *Analyzer) Observe(f Facts) {
	j := a.c.Started.Journal.Now()

	a.mu.Lock()
	defer a.mu.Unlock()
	a.setLeads(f.Leads)
	a.facts = f
	a.updateComparison(j)
	wait.Signal(a.observed)
}

// Result returns the latest result of comparing the new binary with the previous one; nil if there is none. The caller
// must not change it.
func (a *Analyzer) Result() *tracking.Analysis {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.current == nil {
		return nil
	}

	// The comparison with the last good version is reported only if it matters more to the run.
	run := &a.facts.Run
	withPrevious := a.current.result
	withLastGood := a.current.LastGood.Result
	if decide.Significance(run, withLastGood) > decide.Significance(run, withPrevious) {
		return withLastGood
	}
	return withPrevious
}

// Unserved describes how the running binary fails on routes that it has never served, if this process was accepted
// without being judged. Otherwise it returns "". In the trial, that failure would have caused a rollback.
func (a *Analyzer) Unserved() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if c := a.activeComparison(); c != nil {
		return c.unserved
	}
	return ""
}
