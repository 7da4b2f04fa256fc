package canary_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

const (
	oldVersion  = "1.0.0"
	newVersion  = "1.1.0"
	secretRoute = "lookup/secret-token"
)

// The versions in a cluster of three, whose canary is m2.
const (
	noMember      = "m1 1.0.0, m2 1.0.0, m3 1.0.0"
	onlyTheCanary = "m1 1.0.0, m2 1.1.0, m3 1.0.0"
	allMembers    = "m1 1.1.0, m2 1.1.0, m3 1.1.0"
)

var errBroken = errors.New("broken")

// A process is one start of a member, as its clients see it.
type process struct {
	member, version string
	born            time.Time
	start           int // 1 for the first start of this version on this member
	meter           *traffic.Meter
	requests        int
}

func (p *process) isNew() bool        { return p.version == newVersion }
func (p *process) age() time.Duration { return time.Since(p.born) }

// A clientPool sends 20 requests a second to every member, and collects the notices.
type clientPool struct {
	t *testing.T

	mu      sync.Mutex
	fails   func(*process) bool // decides whether a request fails; nil means that no request is sent
	site    func(*process)      // sends further requests, if not nil
	current map[string]*process // by member
	starts  map[installation]int
	notices []upgrade.Notice
}

// An installation is one version on one member.
type installation struct{ member, version string }

// newClients starts clients, whose requests fail as fails decides. If that is nil, they send none yet.
func newClients(t *testing.T, fails func(*process) bool) *clientPool {
	c := &clientPool{
		t:       t,
		fails:   fails,
		current: map[string]*process{},
		starts:  map[installation]int{},
	}
	go func() {
		for wait.For(t.Context(), 250*time.Millisecond) == nil {
			c.send()
		}
	}()
	return c
}

// These decide which requests fail.
func never(*process) bool  { return false }
func always(*process) bool { return true }

// onNewVersion fails every request of the new version.
func onNewVersion(p *process) bool { return p.isNew() }

// onNewVersionAfter fails every request of the new version, once its process is older than d.
func onNewVersionAfter(d time.Duration) func(*process) bool {
	return func(p *process) bool { return p.isNew() && p.age() > d }
}

// oneInTen fails that share of the requests of the new version.
func oneInTen(p *process) bool { return p.isNew() && p.requests%10 == 0 }

// send sends the requests of a quarter of a second.
func (c *clientPool) send() {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, p := range c.current {
		if c.site != nil {
			c.site(p)
		}
		if c.fails == nil {
			continue
		}

		for range 5 {
			p.requests++
			var err error
			if c.fails(p) {
				err = errBroken
			}
			p.meter.Request(secretRoute)(err)
		}
	}
}

// fail changes which requests fail. Clients that have left return, unless fails is nil.
func (c *clientPool) fail(fails func(*process) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fails = fails
}

// leave stops the requests.
func (c *clientPool) leave() { c.fail(nil) }

// attach connects the clients to a process that boots.
func (c *clientPool) attach(member string, config *upgrade.Config) {
	c.mu.Lock()
	defer c.mu.Unlock()

	installed := installation{member: member, version: config.Started.Identity.Version}
	c.starts[installed]++
	p := &process{
		member:  member,
		version: installed.version,
		born:    time.Now(),
		start:   c.starts[installed],
		meter:   traffic.New(),
	}
	c.current[member] = p

	config.Restart.Traffic = p.meter
	config.Notify = c.notify
}

func (c *clientPool) notify(_ context.Context, notice upgrade.Notice) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notices = append(c.notices, notice)
	return nil
}

func (c *clientPool) alarms() []upgrade.Notice { return c.noticesOf("canary.alarm") }

func (c *clientPool) noticesOf(kind string) (found []upgrade.Notice) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, notice := range c.notices {
		if notice.Type == kind {
			found = append(found, notice)
		}
	}
	return found
}

// cluster starts voters that have served the clients for a minute; m1 leads. edit may be nil.
func (c *clientPool) cluster(edit func(*upgrade.Config), ids ...string) *enginetest.Cluster {
	configure := func(config *upgrade.Config) {
		c.attach(string(config.Cluster.Self()), config)
		config.MemberTimeout = 0
		if edit != nil {
			edit(config)
		}
	}
	servers := enginetest.NewClusterWith(c.t, configure, ids...)
	rest(time.Minute)
	return servers
}

// fleet is like cluster, but starts a fleet.
func (c *clientPool) fleet(ids ...string) *enginetest.Servers {
	fleet := enginetest.NewServers(c.t, c.attach, ids...)
	rest(time.Minute)
	return fleet
}

// rest lets d pass, and waits until every goroutine is blocked.
func rest(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// inBubble runs test as a parallel subtest with a fake clock.
func inBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, test)
	})
}

// lineAt returns the time of the first line of that type about a member, and fails the test if there is none.
func lineAt(t *testing.T, run runstate.Run, member, kind string) time.Time {
	t.Helper()
	for _, line := range run.Log {
		if line.Member == member && line.Type == kind {
			return line.At
		}
	}
	t.Fatalf("no line %s of %s in %v", kind, member, run.Log)
	return time.Time{}
}

// trialOf returns for how long a member was on trial, until the line of the type end.
func trialOf(t *testing.T, run runstate.Run, member, end string) time.Duration {
	t.Helper()
	return lineAt(t, run, member, end).Sub(lineAt(t, run, member, "member.rejoining"))
}

func statusOf(t *testing.T, p *enginetest.Proc) upgrade.Status {
	t.Helper()
	status, err := p.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return status
}

func wantVersions(t *testing.T, servers *enginetest.Cluster, want string) {
	t.Helper()
	if got := servers.Versions(); got != want {
		t.Fatalf("versions: %s, want %s\n%s", got, want, servers.Machines["m1"].Transcript())
	}
}

func wantFinished(t *testing.T, run runstate.Run) {
	t.Helper()
	if run.Status != tracking.Finished {
		t.Errorf("the run is %s, want %s: %s", run.Status, tracking.Finished, run.FinalState)
	}
}

// wantAlarm fails the test unless p reports an alarm that contains text, and that does not hold a run.
func wantAlarm(t *testing.T, p *enginetest.Proc, text string) {
	t.Helper()
	status := statusOf(t, p)
	got := status.Analysis
	if got == nil || !strings.Contains(got.Alarm, text) || got.Held {
		t.Fatalf("analysis: %+v, want the alarm %q, holding no run\n%v", got, text, status.Transcript.Lines)
	}
}

// wantRunHeld fails the test unless p reports an alarm that contains text, and that holds the run.
func wantRunHeld(t *testing.T, p *enginetest.Proc, text string) {
	t.Helper()
	status := statusOf(t, p)
	got := status.Analysis
	if got == nil || !strings.Contains(got.Alarm, text) || !got.Held {
		t.Fatalf("analysis: %+v, want the alarm %q, holding the run\n%v", got, text, status.Transcript.Lines)
	}
}

// wantNoAlarm fails the test unless p reports an analysis without an alarm.
func wantNoAlarm(t *testing.T, p *enginetest.Proc) {
	t.Helper()
	status := statusOf(t, p)
	got := status.Analysis
	if got == nil || got.Alarm != "" || got.Held {
		t.Fatalf("analysis: %+v, want one without an alarm\n%v", got, status.Transcript.Lines)
	}
}
