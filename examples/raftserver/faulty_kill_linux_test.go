package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	upgradeapi "github.com/leaderlast/leaderlast/upgrade/api"
)

// guardKilled kills the new binary during its rollback. The next process must complete the rollback.
func (f *fleet) guardKilled() {
	l, was := f.steady(), f.infos()
	f.way = faults.NeverReady
	f.stage()
	id := f.begins(f.client().Run(f.t.Context(), startPlainly))
	s := f.record.await(f.t, "somebody rejoins", func(s upgrade.Status) bool { return rejoins(s) != "" })
	b := f.box(rejoins(s))
	for limit := time.Now().Add(waitLimit); b.journalPhase() != "returning"; {
		if time.Now().After(limit) {
			f.t.Fatalf("%s does not put its program back\n%s", b.id, f.story())
		}
	}
	b.crash()
	f.checkRolledBack(l, was, f.ended(id), `is not ready: .*it is never ready, 20s after its start`)
	if b.starts == 0 {
		f.problem("%s was not started again", b.id)
		f.judge()
	}
}

func rejoins(s upgrade.Status) string {
	for _, m := range s.Members {
		if m.State == string(tracking.Rejoining) {
			return m.ID
		}
	}
	return ""
}

// journalPhase returns the phase of the turn in the member's journal.
func (b *box) journalPhase() string {
	var j struct{ Phase string }
	data, err := os.ReadFile(filepath.Join(b.dir, "."+product+".upgrade.json"))
	if err != nil || json.Unmarshal(data, &j) != nil {
		return ""
	}
	return j.Phase
}

// died returns a scenario that kills a good release in the given state of the first turn. There is no supervisor, so
// the watchdog rolls it back.
func died(state string) func(*fleet) {
	return func(f *fleet) {
		l, was := f.steady(), f.infos()
		f.way = faults.None
		f.stage()
		trap := f.breakpoints.inState(state, 0)
		id := f.begins(f.client().Run(f.t.Context(), startPlainly))
		held := f.await(trap)
		f.box(held.whom).crash()
		held.release()
		f.checkRolledBack(l, was, f.ended(id), `died before it (became ready|was confirmed)`)
	}
}

// killedAround adds scenarios that kill a good release around its restart. It is either accepted, or rolled back and
// retried.
func killedAround(g *group) {
	for _, state := range []string{"swapped", "rejoining", "accepted", "done"} {
		g.run(state, func(f *fleet) {
			l := f.steady()
			f.way = faults.None
			f.stage()
			trap := f.breakpoints.inState(state, 0)
			f.start()
			held := f.await(trap)
			f.box(held.whom).crash()
			held.release()
			f.finished(l)
		})
	}
	g.run("Retry", (*fleet).rollBackAndRetry)
	g.run("Rollback", (*fleet).rollsBack)
}

// rollBackAndRetry kills the second member until it rolls back, after the first is done. A retry upgrades only the
// remaining members.
func (f *fleet) rollBackAndRetry() {
	l, was := f.steady(), f.infos()
	f.way = faults.None
	f.stage()
	killed := ""
	for i := range 3 {
		trap := f.breakpoints.trap(func(p point, n int) bool {
			if i == 0 {
				return p.what == "ready" && n == 1
			}
			return p.what == "ready" && p.actor == killed
		})
		if i == 0 {
			f.start()
		}
		held := f.await(trap)
		killed = held.actor
		f.box(killed).crash()
		held.release()
	}
	s := f.record.await(f.t, "the run fails", func(s upgrade.Status) bool { return s.Status == string(tracking.Failed) })
	b := f.failedWith(s, "PutBack", `exited 3 times within 30s of its start`)
	first := ""
	for _, m := range s.Members {
		if m.State == string(tracking.Done) {
			first = m.ID
		}
	}
	if b.id != killed || first == "" || first == killed {
		f.problem("%s was killed, %s is named, and %s is done", killed, b.id, first)
		f.judge()
	}
	b.answers()
	done := f.infos()
	f.box(first).version = f.next
	f.runs()
	for id := range was {
		if id != first && id != killed && done[id] != was[id] && done[id].Boot != was[id].Boot {
			f.problem("%s was touched", id)
		}
	}
	f.breakpoints.begin()
	f.breakpoints.had(first)
	id := f.begins(f.client().Retry(f.t.Context(), retrying("failed-before")))
	f.ended(id)
	f.finished(l)
	if now := f.infos()[first]; now.Boot != done[first].Boot {
		f.problem("%s was done, and had another turn", first)
		f.judge()
	}
}

// rollsBack rolls back a finished run on all members.
func (f *fleet) rollsBack() {
	l := f.steady()
	f.way = faults.None
	f.stage()
	old := map[string]int{}
	for _, b := range f.boxes {
		old[b.id] = b.version
	}
	id := f.begins(f.client().Run(f.t.Context(), startPlainly))
	if s := f.ended(id); s.Status != string(tracking.Finished) {
		f.t.Fatalf("the run ends %s: %v\n%s", s.Status, *s.FinalState, f.story())
	}
	f.breakpoints.begin()
	back := f.begins(f.client().Rollback(f.t.Context(), upgradeapi.RollbackOptions{}))
	s := f.ended(back)
	if s.Status != string(tracking.Finished) || !strings.Contains(*s.FinalState, "rolled back from "+versionName(f.next)) || s.Run.RollbackOf == nil || *s.Run.RollbackOf != id {
		f.t.Fatalf("the rollback ends %s: %v\n%s", s.Status, *s.FinalState, f.story())
	}
	for _, b := range f.boxes {
		b.version = old[b.id]
	}
	f.runs()
	f.settle(l, s)
	f.unstage()
	f.clean()
	f.checkNoStrayProcesses()
	f.judge()
}
