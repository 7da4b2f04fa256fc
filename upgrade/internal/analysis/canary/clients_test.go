package canary_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

const (
	oldVersion, newVersion = "1.0.0", "1.1.0"
	secretRoute            = "lookup/secret-token"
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

// clients send 20 requests a second to every member, and collect the notices.
type clients struct {
	t *testing.T

	mu      sync.Mutex
	fails   func(*process) bool // nil means that no request is sent
	site    func(*process)      // sends further requests, if not nil
	current map[string]*process
	starts  map[[2]string]int
	notices []upgrade.Notice
}

func newClients(t *testing.T, fails func(*process) bool) *clients {
	c := &clients{t: t, fails: fails, current: map[string]*process{}, starts: map[[2]string]int{}}
	go func() {
		for wait.For(t.Context(), 250*time.Millisecond) == nil {
			c.send()
		}
	}()
	return c
}

func never(*process) bool { return false }

// oneInTen fails that share of the requests of the new version.
func oneInTen(p *process) bool { return p.isNew() && p.requests%10 == 0 }

func (c *clients) send() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.current {
		if c.site != nil {
			c.site(p)
		}
		for i := 0; i < 5 && c.fails != nil; i++ {
			var err error
			p.requests++
			if c.fails(p) {
				err = errBroken
			}
			p.meter.Request(secretRoute)(err)
		}
	}
}

func (c *clients) set(fails func(*process) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fails = fails
}

// attach connects the clients to a process that boots.
func (c *clients) attach(member string, config *upgrade.Config) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := [2]string{member, config.Started.Identity.Version}
	c.starts[key]++
	p := &process{member: member, version: key[1], born: time.Now(), start: c.starts[key], meter: traffic.New()}
	c.current[member], config.Restart.Traffic = p, p.meter
	config.Notify = func(_ context.Context, n upgrade.Notice) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.notices = append(c.notices, n)
		return nil
	}
}

func (c *clients) alarms() []upgrade.Notice { return c.noticesOf("canary.alarm") }

func (c *clients) noticesOf(kind string) (found []upgrade.Notice) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.notices {
		if n.Type == kind {
			found = append(found, n)
		}
	}
	return found
}

// cluster starts voters that have served the clients for a minute; m1 leads. edit may be nil.
func (c *clients) cluster(edit func(*upgrade.Config), ids ...string) *enginetest.Cluster {
	f := enginetest.NewClusterWith(c.t, func(config *upgrade.Config) {
		c.attach(string(config.Cluster.Self()), config)
		config.MemberTimeout = 0
		if edit != nil {
			edit(config)
		}
	}, ids...)
	rest(time.Minute)
	return f
}

// fleet is like cluster, but starts a fleet.
func (c *clients) fleet(ids ...string) *enginetest.Servers {
	f := enginetest.NewServers(c.t, c.attach, ids...)
	rest(time.Minute)
	return f
}

func rest(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func inBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, test)
	})
}

// lineAt returns the time of the first line of that type about a member, and fails the test if there is none.
func lineAt(t *testing.T, r tracking.Run, member, kind string) time.Time {
	t.Helper()
	for _, l := range r.Log {
		if l.Member == member && l.Type == kind {
			return l.At
		}
	}
	t.Fatalf("no line %s of %s in %v", kind, member, r.Log)
	return time.Time{}
}

// trialOf returns for how long a member was on trial, until the line of that type.
func trialOf(t *testing.T, r tracking.Run, member, end string) time.Duration {
	t.Helper()
	return lineAt(t, r, member, end).Sub(lineAt(t, r, member, "member.rejoining"))
}

func wantVersions(t *testing.T, f *enginetest.Cluster, want string) {
	t.Helper()
	if got := f.Versions(); got != want {
		t.Fatalf("versions: %s, want %s\n%s", got, want, f.Machines["m1"].Transcript())
	}
}

func status(t *testing.T, p *enginetest.Proc) upgrade.Status {
	t.Helper()
	s, err := p.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// wantAlarm fails the test unless the status has an alarm that contains text, or none if that is "".
func wantAlarm(t *testing.T, p *enginetest.Proc, text string, held bool) {
	t.Helper()
	s := status(t, p)
	a := s.Analysis
	if a == nil || (a.Alarm == "") != (text == "") || !strings.Contains(a.Alarm, text) || a.Held != held {
		t.Fatalf("analysis: %+v, want the alarm %q and held %v\n%v", a, text, held, s.Transcript.Lines)
	}
}
