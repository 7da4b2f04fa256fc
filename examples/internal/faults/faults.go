package faults

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
)

// A Kind names a fault of a release. All faults pass the version probe, because they only take effect when the binary
// is started as a server.
type Kind string

// None is a release without a fault.
const None Kind = ""

// Faults that occur before the server listens.
const (
	ExitsBeforeBoot Kind = "ends-before-boot" // exits with status 3 before upgrade.Boot
	ExitsAtOnce     Kind = "ends-at-once"     // exits with status 3 after upgrade.Boot
	Panics          Kind = "panics"           // panics after upgrade.Boot
	ExitsClean      Kind = "ends-clean"       // exits with status 0 after upgrade.Boot
	Hangs           Kind = "hangs"            // hangs before it listens
	OtherVersion    Kind = "other-version"    // reports a different version than in the probe
	NoCapabilities  Kind = "no-capabilities"  // drops its file capabilities
	Corrupts        Kind = "corrupts"         // overwrites its data, and exits with status 3
	CorruptsHangs   Kind = "corrupts-hangs"   // overwrites its data, and hangs
)

// Faults that occur while the server serves.
const (
	Start      Kind = "start"       // exits with an error as soon as it serves
	ExitsLate  Kind = "ends-late"   // exits with status 3 after 2 s
	NeverReady Kind = "never-ready" // serves, but fails the Ready hook
	Flaps      Kind = "flaps"       // fails every second call of the Ready hook
	NoCatchUp  Kind = "no-catch-up" // never applies the cluster's log
	Errors     Kind = "errors"      // is ready, but answers its clients with 500
	StopPanics Kind = "stop-panics" // panics in the Stop hook

	// ExitsAccepted exits with status 3 shortly after passing its trial, and before Boot on every later start.
	ExitsAccepted Kind = "ends-accepted"
)

// Faults that only a member of a cluster has. It starts, becomes ready and serves like a good version.
const (
	FailsLeading Kind = "fails-leading" // answers every write with 500 while it leads
	ExitsLeading Kind = "ends-leading"  // exits with status 3 as soon as it leads
	Rejects      Kind = "rejects"       // its Apply returns an error for every entry
	WrongValues  Kind = "wrong-values"  // its Apply stores wrong values, and returns no error
)

// descriptions describes each known fault.
var descriptions = map[Kind]string{
	None: "", ExitsBeforeBoot: "it ends at once", ExitsAtOnce: "it ends at once", ExitsClean: "it ends at once, with status 0", Hangs: "it hangs before it listens",
	Panics: "it panics at once", OtherVersion: "it is another version than it said", NoCapabilities: "it has no capabilities",
	Corrupts: "it overwrites its data and ends", CorruptsHangs: "it overwrites its data and hangs",
	Start: "it ends as soon as it serves", ExitsLate: "it ends after 2 s", NeverReady: "it is never ready",
	Flaps: "it is ready one time and not the next", NoCatchUp: "it never catches up",
	StopPanics: "it panics when it is to close its data", ExitsAccepted: "it ends once it was accepted",
	Errors: "it answers every request with 500",

	FailsLeading: "it fails every write as the leader", ExitsLeading: "it exits as soon as it leads",
	Rejects: "it rejects every entry", WrongValues: "it stores wrong values",
}

// lateExitDelay is how long a release with ExitsLate serves.
const lateExitDelay = 2 * time.Second

// acceptedMark is the file in the working directory that makes a release with ExitsAccepted exit before Boot.
const acceptedMark = "spoilt-accepted"

// exitStatus is the exit status of a faulty release.
const exitStatus = 3

// An Injector injects one fault into a server. The server calls each method at the stage that it is named after.
type Injector struct {
	kind  Kind
	calls atomic.Int64 // number of calls of Ready
	log   func(msg string, args ...any)
	exit  func(code int)
	leads func() bool // nil before Joined
}

// New returns an Injector for the named fault, or an error if the name is unknown. The logging function is called
// before the fault makes the process exit or hang.
func New(kind string, log func(msg string, args ...any)) (*Injector, error) {
	if _, ok := descriptions[Kind(kind)]; !ok {
		return nil, fmt.Errorf("this version was linked as spoilt in a way that there is not: %q", kind)
	}
	return &Injector{kind: Kind(kind), log: log, exit: os.Exit}, nil
}

// Is reports whether p injects the given fault.
func (p *Injector) Is(kind Kind) bool { return p.kind == kind }

// Begin injects the faults that precede upgrade.Boot. Call it first when starting to serve.
func (p *Injector) Begin() error {
	switch p.kind {
	case ExitsBeforeBoot:
		p.logAndExit()
	case ExitsAccepted:
		if _, err := os.Stat(acceptedMark); err == nil {
			p.logAndExit()
		}
	case NoCapabilities:
		if err := dropCapabilities(); err != nil {
			return p.err(err)
		}
	}
	return nil
}

// Identity returns id, with a changed version if the fault is OtherVersion.
func (p *Injector) Identity(id upgrade.Identity) upgrade.Identity {
	if p.kind == OtherVersion {
		id.Version += "-other"
	}
	return id
}

// Booted injects the faults that follow upgrade.Boot. Call it before opening any data. With the fault Hangs, it blocks
// until ctx is done.
func (p *Injector) Booted(ctx context.Context) error {
	switch p.kind {
	case ExitsAtOnce, ExitsClean:
		p.logAndExit()
	case Panics:
		panic(p.err(nil))
	case Hangs:
		return p.hang(ctx)
	}
	return nil
}

// Opened injects the faults that corrupt the file data, and then exit or hang. Call it after opening the data.
func (p *Injector) Opened(ctx context.Context, data string) error {
	if p.kind != Corrupts && p.kind != CorruptsHangs {
		return nil
	}
	if err := overwrite(data); err != nil {
		return p.err(err)
	}
	if p.kind == CorruptsHangs {
		return p.hang(ctx)
	}
	p.logAndExit()
	return nil
}

// overwrite replaces the whole content of a file with garbage.
func overwrite(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	text := "spoilt " + filepath.Base(path) + "\n"
	if info, e := f.Stat(); e == nil {
		text = strings.Repeat(text, int(info.Size())/len(text)+1)
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Sync(), f.Close())
}

// Serving injects the faults that stop a running server. Call it as soon as the server serves.
func (p *Injector) Serving() error {
	switch p.kind {
	case Start:
		return p.err(nil)
	case ExitsLate:
		time.AfterFunc(lateExitDelay, p.logAndExit)
	}
	return nil
}

// Attach adds the fault ExitsAccepted, if selected, to the engine's configuration. Call it once c is complete.
func (p *Injector) Attach(c *upgrade.Config) {
	if p.kind != ExitsAccepted {
		return
	}

	confirm := c.Restart.Confirm
	c.Restart.Confirm = func() {
		if confirm != nil {
			confirm()
		}
		_ = os.WriteFile(acceptedMark, nil, 0o644)
		time.AfterFunc(lateExitDelay/2, p.logAndExit)
	}
}

// Ready returns an error if the fault makes this readiness check fail.
func (p *Injector) Ready() error {
	calls := p.calls.Add(1)
	flapsNow := p.kind == Flaps && calls%2 == 0
	if p.kind == NeverReady || flapsNow {
		return p.err(nil)
	}
	return nil
}

// Joined enables the faults that depend on leadership. Call it before a member of a cluster serves. leads reports
// whether the member is the leader.
func (p *Injector) Joined(leads func() bool) {
	p.leads = leads
	if p.kind == ExitsLeading {
		go func() {
			for !leads() {
				time.Sleep(2 * time.Millisecond)
			}
			p.logAndExit()
		}()
	}
}

// Handler returns h, or a handler that fails requests if the fault is Errors or FailsLeading.
func (p *Injector) Handler(h http.Handler) http.Handler {
	if p.kind != Errors && p.kind != FailsLeading {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.kind == FailsLeading && (r.Method == http.MethodGet || p.leads == nil || !p.leads()) {
			h.ServeHTTP(w, r)
			return
		}
		http.Error(w, p.err(nil).Error(), http.StatusInternalServerError)
	})
}

// Apply injects the faults of a state machine. It takes the value of a log entry, and returns the value to store. With
// the fault NoCatchUp it never returns.
func (p *Injector) Apply(value string) (string, error) {
	switch p.kind {
	case NoCatchUp:
		select {}
	case Rejects:
		return "", p.err(nil)
	case WrongValues:
		return value + "?", nil
	}
	return value, nil
}

// Stop panics if the fault is StopPanics. Call it before closing the data for a restart.
func (p *Injector) Stop() {
	if p.kind == StopPanics {
		panic(p.err(nil))
	}
}

func (p *Injector) hang(ctx context.Context) error {
	p.log("spoilt", "way", p.kind, "so", descriptions[p.kind])
	<-ctx.Done()
	return p.err(nil)
}

func (p *Injector) logAndExit() {
	p.log("spoilt", "way", p.kind, "so", descriptions[p.kind])
	if p.kind == ExitsClean {
		p.exit(0)
		return
	}
	p.exit(exitStatus)
}

func (p *Injector) err(err error) error {
	if err != nil {
		return fmt.Errorf("this version was spoilt (%s): %w", descriptions[p.kind], err)
	}
	return fmt.Errorf("this version was spoilt: %s", descriptions[p.kind])
}
