package main

import (
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
)

// turnStates are the states of a turn, including intermediate ones that the record does not name.
var turnStates = []string{"granted", "claimed", "prepared", "asked", "handing", "restarting", "swapped", "rejoining", "accepting", "accepted", "done"}

// eachState calls f for each state of each turn.
func eachState(size int, states []string, f func(name, state string, turn int)) {
	for _, state := range states {
		for turn := range size {
			if state != "handing" || size > 1 && turn == size-1 { // only the last turn transfers leadership
				f(turnName(state, turn), state, turn)
			}
		}
	}
}

func turnName(state string, turn int) string { return fmt.Sprintf("%s/turn%d", state, turn+1) }

// killed adds scenarios that kill the leader in each state of each turn.
func killed(g *group, states []string) {
	if states[0] == turnStates[0] {
		g.run("nobody", (*fleet).slow)
	}
	eachState(g.size, states, func(name, state string, turn int) {
		g.run(name, func(f *fleet) { f.killLeader(state, turn) })
	})
}

// slow delays the restart of the first member. No other member may go down meanwhile.
func (f *fleet) slow() {
	l := f.steady()
	f.stage()
	trap := f.breakpoints.trap(func(p point, _ int) bool { return p.what == before["swapped"] })
	f.start()
	held := f.await(trap)
	time.Sleep(2 * time.Second) // long enough for two health checks
	held.release()
	f.finished(l)
}

func (f *fleet) killLeader(state string, turn int) {
	l := f.steady()
	f.stage()
	trap := f.breakpoints.inState(state, turn)
	f.start()
	held := f.await(trap)
	leader := f.boxes[0]
	if f.d.size > 1 { // a standalone server may have drained, and would not respond
		leader = f.leader()
	}
	leader.kill()
	held.release()
	if f.d.size > 1 {
		f.leader(leader.id)
	}
	leader.bringUp()
	f.finished(l)
}

// killedMembers adds scenarios that kill the member whose turn it is.
func killedMembers(g *group, states []string) {
	eachState(g.size, states, func(name, state string, turn int) {
		g.run(name, func(f *fleet) {
			l := f.steady()
			f.stage()
			trap := f.breakpoints.inState(state, turn)
			f.start()
			held := f.await(trap)
			whom := held.whom
			if state == "handing" {
				whom = held.actor
			}
			f.box(whom).kill()
			held.release()
			f.box(whom).bringUp()
			f.finished(l)
		})
	})
	if g.size == 3 {
		g.run("bystander", (*fleet).killBystander)
	}
}

// killBystander kills a member that the quorum needs while another has its turn.
func (f *fleet) killBystander() {
	l := f.steady()
	f.stage()
	trap := f.breakpoints.inState("prepared", 0)
	f.start()
	held := f.await(trap)
	b := f.absent(held, true)
	f.answers(b, false)
	held.release()
	f.record.await(f.t, "gate B holds "+held.whom+" back", func(s upgrade.Status) bool {
		return s.Waiting != nil && s.Waiting.Gate == "B" && s.Waiting.Member == held.whom
	})
	b.bringUp()
	f.finished(l)
}
