package upgrade_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// beginShutdown asks the member id to stop. It keeps answering, and its membership keeps calling it healthy.
func beginShutdown(f *Cluster, id string) {
	f.SetDowntime(24 * time.Hour)
	f.At(id).Terminate()
	synctest.Wait()
	f.Sim.SetHealthy(cluster.MemberID(id), true)
	f.SetDowntime(time.Second)
}

// successorAtStop stops the leader m1, and returns the member to which it has transferred leadership, or "".
func successorAtStop(f *Cluster) (successor string) {
	f.Sim.SetTransfer(func(_, to cluster.MemberID) (cluster.MemberID, error) {
		successor = string(to)
		return to, nil
	})
	f.At("m1").Terminate()
	return successor
}

func TestLeaderTransfersAtShutdown(t *testing.T) {
	for _, c := range []struct {
		name    string
		prepare func(*Cluster)
		want    string
	}{
		{name: "to the first fit voter", prepare: func(*Cluster) {}, want: "m2"},
		{name: "not to one that is shutting down", prepare: func(f *Cluster) { beginShutdown(f, "m2") }, want: "m3"},
		{name: "preferably to its own version", prepare: func(f *Cluster) { f.UpgradePartly("1.1.0") }, want: "m3"},
		{name: "to another version if there is no other voter", want: "m2", prepare: func(f *Cluster) {
			f.UpgradePartly("1.1.0")
			beginShutdown(f, "m3")
		}},
		{name: "not to one that is drained", want: "m3", prepare: func(f *Cluster) {
			for f.At("m2").Drain(f.Ctx, api.DrainOptions{}) != nil {
				time.Sleep(time.Second)
			}
		}},
		{name: "to nobody if all are shutting down", want: "", prepare: func(f *Cluster) {
			beginShutdown(f, "m2")
			beginShutdown(f, "m3")
		}},
	} {
		InBubble(t, c.name, func(t *testing.T) {
			f := NewCluster(t, "m1", "m2", "m3")
			c.prepare(f)

			began := time.Now()
			if got := successorAtStop(f); got != c.want || time.Since(began) > 0 {
				t.Errorf("transferred to %q in %v, want %q at once", got, time.Since(began), c.want)
			}
		})
	}

	InBubble(t, "not to one that has stopped applying the log", func(t *testing.T) {
		c := NewReplicated(t, App{}, "m1", "m2", "m3")
		c.With("m2", func(r *Replica) { r.Stalled = true })
		c.After(time.Second)

		if got := successorAtStop(c.Cluster); got != "m3" {
			t.Errorf("transferred to %q", got)
		}
	})

	InBubble(t, "not to one that is damaged", func(t *testing.T) {
		f := NewClusterWith(t, func(c *Config) { c.PeerClient.Transport = damagedM2{c.PeerClient.Transport} }, "m1", "m2", "m3")

		if got := successorAtStop(f); got != "m3" {
			t.Errorf("transferred to %q", got)
		}
	})

	InBubble(t, "for at most two seconds, even if the backend ignores its context", func(t *testing.T) {
		f := NewClusterWith(t, func(c *Config) { c.Cluster = hangsInTransfer{c.Cluster, t.Context()} }, "m1", "m2", "m3")

		began := time.Now()
		f.At("m1").Terminate()
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("the shutdown took %v", took)
		}
	})
}

// If all members are stopped together, the leader may step down without anyone being elected.
func TestShutdownLogsNoTransferWithoutSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		var mu sync.Mutex
		f := NewClusterWith(t, func(c *Config) {
			c.Cluster = electsNobody{c.Cluster}
			c.Logger = hclog.New(&hclog.LoggerOptions{Output: &log, Mutex: &mu})
		}, "m1", "m2", "m3")

		f.At("m1").Terminate()
		synctest.Wait()

		mu.Lock()
		defer mu.Unlock()
		if strings.Contains(log.String(), "transferred leadership") || !strings.Contains(log.String(), "no successor") {
			t.Errorf("the log is:\n%s", &log)
		}
	})
}

// electsNobody is a membership whose leader steps down, and then waits in vain for the election.
type electsNobody struct{ cluster.Membership }

func (electsNobody) TransferLeadership(ctx context.Context, _ cluster.MemberID) error {
	<-ctx.Done()
	return nil
}

// damagedM2 is a transport on which m2 answers every question as a member with a damaged replica does.
type damagedM2 struct{ http.RoundTripper }

func (d damagedM2) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := d.RoundTripper.RoundTrip(r)
	if err == nil && r.URL.Host == "m2" && strings.HasSuffix(r.URL.Path, "/question") {
		resp.Body = io.NopCloser(strings.NewReader(`{"version":"1.0.0","standing":{"damaged":"it lacks writes"}}`))
	}
	return resp, err
}

// hangsInTransfer is a membership whose leadership transfer lasts until the test ends.
type hangsInTransfer struct {
	cluster.Membership
	test context.Context
}

func (h hangsInTransfer) TransferLeadership(context.Context, cluster.MemberID) error {
	<-h.test.Done()
	return errors.New("too late")
}

func TestStoppingMemberCountsAsDown(t *testing.T) {
	tiertest.Slow(t)
	// In each of these, m3 begins its shutdown when m2 has drained, and m2 must then not restart.
	for name, begin := range map[string]func(*Cluster) error{
		"an upgrade": func(f *Cluster) error {
			f.Start("m1", StartOptions{})
			return nil
		},
		"a rollback": func(f *Cluster) error {
			_, err := f.At("m1").Rollback(f.Ctx, api.RollbackOptions{})
			return err
		},
		"a rolling restart": func(f *Cluster) error {
			_, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{})
			return err
		},
	} {
		InBubble(t, "in "+name, func(t *testing.T) {
			drained := make(chan struct{}, 1)
			slowDrain := false
			f := NewClusterWith(t, func(c *Config) {
				c.Drain = func(context.Context) (func(), error) {
					if slowDrain {
						slowDrain = false
						drained <- struct{}{}
						time.Sleep(8 * time.Second)
					}
					return nil, nil
				}
			}, "m1", "m2", "m3")
			f.MustUpgrade("1.0.5")
			f.Sim.Lead("m1")
			f.Rest()
			restarts := len(f.Out)

			slowDrain = true
			f.Must(begin(f))
			<-drained
			beginShutdown(f, "m3")

			time.Sleep(2 * time.Minute)
			if got := f.Out[restarts:]; len(got) > 0 {
				t.Errorf("%v restarted while m3 was shutting down", got)
			}
		})
	}

	InBubble(t, "in the status, and for a new run", func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		beginShutdown(f, "m3")

		s, err := f.At("m1").Status(f.Ctx)
		f.Must(err)
		if m := s.Members[2]; m.Healthy || m.Silent != "it is shutting down" {
			t.Errorf("%+v", m)
		}

		var no *Refusal
		if _, err := f.At("m1").Rollback(f.Ctx, api.RollbackOptions{}); !errors.As(err, &no) || no.Reason != reasons.MemberUnhealthy {
			t.Errorf("the rollback: %v", err)
		}
	})

	InBubble(t, "but an operator can exclude one whose engine has ended for good", func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3", "m4", "m5")
		beginShutdown(f, "m3")

		if r := f.RollsBack("m1", api.RollbackOptions{Forget: []string{"m3"}}); r.Status != tracking.Finished {
			t.Error(r.FinalState)
		}
	})
}

func TestUnsafeStopIsLogged(t *testing.T) {
	for _, c := range []struct {
		name    string
		members []string
		prepare func(*Cluster)
		want    string
	}{
		{name: "a spare member", members: []string{"m1", "m2", "m3"}, prepare: func(*Cluster) {}},
		{name: "a standalone server", members: []string{"m1"}, prepare: func(*Cluster) {}},
		{name: "beside one that is down", members: []string{"m1", "m2", "m3"},
			prepare: func(f *Cluster) { f.Sim.SetHealthy("m3", false) },
			want:    "costs the quorum: 1 of 3 are left, and 2 are needed; down, stopping or drained: m3"},
		{name: "beside one that has only just exited", members: []string{"m1", "m2", "m3"},
			prepare: func(f *Cluster) {
				beginShutdown(f, "m2")
				f.At("m2").End()
			},
			want: "down, stopping or drained: m2"},
		{name: "beside one that is shutting down", members: []string{"m1", "m2", "m3"},
			prepare: func(f *Cluster) { beginShutdown(f, "m2") },
			want:    "down, stopping or drained: m2"},
	} {
		InBubble(t, c.name, func(t *testing.T) {
			var mu sync.Mutex
			var log bytes.Buffer
			f := NewClusterWith(t, func(config *Config) {
				config.Logger = hclog.New(&hclog.LoggerOptions{Output: &log, Mutex: &mu, Level: hclog.Warn})
			}, c.members...)
			c.prepare(f)

			f.At("m1").Terminate()
			mu.Lock()
			defer mu.Unlock()
			logged := strings.Contains(log.String(), "stop.unsafe")
			if logged != (c.want != "") || !strings.Contains(log.String(), c.want) {
				t.Errorf("want %q in the log:\n%s", c.want, &log)
			}
		})
	}
}
