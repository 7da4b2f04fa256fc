package main

import (
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
)

// lease is how long a permission to restart is valid in the scenarios that freeze members.
const lease = 5 * time.Second

// frozen adds scenarios that freeze members with SIGSTOP.
func frozen(g *group, states []string) {
	g.args = []string{"--restart-lease", lease.String()}
	g.run("target", (*fleet).freezeTarget)
	g.run("leader", func(f *fleet) { f.freezeLeader("asked", 0) })
	g.run("permitted", (*fleet).freezePermitted)
	eachState(g.size, states, func(name, state string, turn int) {
		g.run("leader/"+name, func(f *fleet) { f.freezeLeader(state, turn) })
	})
}

// freezeTarget freezes the target of a leadership transfer.
func (f *fleet) freezeTarget() {
	l := f.steady()
	f.stage()
	trap := f.breakpoints.inState("handing", 0)
	f.start()
	held := f.await(trap)
	target := f.box(held.whom)
	target.freeze()
	held.release()
	f.record.await(f.t, "the leader does without it, or waits for it", func(s upgrade.Status) bool {
		return s.Leader.Member != held.actor || s.Waiting != nil
	})
	target.thaw()
	target.bringUp()
	f.finished(l)
}

// freezeLeader freezes the leader for longer than the lease, so that it has been deposed when it wakes up.
func (f *fleet) freezeLeader(state string, turn int) {
	l := f.steady()
	f.stage()
	trap := f.breakpoints.inState(state, turn)
	f.start()
	held := f.await(trap)
	leader := f.leader()
	began := time.Now()
	leader.freeze()
	held.release() // if the frozen member was also paused, it continues when it wakes up
	f.leader(leader.id)
	f.record.await(f.t, "somebody else coordinates", func(s upgrade.Status) bool { return s.Leader.Member != leader.id || s.Status == "finished" })
	time.Sleep(time.Until(began.Add(lease + 500*time.Millisecond))) // let the lease expire
	leader.thaw()
	leader.bringUp()
	f.finished(l)
}

// freezePermitted freezes a member for longer than the lease, after its restart was permitted but before it learns
// that.
func (f *fleet) freezePermitted() {
	l := f.steady()
	f.stage()
	trap := f.breakpoints.inState("asked", 0)
	f.start()
	held := f.await(trap)
	member := f.box(held.whom)
	member.freeze()
	held.release()
	s := f.record.await(f.t, held.whom+" is permitted to restart", func(s upgrade.Status) bool {
		for _, m := range s.Members {
			if m.ID == held.whom && m.State == "restarting" {
				return true
			}
		}
		return false
	})
	time.Sleep(lease + 500*time.Millisecond) // let the lease expire
	member.thaw()
	member.bringUp()
	f.finished(l)
	lapsed := false
	for _, line := range f.record.transcript(s.Run.ID) {
		lapsed = lapsed || line.Member == held.whom && strings.Contains(line.Text, "did not use its permission")
	}
	if !lapsed {
		f.problem("%s used a permission that was over", held.whom)
		f.judge()
	}
}
