package turn_test

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A new binary is rolled back if it cannot join a cluster whose members respond. If it reaches no member, it has only
// lost contact, and stays.
func TestShutOut(t *testing.T) {
	tiertest.Need(t, tiertest.CI)

	// start begins an upgrade in which the new binary of m2 cannot use the record. If peers is not nil, that binary
	// uses it to reach the other members.
	start := func(t *testing.T, peers *http.Client) *Cluster {
		cluster := NewClusterWith(t, shortTimeout, "m1", "m2", "m3")
		cluster.Machines["m2"].Edit = func(c *Config) {
			shortTimeout(c)
			if c.Started.Identity.Version != "1.1.0" {
				return
			}
			if peers != nil {
				c.PeerClient = peers
			}
			c.Tracking = trackingtest.Faulty(c.Tracking, func(string, string) (bool, error) {
				return false, errors.New("unknown log entry")
			})
		}
		cluster.Start("m1", StartOptions{})
		return cluster
	}

	InBubble(t, "others answer", func(t *testing.T) {
		cluster := start(t, nil)

		run := cluster.Ends()
		synctest.Wait()

		wantFailed(t, run, "PutBack")
		wantEqual(t, "failed member", run.FailedMember, "m2")
		wantContains(t, "final state", run.FinalState, "m1 m3 answer and m1 is the leader: ")
		wantVersions(t, cluster, "m1 1.0.0, m2 1.0.0, m3 1.0.0")
	})

	InBubble(t, "nobody answers", func(t *testing.T) {
		cluster := start(t, &http.Client{Transport: disconnectedWire{}})

		elapse(5 * time.Minute) // longer than the trial

		wantInstalled(t, cluster.Machines["m2"], "1.1.0")
	})
}

// disconnectedWire reaches no member.
type disconnectedWire struct{}

func (disconnectedWire) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("no route to host")
}
