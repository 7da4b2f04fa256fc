package upgrade_test

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// While a new binary cannot write the record, its status reports the reason.
func TestStatusNamesAShortage(t *testing.T) {
	for lack, todo := range map[error]string{syscall.ENOSPC: "free space", syscall.EMFILE: "limit of open files"} {
		InBubble(t, lack.Error(), func(t *testing.T) {
			var short atomic.Bool
			m := NewMachine(t)
			m.Edit = func(c *Config) {
				c.MinHealthy = time.Minute
				c.Tracking = trackingtest.Faulty(c.Tracking, func(op, _ string) (bool, error) {
					if op == trackingtest.OpSwap && short.Load() {
						return false, lack
					}
					return true, nil
				})
			}
			p := m.Boot()
			Stage(t, p, "1.1.0")
			if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
				t.Fatal(err)
			}
			<-p.Ended
			short.Store(true)
			p = m.Boot()
			after := func(d time.Duration) Status {
				time.Sleep(d)
				s, err := p.Status(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				return s
			}
			w := after(10 * time.Second).Waiting
			if w == nil || !strings.Contains(w.Message, lack.Error()) || !strings.Contains(w.Do, todo) {
				t.Errorf("waits for %+v", w)
			}
			short.Store(false)
			if w := after(10 * time.Second).Waiting; w != nil && w.Reason != "Soaking" {
				t.Errorf("still waits for %+v", w)
			}
			if s := after(2 * time.Minute); s.Status != "finished" {
				t.Errorf("the run is %s", s.Status)
			}
		})
	}
}
