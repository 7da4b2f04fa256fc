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

// Loss of contact is no reason to put a program back; what is wrong with it is
// one again once there is contact, when the rest of its time is up.
func TestNotPutBackWithoutContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var away atomic.Bool
		m, q := Unwell(t, &away)
		away.Store(true)
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		if m.Installed() != "1.1.0" {
			t.Fatal("put back while nobody could have accepted it")
		}
		away.Store(false)
		time.Sleep(28 * time.Minute) // it has used one of thirty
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

// A program that is confirmed is not put back, nor one that has closed the way.
func TestNotPutBack(t *testing.T) {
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
