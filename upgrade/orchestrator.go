package upgrade

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/staging"
)

// An Orchestrator does one member's part in the upgrades of its cluster. Every member
// runs one. They never command each other: each reads the shared record, computes the
// next step with the same function, and does it only if it could write that into the
// record first.
//
// Its methods may be called at the same time. An operator can use any member.
type Orchestrator struct {
	c       Config
	self    string
	started *guard.Started // c.Started, and the guard of this process
	own     Replacer       // of the host; nil if that has the built-in one

	starts chan struct{} // held by the one Start
	leaves chan struct{} // closed when the program is put back from within: Run takes no more part
	parked chan struct{} // closed when it does not
	dead   chan error    // why Run returns then
	local  chan *memory  // this process's own state; taken while used

	life     *lifecycle.State
	record   *record.Record
	staging  *staging.Stager
	trust    staging.Trust
	peers    *peer.Others
	health   *health.Monitor
	events   *events.Notifier
	binaries *binaries.Set
	looks    *looks
	data     *hostData

	known atomic.Pointer[Snapshot] // written by New, and then by Run alone

}

// memory is what one process knows and the record does not. A crash may lose it.
type memory struct {
	program archive.Digest              // that runs
	checked map[string]tracking.Checked // by run
	tidied  bool                        // what earlier processes left beside the program is gone
	forgot  string                      // commit that was heard of here, and of which the host has been told

	looked tracking.Run // as this process has seen it last

	shortage *tracking.Waiting // why the last step failed, if the machine lacks something

	restarts bool // the process is being replaced: its end is no end of the server

	startable time.Time // when it was last checked that the server can start again

	undo     func() // of Drain; nil unless drained
	drained  bool
	nonce    string
	asked    time.Time // before the question; its monotonic and wall clock both count
	silences int       // questions in a row that nobody has answered in time
	askAt    time.Time // not before, after one of those
	unheard  string    // nonce of the last of those
	graceEnd time.Time
	graceFor string // run and attempt it belongs to

	fixed      bool // leadership cannot be handed over, says the backend
	handovers  int  // tries to hand it over
	refused    string
	handoverAt time.Time // not before

	timers decide.Timers
}

// New returns an Orchestrator. The error names everything that is missing in c.
func New(c Config) (*Orchestrator, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	if c.CleanEnv {
		startup.Clean()
	}
	started := c.Started.complete()
	if c.Replacer == nil {
		c.Replacer = &Executable{
			Program: c.Started.Program, Names: c.names(), Platform: c.Started.Platform(),
			Companions: c.Companions, Copier: c.Capabilities,
		}
	}
	own := c.Replacer
	if _, builtin := own.(*Executable); builtin {
		own = nil
	}
	data := newHostData(c) // while c has the stores of the host
	c.Tracking = trialStore{c.Tracking, started}
	o := &Orchestrator{
		c: c, self: string(c.Cluster.Self()), started: started, own: own,
		starts: make(chan struct{}, 1),
		local:  make(chan *memory, 1),
		leaves: make(chan struct{}), parked: make(chan struct{}), dead: make(chan error, 1),
	}
	o.life = lifecycle.New(o.self)
	o.record = record.New(record.Config{
		Self: o.self, Boot: started.BootID, Store: c.Tracking, Cluster: c.Cluster, Life: o.life, Log: c.Logger,
	})
	o.looks, o.data = newLooks(), data
	o.binaries = binaries.New(binaries.Config{
		Started: started, Replacer: internalReplacer(c.Replacer), Companions: c.Companions, Copier: c.Capabilities, Log: c.Logger,
	})
	o.health = health.New(health.Config{Ready: c.Ready, Cluster: c.Cluster, Life: o.life})
	o.events = events.New(events.Config{Ended: c.Ended, Record: o.record, Log: c.Logger})
	client := peer.NewClient(c.PeerClient, c.PeerPath)
	o.peers = peer.NewOthers(o.self, client, c.Logger)
	o.trust = staging.Trust{Configured: c.policy(started), Journal: started.Ledger}
	o.staging = staging.New(staging.Config{
		Self: o.self, StartedAt: started.At, Archives: c.Archives, Machine: c.machine(started, own != nil), Trust: o.trust,
		Slots: c.UploadSlots, Timeout: c.StageTimeout, Prune: o.prune,
		Record: o.record, Tracking: c.Tracking, Cluster: c.Cluster, Peers: client, Life: o.life, Log: c.Logger,
	})
	o.local <- &memory{checked: map[string]tracking.Checked{}}
	o.started.Trial.Hosted(o.server())
	o.known.Store(o.localSnapshot())
	return o, nil
}

// remember runs f with the memory of this process, alone.
func (o *Orchestrator) remember(f func(m *memory)) {
	m := <-o.local
	defer func() { o.local <- m }()
	f(m)
}

// Run does this member's part in upgrades until ctx is done, and then returns nil.
// Without it nothing moves. Call it once, and wait for it before main returns.
//
// It returns an error only if the server cannot go on: Stop was called, and neither the
// new program nor the old one could be started. The process must end then. If somebody
// else restarts the process, Run waits for ctx.
func (o *Orchestrator) Run(ctx context.Context) error {
	o.c.Logger.Info("started", "product", o.started.Identity.Product, "version", o.started.Identity.Version,
		"program", o.started.Program.Path, "boot", o.started.BootID, "upgraded_from", o.started.UpgradedFrom)
	if s := o.started; s.PutBackFrom != "" {
		o.c.Logger.Warn("this program was put back", "in_place_of", s.PutBackFrom, "which", s.PutBackWhy)
	} else if s.Stuck != "" {
		o.c.Logger.Error("this program is no good and could not be put back", "which", s.Stuck)
	}
	if o.c.AllowUnsigned {
		o.c.Logger.Warn("unsigned archives are allowed", "until", "a signed release was installed")
	}
	if err := o.started.Told(); err != nil {
		o.c.Logger.Warn("note that this program was put back: the next start is told again", "error", err)
	}
	defer o.binaries.Lock()()
	o.started.Trial.Runs()
	defer o.started.Trial.End()
	defer o.staging.Close()
	defer o.life.Begin(ctx)()
	o.binaries.RemoveLeftovers()
	whole := ctx
	ctx, cancel := context.WithCancel(context.WithValue(whole, ofRun{}, true))
	defer cancel()
	go func() {
		select {
		case <-o.leaves:
			cancel()
		case <-ctx.Done():
		}
	}()
	go o.health.MeasureStart(ctx, o.started.At)
	go o.events.Run(ctx)
	seen := o.record.NewReader()
	pause := time.Duration(0) // after an error
	for ctx.Err() == nil {
		if o.started.UpgradedFrom != "" && seen.Cold() {
			_ = o.health.ReadyWithin(ctx, firstAnswers)
		}
		err := o.unseen(ctx, seen.Subscribe(ctx))
		if err == nil {
			var wait time.Duration
			if wait, err = o.turnOnce(ctx, seen); err == nil {
				pause = 0
				o.noteShortage(nil)
				seen.Await(ctx, wait)
				continue
			}
		}
		seen.Invalidate()
		var dead *deadError
		if errors.As(err, &dead) {
			return fmt.Errorf("upgrade: %w", err)
		}
		if ctx.Err() != nil {
			break
		}
		if errors.Is(err, tracking.ErrConflict) {
			continue // somebody was faster: look again
		}
		o.undrain() // clients do not wait for our troubles
		o.remember(func(m *memory) { m.timers.Interrupt() })
		o.noteShortage(err)
		if errors.As(err, new(unreadError)) {
			o.tendContact(ctx, err)
		}
		pause = min(max(2*pause, 50*time.Millisecond), 5*time.Second)
		o.c.Logger.Warn("looks again", "after", pause, "error", err)
		wait.For(ctx, pause)
	}
	if err := o.park(whole); err != nil {
		return fmt.Errorf("upgrade: %w", err)
	}
	o.tellEnd()
	o.undrain()
	return nil
}

// firstAnswers is how long a new program leaves the record alone, unless it is ready earlier.
// Clients have waited since the restart, and their answers go before any wait for the disk.
const firstAnswers = 250 * time.Millisecond

// turnOnce observes, decides, and does one step. It returns for how long nothing
// will change by itself; 0 means for ever, a negative time not at all.
func (o *Orchestrator) turnOnce(ctx context.Context, seen *record.Reader) (time.Duration, error) {
	v, err := o.look(ctx, seen.Read)
	if err != nil {
		return 0, o.unseen(ctx, err)
	}
	o.saw(v)
	if v.Run.Status != tracking.None && v.Leads() {
		o.record.AddToHistory(ctx, v.Run)
	}
	untold := o.events.Observe(v)
	o.staging.CancelObsolete(v.Run)
	o.tendTrial()
	if err := noteEnded(o.started, v.Run); err != nil {
		o.c.Logger.Warn("cannot note the end of a run in the journal", "error", err)
	}
	if v.Local.Rejoin, err = o.observeRejoin(ctx, v); err != nil {
		return 0, err
	}
	if v.Local.Trial, err = (loneTrial{o}).observe(ctx, v); err != nil {
		return 0, err
	}
	if v.Local.Trial != nil { // its time counts only while the record can be read
		seen.InvalidateRun()
	}
	s := decide.Next(v)
	if (s.Do == decide.ActPrepare || s.Do == decide.ActAsk && !v.Local.Drained) && !health.Waives(v.Run) {
		if err := o.health.Ready(ctx); err != nil {
			v.Local.Unwell = err.Error()
			s = decide.Next(v)
		}
	}
	s = o.verdict(ctx, v, s)
	seen.SetPolling(v.Polling(s))
	switch s.Do {
	case decide.ActNothing:
		return decide.Soonest(decide.Soonest(s.Wait, o.peers.NudgeGranted(ctx, v)), untold), nil
	case decide.ActSwap:
		err = o.swapView(ctx, v, s)
	case decide.ActReport:
		err = o.report(ctx, v)
	case decide.ActHold:
		err = o.hold(ctx, v)
	case decide.ActCheck:
		err = o.check(ctx, v)
	case decide.ActFreeze:
		err = o.record.FreezePlan(ctx, v)
	case decide.ActPrepare:
		err = o.prepare(ctx, v)
	case decide.ActAsk:
		err = o.ask(ctx, v)
	case decide.ActUndrain:
		if s.Wait > 0 {
			o.silence(s.Wait)
		}
		o.undrain()
	case decide.ActHandOver:
		err = o.handOver(ctx, s.To)
	case decide.ActLeave:
		err = o.leave(ctx, v)
	case decide.ActCleanUp:
		err = o.tidy(ctx)
	case decide.ActSweep:
		err = o.staging.Sweep(ctx)
	case decide.ActForget:
		err = o.forget(ctx, v)
	case decide.ActAccept, decide.ActEndTrial:
		err = loneTrial{o}.end(s.Do == decide.ActAccept)
	}
	// What this machine cannot do must not keep it from coordinating: limits run
	// out and cancellations are heard all the same.
	if err != nil && s.Do != decide.ActSwap && ctx.Err() == nil && !errors.Is(err, tracking.ErrConflict) && !errors.As(err, new(*deadError)) {
		if c := v.Coordinate(); c.Do == decide.ActSwap {
			err = errors.Join(err, o.swapView(ctx, v, c))
		}
	}
	return -1, err
}

// silence puts the next question for the restart off: nobody has answered the last.
func (o *Orchestrator) silence(pause time.Duration) {
	o.remember(func(m *memory) { m.silences, m.askAt, m.unheard = m.silences+1, time.Now().Add(pause), m.nonce })
	o.c.Logger.Warn("nobody has answered the question for the restart: clients are let in again", "asks_again", "once somebody does, and not before "+pause.String(),
		"do", "see that a member leads, and that it can reach the record")
}

// A deadError is one that the server cannot go on after.
type deadError struct{ err error }

func (e *deadError) Error() string { return e.err.Error() }
func (e *deadError) Unwrap() error { return e.err }
