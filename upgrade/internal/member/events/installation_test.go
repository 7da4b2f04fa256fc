package events_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
)

// members is a cluster with these addresses.
type members struct {
	cluster.Membership
	addrs []string
}

func (m members) Members(context.Context) (all []cluster.Member, _ error) {
	for _, addr := range m.addrs {
		all = append(all, cluster.Member{ID: cluster.MemberID(addr[:1]), Addr: addr})
	}
	return all, nil
}

// sender returns the name and the ID with which a new process sends a notice.
func sender(t *testing.T, fleet, binary string, store tracking.Store, addrs ...string) (got [2]string) {
	i := &events.Installation{Fleet: fleet, BinaryPath: binary, Store: store, Cluster: members{addrs: addrs}}
	i.Notify(func(_ context.Context, n upgrade.Notice) error {
		got = [2]string{n.Installation, n.ID}
		return nil
	})(t.Context(), upgrade.Notice{ID: "same"})
	return got
}

func TestInstallationNames(t *testing.T) {
	fleet, idle, upgraded := trackingtest.NewMemory(), trackingtest.NewMemory(), trackingtest.NewMemory()
	upgraded.Swap(t.Context(), runstate.KeyRun, "", []byte("{}"))
	taken := map[string]string{}
	for name, pair := range map[string][2][2]string{
		"server":        {sender(t, "", "/a", idle, "a"), sender(t, "", "/a", idle, "a")},
		"its neighbour": {sender(t, "", "/b", idle, "a"), sender(t, "", "/b", idle, "a")},
		"cluster":       {sender(t, "", "/a", idle, "a1", "b1"), sender(t, "", "/b", idle, "b1", "a1")},
		"growing":       {sender(t, "", "/a", upgraded, "a2", "b2"), sender(t, "", "/b", upgraded, "b2", "c2", "d2")},
		"fleet":         {sender(t, "shop", "/a", fleet), sender(t, "shop", "/b", fleet)},
		"its namesake":  {sender(t, "shop", "/a", trackingtest.NewMemory())},
	} {
		if pair[1][0] != "" && pair[0] != pair[1] {
			t.Errorf("%s: two processes send %q", name, pair)
		}
		for _, part := range pair[0] {
			if taken[part] != "" {
				t.Errorf("%s and %s both send %q", name, taken[part], part)
			}
			taken[part] = name
		}
	}
	if data, _, _ := idle.Load(t.Context(), "installation"); len(data) > 0 {
		t.Errorf("a cluster that has had no run has written %s", data)
	}
}

func TestRetryKeepsItsIDAfterAnOutage(t *testing.T) {
	outage := errors.New("no database")
	store := trackingtest.Faulty(trackingtest.NewMemory(), func(string, string) (bool, error) {
		return outage == nil, outage
	})
	var sent []upgrade.Notice
	notify := (&events.Installation{Fleet: "shop", Store: store}).Notify(func(_ context.Context, n upgrade.Notice) error {
		sent = append(sent, n)
		return outage
	})
	for _, id := range []string{"first", "first", "second"} {
		notify(t.Context(), upgrade.Notice{ID: id})
		outage = nil
	}
	if sent[0] != sent[1] || sent[0].Installation == "" || !strings.HasPrefix(sent[2].Installation, "shop-") {
		t.Errorf("%+v", sent)
	}
}

func TestBothHooksNameTheInstallation(t *testing.T) {
	t.Setenv("KVD_INSTALLATION", "staging")
	synctest.Test(t, func(t *testing.T) {
		names := make(chan string, 10)
		enginetest.NewClusterWith(t, func(c *upgrade.Config) {
			c.Notify = func(_ context.Context, n upgrade.Notice) error { names <- n.Installation; return nil }
			c.Ended = func(_ context.Context, e upgrade.Ending) error { names <- e.Installation; return nil }
		}, "m1").MustUpgrade("1.1.0")
		time.Sleep(time.Minute)
		if len(names) < 2 {
			t.Errorf("%d notifications", len(names))
		}
		for len(names) > 0 {
			if name := <-names; name != "staging" {
				t.Errorf("sent by %q", name)
			}
		}
	})
}
