package simtest

import (
	"cmp"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A loopView is the state that a process's control loop last read. It excludes reads by concurrent API requests, on
// which the loop does not act.
type loopView struct {
	run     runstate.Run
	members []cluster.Member
	led     bool // a member list that was read after run named this process as the leader

	readAt map[string]time.Time // when it last read each key of the record
}

// mayCoordinate reports whether p has seen itself as the leader since its control loop read the run. A background task,
// such as a download, may have read a newer member list while the loop was writing.
func (p *process) mayCoordinate() bool { return p.leads() || p.own.led }

// mayStayDrained reports whether p may keep its clients waiting while it is idle. That is allowed only if it has
// requested its restart, and does not know of a refusal.
func (p *process) mayStayDrained() bool {
	if r := p.own.run.Restart; r.InProgress() && r.Turn != nil && r.Turn.OldBoot == p.boot {
		return true
	}

	t := p.own.run.Turn(p.m.name)
	if t == nil || p.own.run.Status != tracking.Working || t.OldBoot != p.boot {
		return false
	}
	switch t.State {
	case tracking.Prepared:
		// Waiting at gate "B", the pre-restart gate, means that the coordinator has refused the restart for now.
		w := cmp.Or(t.Waiting, p.own.run.Waiting)
		return w == nil || w.Gate != "B" || w.Member != p.m.name
	case tracking.Restarting, tracking.TurnFailed: // the application may already be stopped
		return true
	}
	return false
}

const stepsDownDrained = "a drained member steps down"

// checkClients checks that a process that has stopped accepting requests for a restart (drained) does not keep its
// clients waiting needlessly. Its call o must not be a second drain, a leadership transfer, the removal of the new
// binary, or a wait for anything but its restart.
func (w *world) checkClients(o *op) {
	p := o.p
	if p.drained == 0 {
		return
	}
	switch {
	case o.what == "drain":
		w.violate("17: %s has its clients leave again, and has not let them in since", p.name)
	case o.what == "transfer" && o.by != p.loop:
		w.seen[stepsDownDrained]++ // a binary that has failed as the leader does not wait for its control loop
	case o.what == "transfer" || o.what == "discard":
		w.violate("17: %s keeps its clients out at %s", p.name, o)
	case o.what == "wait" && o.who == "" && !o.overtaken && !p.mayStayDrained():
		w.violate("17: %s keeps its clients out and rests: %s", p.name, describeWaiting(p.own.run))
	}
}

// checkMembershipRecorded checks that the run lists every member that has joined or left since its plan was fixed. It
// is called when p grants a turn or finishes the run.
func (w *world) checkMembershipRecorded(p *process, now runstate.Run) {
	known := slices.Concat(w.plan.Members, now.Joined)
	var current []string
	for _, m := range p.own.members {
		current = append(current, string(m.ID))
		if !slices.Contains(known, string(m.ID)) {
			w.violate("15: %s has joined, and the transcript of run %s does not say so", m.ID, now.ID)
		}
	}
	for _, id := range known {
		if !slices.Contains(current, id) && !slices.Contains(now.Left, id) && !slices.Contains(w.plan.Forgotten, id) {
			w.violate("15: %s has left, and the transcript of run %s does not say so", id, now.ID)
		}
	}
}
