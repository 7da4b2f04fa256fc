package main

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	upgradeapi "github.com/leaderlast/leaderlast/upgrade/api"
)

// rollbackScenarios adds scenarios that request a rollback during an upgrade.
func rollbackScenarios(g *group, _ []string) {
	// The member that was upgraded first also restarts first, and loses its memory of the request.
	g.run("next", func(f *fleet) {
		f.rollBackDuring("rejoining", 1, func(held *pausedServer) string { return f.breakpoints.order[0] })
	})
	g.run("leader", func(f *fleet) {
		f.rollBackDuring("restarting", 1, func(held *pausedServer) string { return f.leader().id })
	})
	g.run("untouched", func(f *fleet) {
		f.rollBackDuring("prepared", 0, func(held *pausedServer) string { return f.leader().id })
	})
}

// rollBackDuring requests a rollback at one member, while another is paused in the given state of its turn.
func (f *fleet) rollBackDuring(state string, turn int, asked func(*pausedServer) string) {
	l := f.steady()
	f.stage()
	trap := f.breakpoints.inState(state, turn)
	f.start()
	held := f.await(trap)
	whom, not := asked(held), []string{}
	f.expectUpgraded(turn, state)
	var olds []string
	for _, b := range f.boxes {
		if b.id != whom {
			not = append(not, b.id)
		}
		if b.version != f.next {
			olds = append(olds, b.id)
		}
	}
	f.logf("%s is asked to go back, %s run the old version", whom, olds)
	was := versionName(f.box(olds[0]).version)
	back := f.begins(f.client(not...).Rollback(f.t.Context(), upgradeapi.RollbackOptions{Now: true}))
	f.breakpoints.begin()
	f.breakpoints.had(olds...)
	held.release()
	s := f.ended(back)
	want := "rolled back from " + versionName(f.next)
	if len(olds) == len(f.boxes) {
		want = "cancelled before any member was upgraded: all run " + was
	}
	if s.Status != string(tracking.Finished) || s.Run.To != was || !strings.Contains(*s.FinalState, want) {
		f.t.Fatalf("the rollback to %s ends %s: %v\n%s", was, s.Status, *s.FinalState, f.story())
	}
	old := f.box(olds[0]).version
	for _, b := range f.boxes {
		if !slices.Contains(olds, b.id) {
			b.version = old
		}
	}
	f.runs()
	f.settle(l, s)
	f.unstage()
	f.clean()
	f.allow(false)
	f.judge()
}
