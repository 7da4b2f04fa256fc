package upgrade_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A fault is how one dependency of a member misbehaves.
type fault int

const (
	works fault = iota
	fails
	blocks
	allUnhealthy // only the membership: it reports that of every member, as raft may without a leader
)

// faults describes the dependencies of a member. The membership otherwise reports the others as healthy if peers works.
type faults struct{ store, position, members, peers fault }

// frozen is the state of a member whose peers all hang.
var frozen = faults{store: blocks, peers: blocks}

// A faultSwitch applies faults to all members of a cluster.
type faultSwitch struct{ current atomic.Pointer[faults] }

func (s *faultSwitch) set(f faults) { s.current.Store(&f) }

func (s *faultSwitch) get() faults {
	if f := s.current.Load(); f != nil {
		return *f
	}
	return faults{}
}

// pass fails or blocks for as long as the fault that pick selects requires.
func (s *faultSwitch) pass(ctx context.Context, pick func(faults) fault) error {
	for pick(s.get()) == blocks {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(100 * time.Millisecond):
		}
	}
	if pick(s.get()) == fails {
		return enginetest.ErrUnreachable
	}
	return nil
}

func (s *faultSwitch) attach(c *upgrade.Config) {
	c.Tracking = faultyStore{c.Tracking, s}
	c.Cluster = faultyMembership{c.Cluster, s}
	c.PeerClient = &http.Client{Transport: faultyWire{c.PeerClient.Transport, s}}
}

type faultyStore struct {
	tracking.Store
	faults *faultSwitch
}

func (s faultyStore) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	if err := s.faults.pass(ctx, func(f faults) fault { return f.store }); err != nil {
		return nil, "", err
	}
	return s.Store.Load(ctx, key)
}

func (s faultyStore) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	if err := s.faults.pass(ctx, func(f faults) fault { return f.position }); err != nil {
		return nil, "", err
	}
	return s.Store.Wait(ctx, since)
}

type faultyMembership struct {
	cluster.Membership
	faults *faultSwitch
}

func (m faultyMembership) Sync(ctx context.Context) error {
	if err := m.faults.pass(ctx, func(f faults) fault { return f.store }); err != nil {
		return err
	}
	return m.Membership.Sync(ctx)
}

func (m faultyMembership) Members(ctx context.Context) ([]cluster.Member, error) {
	if err := m.faults.pass(ctx, func(f faults) fault { return f.members }); err != nil {
		return nil, err
	}
	now := m.faults.get()
	members, err := m.Membership.Members(ctx)
	for i := range members {
		cutOff := now.peers != works && members[i].ID != m.Self()
		if cutOff || now.members == allUnhealthy {
			members[i].Healthy = false
		}
	}
	return members, err
}

type faultyWire struct {
	http.RoundTripper
	faults *faultSwitch
}

func (w faultyWire) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := w.faults.pass(r.Context(), func(f faults) fault { return f.peers }); err != nil {
		return nil, err
	}
	return w.RoundTripper.RoundTrip(r)
}

// A statusSource is an Orchestrator, or a client of one.
type statusSource interface {
	Status(context.Context) (upgrade.Status, error)
}

// clientOf returns a client of the HTTP APIs of the given members. A nil member accepts requests, and never responds.
func clientOf(t *testing.T, members ...*enginetest.Proc) *httpapi.Client {
	var pipes enginetest.Pipes
	var urls []string
	for i, p := range members {
		var handler http.Handler = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		if p != nil {
			var err error
			allow := func(*http.Request, httpapi.Right) error { return nil }
			handler, err = httpapi.New(httpapi.Config{Upgrader: p.Orchestrator, Authorize: allow})
			if err != nil {
				t.Fatal(err)
			}
		}

		addr := string(rune('a'+i)) + ":80"
		server := &http.Server{Handler: handler}
		go server.Serve(pipes.Listen(addr))
		t.Cleanup(func() { server.Close() })
		urls = append(urls, "http://"+addr)
	}

	pipeClient := &http.Client{Transport: &http.Transport{DialContext: pipes.Dial}}
	client, err := httpapi.NewClient(httpapi.ClientConfig{Servers: urls, HTTP: pipeClient, OnlyServers: true})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// wantStale checks that source returns a critical, stale status within five seconds, with a refusal for reason.
func wantStale(t *testing.T, source statusSource, reason, headline string) upgrade.Status {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()

	s, err := source.Status(ctx)
	if !s.Stale || ctx.Err() != nil {
		t.Fatalf("no stale status within five seconds: %v", err)
	}
	enginetest.WantRefusal(t, err, upgrade.Unavailable, reason)

	sit := situation.Of(&s, s.ObservedAt)
	if sit.State != situation.StateUnavailable || sit.Severity != situation.Critical || sit.Headline != headline {
		t.Errorf("the situation is %+v", sit)
	}
	if len(s.Actions) > 0 || len(sit.Next) == 0 {
		t.Errorf("the actions are %v, and the steps %v", s.Actions, sit.Next)
	}
	return s
}

const oneOfThree = "There is no quorum: 1 of 3 voters answers, and 2 are needed"

func TestStatusWithoutQuorum(t *testing.T) {
	tiertest.Slow(t)
	for name, broken := range map[string]faults{
		"killed":            {store: blocks, peers: fails},
		"frozen":            {store: blocks, peers: blocks},
		"store fails":       {store: fails, position: fails, peers: blocks},
		"membership fails":  {members: fails, peers: fails},
		"membership blocks": {members: blocks, peers: blocks},
		"everything blocks": {store: blocks, position: blocks, members: blocks, peers: blocks},
	} {
		enginetest.InBubble(t, name, func(t *testing.T) {
			var faults faultSwitch
			f := enginetest.NewClusterWith(t, faults.attach, "m1", "m2", "m3")
			f.MustUpgrade("1.1.0")
			f.Rest()
			faults.set(broken)

			for _, id := range []string{"m1", "m2", "m3"} { // the leader, and the followers
				for _, source := range []statusSource{f.At(id), clientOf(t, f.At(id), nil, nil)} {
					s := wantStale(t, source, "NoQuorum", oneOfThree)
					if s.Run == nil || s.Run.To != "1.1.0" || s.Status != "finished" || s.Versions["1.1.0"] != 1 {
						t.Errorf("%s does not show what it knows: %+v", id, s)
					}
					absent := situation.Of(&s, s.ObservedAt).Findings[0].Members
					if len(absent) != 2 || slices.Contains(absent, id) {
						t.Errorf("%s misses %v", id, absent)
					}
				}
			}
		})
	}
}

func TestStatusOfAMemberStartedWithoutQuorum(t *testing.T) {
	enginetest.InBubble(t, "others frozen", func(t *testing.T) {
		var faults faultSwitch
		faults.set(frozen)
		f := enginetest.NewClusterWith(t, faults.attach, "m1", "m2", "m3")
		if s := wantStale(t, clientOf(t, f.At("m2")), "NoQuorum", oneOfThree); s.Versions["1.0.0"] != 1 {
			t.Errorf("the versions are %v", s.Versions)
		}
	})
	enginetest.InBubble(t, "members unknown", func(t *testing.T) {
		var broken faultSwitch
		broken.set(faults{store: blocks, members: blocks})
		f := enginetest.NewClusterWith(t, broken.attach, "m1", "m2", "m3")
		wantStale(t, clientOf(t, f.At("m2")), "RecordUnavailable", "m2 cannot reach the cluster's record")
	})
}

func TestStatusWaitsWhileEnoughVotersAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		broken faults
		lasts  time.Duration
	}{
		"slow record":       {faults{store: blocks}, 20 * time.Second},
		"election":          {faults{store: blocks, members: allUnhealthy}, 20 * time.Second},
		"slow membership":   {faults{members: blocks}, 20 * time.Second},
		"brief restart":     {faults{store: blocks, peers: fails}, 2 * time.Second},
		"independent store": {faults{peers: blocks}, time.Minute},
	} {
		enginetest.InBubble(t, name, func(t *testing.T) {
			var broken faultSwitch
			f := enginetest.NewClusterWith(t, broken.attach, "m1", "m2", "m3")
			broken.set(c.broken)
			defer time.AfterFunc(c.lasts, func() { broken.set(faults{}) }).Stop()

			if s, err := f.At("m2").Status(f.Ctx); err != nil || s.Stale {
				t.Errorf("stale is %v, and the error %v", s.Stale, err)
			}
		})
	}
}

func TestStatusPrefersTheMajority(t *testing.T) {
	enginetest.InBubble(t, "m1 is cut off", func(t *testing.T) {
		var broken faultSwitch
		f := enginetest.NewClusterWith(t, func(c *upgrade.Config) {
			if c.Cluster.Self() == "m1" {
				broken.attach(c)
			}
		}, "m1", "m2", "m3")
		broken.set(frozen)

		s, err := clientOf(t, f.At("m1"), nil, f.At("m3")).Status(f.Ctx)
		if err != nil || s.ObservedBy != "m3" {
			t.Errorf("the status is from %q, with the error %v", s.ObservedBy, err)
		}
	})
}

// A faultyFleet is a fleet whose database can fail or block.
type faultyFleet struct {
	upgrade.Fleet
	faults *faultSwitch
}

func (f faultyFleet) Record() tracking.Store { return faultyStore{f.Fleet.Record(), f.faults} }

func TestStatusWithoutTheDatabase(t *testing.T) {
	for name, how := range map[string]fault{"refused": fails, "frozen": blocks} {
		enginetest.InBubble(t, name, func(t *testing.T) {
			var broken faultSwitch
			f := enginetest.NewServers(t, func(_ string, c *upgrade.Config) {
				c.Fleet = faultyFleet{c.Fleet, &broken}
			}, "a", "b", "c")
			f.Upgrade("a", "1.1.0")
			f.Rest(time.Minute)
			broken.set(faults{store: how, position: how})

			s := wantStale(t, clientOf(t, f.At("b")), "RecordUnavailable", "b cannot reach the database")
			if s.Run == nil || s.Run.To != "1.1.0" {
				t.Errorf("the run is %+v", s.Run)
			}
		})
	}
}

// A watch reports the lost quorum as an outage, and follows the run to its end afterwards.
func TestWatchWhileQuorumIsLost(t *testing.T) {
	for name, position := range map[string]fault{"wait works": works, "wait fails": fails, "wait blocks": blocks} {
		enginetest.InBubble(t, name, func(t *testing.T) {
			var broken faultSwitch
			f := enginetest.NewClusterWith(t, broken.attach, "m1", "m2", "m3")
			enginetest.Stage(t, f.At("m1"), "1.1.0")
			ctx, cancel := context.WithTimeout(f.Ctx, time.Minute)
			defer cancel()

			var events []string
			for e, err := range clientOf(t, f.At("m1")).Watch(ctx, httpapi.WatchOptions{}) {
				f.Must(err)
				if e.Type == httpapi.EventLine {
					continue
				}
				events = append(events, string(e.Type))

				var refusal *upgrade.Refusal
				switch {
				case e.Status.Stale:
					t.Fatalf("the event %s has a stale status", e.Type)
				case len(events) == 1:
					broken.set(faults{store: blocks, position: position, peers: blocks})
				case e.Type == httpapi.EventLost && (!errors.As(e.Err, &refusal) || refusal.Reason != "NoQuorum"):
					t.Fatalf("the outage is explained by %v", e.Err)
				case e.Type == httpapi.EventRetry:
					broken.set(faults{})
				case e.Type == httpapi.EventBack:
					f.Unstage()
				}
			}
			if got := strings.Join(events, " "); !strings.HasPrefix(got, "status lost retry back") {
				t.Errorf("the events are %s", got)
			}
		})
	}
}
