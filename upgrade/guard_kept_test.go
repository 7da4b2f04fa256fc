package upgrade_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// Losing contact with the record causes no rollback. Once contact returns, an unhealthy binary is rolled back after the
// rest of its time.
func TestNoAutoRollbackWithoutContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var away atomic.Bool
		m, q := UnhealthyOnTrial(t, &away)
		away.Store(true)
		time.Sleep(35 * time.Minute)
		synctest.Wait()
		if m.Installed() != "1.1.0" {
			t.Fatal("put back while nobody could have accepted it")
		}
		away.Store(false)
		time.Sleep(28 * time.Minute) // it has used one of its thirty minutes
		synctest.Wait()
		if m.Installed() != "1.1.0" {
			t.Fatal("the time without contact has counted")
		}
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if m.Installed() != "1.0.0" {
			t.Error("not put back once there is contact")
		}
		q.Dies()
	})
}

// A binary is not rolled back once it is accepted, or has called NoWayBack.
func TestNoAutoRollbackIfAcceptedOrIrreversible(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		q := m.Boot() // is confirmed
		time.Sleep(time.Hour)
		synctest.Wait()
		q.Dies()
		for range 5 {
			m.Boot().Dies()
		}
		if m.Installed() != "1.1.0" {
			t.Errorf("installed %s, a confirmed program was put back", m.Installed())
		}
	})
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		s, err := m.Start()
		if err != nil {
			t.Fatal(err)
		}
		if err := s.NoWayBack(t.Context()); err != nil {
			t.Fatal(err)
		}
		GuardOf(s).Trial.End()
		for range 5 {
			if s, err = m.Start(); err != nil {
				t.Fatal(err)
			}
			GuardOf(s).Trial.End()
		}
		if m.Installed() != "1.1.0" || !strings.Contains(s.Stuck, "cannot read its data any more") {
			t.Errorf("installed %s: %s", m.Installed(), s.Stuck)
		}
		p := m.Boot()
		defer p.End()
		r, err := p.EndOfRun()
		if err != nil || r.Status != tracking.Failed || r.Reason != "NoWayBack" || !strings.Contains(r.FinalState, "exited 3 times") {
			t.Errorf("%v: the run is %s %s: %s", err, r.Status, r.Reason, r.FinalState)
		}
	})
}
