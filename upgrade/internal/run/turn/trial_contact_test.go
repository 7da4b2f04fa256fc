package turn_test

import (
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A new binary is rolled back if it cannot join a cluster whose members respond. If it reaches no member, it has only
// lost contact, and stays.
func TestShutOut(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, cut := range map[string]bool{"others answer": false, "nobody answers": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := NewClusterWith(t, shortTimeout, "m1", "m2", "m3")
				var out atomic.Bool
				out.Store(true)
				f.Machines["m2"].Edit = func(c *Config) {
					if shortTimeout(c); c.Started.Identity.Version != "1.1.0" {
						return
					}
					if cut {
						c.PeerClient = &http.Client{Transport: disconnectedWire{}}
					}
					c.Tracking = trackingtest.Faulty(c.Tracking, func(string, string) (bool, error) {
						if out.Load() {
							return false, errors.New("unknown log entry")
						}
						return true, nil
					})
				}
				f.Start("m1", StartOptions{})
				if cut {
					time.Sleep(5 * time.Minute)
					synctest.Wait()
					if got := f.Machines["m2"].Installed(); got != "1.1.0" {
						t.Errorf("m2 runs %s: put back although it reached nobody", got)
					}
					return
				}
				r := f.Ends()
				synctest.Wait()
				if r.Status != tracking.Failed || r.Reason != "PutBack" || r.FailedMember != "m2" || !strings.Contains(r.FinalState, "m1 m3 answer and m1 is the leader: ") {
					t.Errorf("%s %s: %s", r.Status, r.Reason, r.FinalState)
				}
				if got := f.Versions(); got != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
					t.Error(got)
				}
			})
		})
	}
}

// disconnectedWire reaches no member.
type disconnectedWire struct{}

func (disconnectedWire) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("no route to host")
}
