package upgrade_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func TestUpgradeStandalone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		begin := time.Now()
		p := m.Boot()
		Stage(t, p, "1.1.0")
		if got := m.Run().Status; got != tracking.Staged {
			t.Fatalf("status %q after Stage", got)
		}
		run, err := p.Start(t.Context(), StartOptions{By: "jane"})
		if err != nil {
			t.Fatal(err)
		}
		<-p.Ended // by exec
		if got := m.Installed(); got != "1.1.0" {
			t.Fatalf("installed %s at the exec", got)
		}
		r := m.RunToEnd()
		if r.Status != tracking.Finished || r.ID != run {
			t.Fatalf("run %s ended %s: %s", r.ID, r.Status, r.FinalState)
		}
		if m.Boots != 2 || m.Execs != 1 {
			t.Errorf("%d boots, %d execs", m.Boots, m.Execs)
		}
		if took := time.Since(begin); took < 10*time.Second || took > 11*time.Second {
			t.Errorf("took %v: MinHealthy is 10s, and nothing else takes time", took)
		}
		if left := m.Leftovers(); len(left) > 0 {
			t.Errorf("left over: %v", left)
		}
		var types []string
		for _, l := range r.Log {
			types = append(types, l.Type)
		}
		want := "archive.verified run.staged run.started member.granted member.claimed member.prepared " +
			"member.restarting member.rejoining member.accepted member.done run.finished"
		if got := strings.Join(types, " "); got != want {
			t.Errorf("transcript\n got %s\nwant %s", got, want)
		}
	})
}

// The process is killed at every operation on the record, before it is applied
// and after; whatever it was, the next process goes on and finishes.
func TestKilledAnywhere(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, after := range []bool{false, true} {
		for n := 1; ; n++ {
			done := false
			t.Run(fmt.Sprintf("after=%v/%d", after, n), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					m := NewMachine(t)
					m.Crash, m.After = n, after
					for m.Run().Status != tracking.Finished {
						if m.Boots > 10 {
							t.Fatalf("does not finish:\n%s", m.Transcript())
						}
						p := m.Boot()
						drive(m, p)
						p.Kill(ErrKilled)
						<-p.Ended
						m.Installed() // is complete, old or new
					}
					if got := m.Installed(); got != "1.1.0" {
						t.Errorf("finished with %s", got)
					}
					if left := m.Leftovers(); len(left) > 0 {
						t.Errorf("left over: %v", left)
					}
					done = m.Killed.Load() == 0
				})
			})
			if done || t.Failed() {
				break
			}
		}
	}
}

// drive acts as the operator until the run ends or the process exits.
func drive(m *Machine, p *Proc) {
	for p.Ctx.Err() == nil {
		switch m.Run().Status {
		case tracking.None:
			p.Stage(p.Ctx, strings.NewReader(string(Packed(m.T, "1.1.0"))), api.StageOptions{Size: -1})
		case tracking.Staged:
			p.Start(p.Ctx, StartOptions{})
		case tracking.Staging, tracking.Working:
			p.EndOfRun()
		default:
			return
		}
	}
}
