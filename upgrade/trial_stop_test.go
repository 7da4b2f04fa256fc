package upgrade_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// Stopping a binary that is long overdue to become healthy causes a rollback. Other requested shutdowns do not.
func TestStopOfOverdueBinaryRollsBack(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	guarded := func(change func(*journal.Guard)) func(*Machine) {
		return func(m *Machine) { m.Rewrite(func(j *journal.Journal) { change(j.Guard) }) }
	}
	others := guarded(func(g *journal.Guard) { g.Others = []string{"m2:1", "m3:1", "m4:1"} })
	reach := func(who ...string) func(s *Started) {
		return func(s *Started) {
			GuardOf(s).Dial = func(_ context.Context, address string) bool { return slices.Contains(who, address) }
		}
	}
	serves := func(s *Started) { GuardOf(s).Trial.Runs(); GuardOf(s).Trial.Reached(time.Now()) }
	unhealthy := func(s *Started) {
		serves(s)
		GuardOf(s).Trial.Judged(time.Now(), journal.NotReady(errors.New("no licence")))
	}
	for name, c := range map[string]struct {
		before func(*Machine)   // called before the start
		lives  time.Duration    // until the operator stops it
		is     func(s *Started) // called just before the stop
		why    string           // reason for the rollback; "" if there is none
	}{
		"hangs":                      {nil, 31 * time.Second, nil, "was stopped 31s after its start, and had not become ready (1.0.0 took "},
		"early":                      {nil, 29 * time.Second, nil, ""},
		"early for one that is slow": {guarded(func(g *journal.Guard) { g.Took = time.Minute }), 179 * time.Second, nil, ""},
		"late for one that is slow":  {guarded(func(g *journal.Guard) { g.Took = time.Minute }), 181 * time.Second, nil, "(1.0.0 took 1m0s)"},
		"startup time unknown":       {guarded(func(g *journal.Guard) { g.Took = 0 }), 10 * time.Minute, nil, ""},
		"is not ready":               {nil, time.Minute, unhealthy, "and was not healthy: is not ready: no licence (1.0.0 took "},
		"is healthy":                 {nil, time.Minute, func(s *Started) { serves(s); GuardOf(s).Trial.Judged(time.Now(), journal.Failure{}) }, ""},
		"health not checked yet":     {nil, time.Minute, serves, ""},
		"is at something long":       {nil, time.Minute, func(s *Started) { s.StillStarting() }, ""},
		"has never read the record":  {nil, time.Minute, func(s *Started) { GuardOf(s).Trial.Runs() }, ""},
		"has lost the record":        {nil, time.Minute, func(s *Started) { unhealthy(s); GuardOf(s).Trial.ShutOut(time.Now(), "") }, ""},
		"is shut out": {nil, 2 * time.Minute, func(s *Started) {
			GuardOf(s).Trial.Runs()
			GuardOf(s).Trial.ShutOut(time.Now().Add(-time.Minute), "cannot rejoin")
		}, "and cannot rejoin"},
		"no member is reachable": {others, time.Minute, reach(), ""},
		"too few can be reached": {others, time.Minute, reach("m2:1"), ""},
		"most can be reached":    {others, time.Minute, reach("m2:1", "m4:1"), "had not become ready"},
		"irreversible":           {nil, time.Minute, func(s *Started) { s.NoWayBack(context.Background()) }, ""},
		"no previous binary": {func(m *Machine) {
			p, _ := ProgramAt(m.Path)
			os.Remove(p.PreviousPath())
		}, time.Minute, nil, ""},
	} {
		InBubble(t, name, func(t *testing.T) {
			m := Swapped(t)
			if c.before != nil {
				c.before(m)
			}
			s, err := m.Start()
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(c.lives)
			synctest.Wait()
			if c.is != nil {
				c.is(s)
			}
			s.AskedToEnd()
			s.AskedToEnd()
			if m.Installed() != "1.1.0" {
				t.Fatal("put back before the next start")
			}
			next, err := m.Start()
			if c.why == "" {
				if err != nil || m.Installed() != "1.1.0" || GuardOf(next).Journal.Now().Starts != 1 {
					t.Errorf("the stop counts: %v; %s is installed, %d starts count", err, m.Installed(), GuardOf(next).Journal.Now().Starts)
				}
				GuardOf(next).Trial.End()
				return
			}
			if !errors.Is(err, ErrKilled) || !strings.Contains(err.Error(), c.why) {
				t.Errorf("the next start says %v; want %q", err, c.why)
			}
			WantRolledBack(t, m, c.why)
		})
	}
}
