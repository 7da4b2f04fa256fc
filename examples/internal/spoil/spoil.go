package spoil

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

// A Way names a fault of a release. All faults pass the version probe, because they only take effect when the binary is
// started as a server.
type Way string

// Good is a release without a fault.
const Good Way = ""

// Faults that occur before the server listens.
const (
	EndsBeforeBoot Way = "ends-before-boot" // exits with status 3 before upgrade.Boot
	EndsAtOnce     Way = "ends-at-once"     // exits with status 3 after upgrade.Boot
	Panics         Way = "panics"           // panics after upgrade.Boot
	EndsClean      Way = "ends-clean"       // exits with status 0 after upgrade.Boot
	Hangs          Way = "hangs"            // hangs before it listens
	OtherVersion   Way = "other-version"    // reports a different version than in the probe
	NoCapabilities Way = "no-capabilities"  // drops its file capabilities
	Corrupts       Way = "corrupts"         // overwrites its data, and exits with status 3
	CorruptsHangs  Way = "corrupts-hangs"   // overwrites its data, and hangs
)

// Faults that occur while the server serves.
const (
	Start      Way = "start"       // exits with an error as soon as it serves
	EndsLate   Way = "ends-late"   // exits with status 3 after 2 s
	NeverReady Way = "never-ready" // serves, but fails the Ready hook
	Flaps      Way = "flaps"       // fails every second call of the Ready hook
	NoCatchUp  Way = "no-catch-up" // never applies the cluster's log
	Errors     Way = "errors"      // is ready, but answers its clients with 500
	StopPanics Way = "stop-panics" // panics in the Stop hook

	// EndsAccepted exits with status 3 shortly after passing its trial, and before Boot on every later start.
	EndsAccepted Way = "ends-accepted"
)

// Faults that only a member of a cluster has. It starts, becomes ready and serves like a good version.
const (
	FailsLeading Way = "fails-leading" // answers every write with 500 while it leads
	EndsLeading  Way = "ends-leading"  // exits with status 3 as soon as it leads
	Rejects      Way = "rejects"       // its Apply returns an error for every entry
	WrongValues  Way = "wrong-values"  // its Apply stores wrong values, and returns no error
)

// ways describes each known fault.
var ways = map[Way]string{
	Good: "", EndsBeforeBoot: "it ends at once", EndsAtOnce: "it ends at once", EndsClean: "it ends at once, with status 0", Hangs: "it hangs before it listens",
	Panics: "it panics at once", OtherVersion: "it is another version than it said", NoCapabilities: "it has no capabilities",
	Corrupts: "it overwrites its data and ends", CorruptsHangs: "it overwrites its data and hangs",
	Start: "it ends as soon as it serves", EndsLate: "it ends after 2 s", NeverReady: "it is never ready",
	Flaps: "it is ready one time and not the next", NoCatchUp: "it never catches up",
	StopPanics: "it panics when it is to close its data", EndsAccepted: "it ends once it was accepted",
	Errors: "it answers every request with 500",

	FailsLeading: "it fails every write as the leader", EndsLeading: "it exits as soon as it leads",
	Rejects: "it rejects every entry", WrongValues: "it stores wrong values",
}

// late is how long a release with EndsLate serves.
const late = 2 * time.Second

// acceptedMark is the file in the working directory that makes a release with EndsAccepted exit before Boot.
const acceptedMark = "spoilt-accepted"

// status is the exit status of a faulty release.
const status = 3

// A Program injects one fault into a server. The server calls each method at the stage that it is named after.
type Program struct {
	way   Way
	calls atomic.Int64 // number of calls of Ready
	say   func(msg string, args ...any)
	exit  func(code int)
	leads func() bool // nil before Joined
}

// New returns a Program for the named fault, or an error if the name is unknown. The logging function is called before
// the fault makes the process exit or hang.
func New(way string, say func(msg string, args ...any)) (*Program, error) {
	if _, ok := ways[Way(way)]; !ok {
		return nil, fmt.Errorf("this version was linked as spoilt in a way that there is not: %q", way)
	}
	return &Program{way: Way(way), say: say, exit: os.Exit}, nil
}

// Is reports whether p injects the given fault.
func (p *Program) Is(way Way) bool { return p.way == way }

// Begin injects the faults that precede upgrade.Boot. Call it first when starting to serve.
func (p *Program) Begin() error {
	switch p.way {
	case EndsBeforeBoot:
		p.end()
	case EndsAccepted:
		if _, err := os.Stat(acceptedMark); err == nil {
			p.end()
		}
	case NoCapabilities:
		if err := dropCapabilities(); err != nil {
			return p.err(err)
		}
	}
	return nil
}

// Identity returns id, with a changed version if the fault is OtherVersion.
func (p *Program) Identity(id upgrade.Identity) upgrade.Identity {
	if p.way == OtherVersion {
		id.Version += "-other"
	}
	return id
}

// Booted injects the faults that follow upgrade.Boot. Call it before opening any data. With the fault Hangs, it blocks
// until ctx is done.
func (p *Program) Booted(ctx context.Context) error {
	switch p.way {
	case EndsAtOnce, EndsClean:
		p.end()
	case Panics:
		panic(p.err(nil))
	case Hangs:
		return p.hang(ctx)
	}
	return nil
}

// Opened injects the faults that corrupt the file data, and then exit or hang. Call it after opening the data.
func (p *Program) Opened(ctx context.Context, data string) error {
	if p.way != Corrupts && p.way != CorruptsHangs {
		return nil
	}
	if err := overwrite(data); err != nil {
		return p.err(err)
	}
	if p.way == CorruptsHangs {
		return p.hang(ctx)
	}
	p.end()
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
func (p *Program) Serving() error {
	switch p.way {
	case Start:
		return p.err(nil)
	case EndsLate:
		time.AfterFunc(late, p.end)
	}
	return nil
}

// Attach adds the fault EndsAccepted, if selected, to the engine's configuration. Call it once c is complete.
func (p *Program) Attach(c *upgrade.Config) {
	if confirm := c.Restart.Confirm; p.way == EndsAccepted {
		c.Restart.Confirm = func() {
			if confirm != nil {
				confirm()
			}
			_ = os.WriteFile(acceptedMark, nil, 0o644)
			time.AfterFunc(late/2, p.end)
		}
	}
}

// Ready returns an error if the fault makes this readiness check fail.
func (p *Program) Ready() error {
	n := p.calls.Add(1)
	if p.way == NeverReady || p.way == Flaps && n%2 == 0 {
		return p.err(nil)
	}
	return nil
}

// Joined enables the faults that depend on leadership. Call it before a member of a cluster serves. leads reports
// whether the member is the leader.
func (p *Program) Joined(leads func() bool) {
	if p.leads = leads; p.way == EndsLeading {
		go func() {
			for !leads() {
				time.Sleep(2 * time.Millisecond)
			}
			p.end()
		}()
	}
}

// Handler returns h, or a handler that fails requests if the fault is Errors or FailsLeading.
func (p *Program) Handler(h http.Handler) http.Handler {
	if p.way != Errors && p.way != FailsLeading {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.way == FailsLeading && (r.Method == http.MethodGet || p.leads == nil || !p.leads()) {
			h.ServeHTTP(w, r)
			return
		}
		http.Error(w, p.err(nil).Error(), http.StatusInternalServerError)
	})
}

// Apply injects the faults of a state machine. It takes the value of a log entry, and returns the value to store. With
// the fault NoCatchUp it never returns.
func (p *Program) Apply(value string) (string, error) {
	switch p.way {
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
func (p *Program) Stop() {
	if p.way == StopPanics {
		panic(p.err(nil))
	}
}

func (p *Program) hang(ctx context.Context) error {
	p.say("spoilt", "way", p.way, "so", ways[p.way])
	<-ctx.Done()
	return p.err(nil)
}

func (p *Program) end() {
	p.say("spoilt", "way", p.way, "so", ways[p.way])
	if p.way == EndsClean {
		p.exit(0)
		return
	}
	p.exit(status)
}

func (p *Program) err(err error) error {
	if err != nil {
		return fmt.Errorf("this version was spoilt (%s): %w", ways[p.way], err)
	}
	return fmt.Errorf("this version was spoilt: %s", ways[p.way])
}
