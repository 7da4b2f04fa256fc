package upgrade

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const (
	// leaveTimeout limits how long a shutdown waits for the cluster, including the leadership transfer.
	leaveTimeout = 2 * time.Second

	// leaveAskTimeout is the part of it in which the other voters must answer. The rest is kept for the transfer.
	leaveAskTimeout = 1500 * time.Millisecond
)

// leaveWhenDone calls leave as soon as ctx is done, even if the control loop is still busy. await returns when that call
// has ended, or at once if ctx is not done.
func (o *Orchestrator) leaveWhenDone(ctx context.Context) (await func()) {
	left := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(left)
		o.leave(context.WithoutCancel(ctx))
	})

	return func() {
		if ctx.Err() == nil && stop() { // the loop may notice the end of ctx before the call has begun
			return
		}
		select {
		case <-left:
		case <-time.After(leaveTimeout): // a backend may ignore its context
		}
	}
}

// leave prepares the cluster for the shutdown of this member. It records the stop if the member is drained, warns if
// the others cannot spare it, and transfers its leadership. Nothing can prevent the shutdown, so leave reports problems
// only in the log.
func (o *Orchestrator) leave(ctx context.Context) {
	if !o.leavesCluster() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	o.rolling.NoteStop(ctx, o.lastRun())

	asking, stopAsking := context.WithTimeout(ctx, leaveAskTimeout)
	defer stopAsking()

	// Without other known members, there is no cluster to prepare.
	members, err := o.c.Cluster.Members(asking)
	if err != nil || len(members) < 2 {
		return
	}

	v := o.viewAtShutdown(members)

	// Find out which voters are up. A leader also asks for their progress, to choose its successor.
	replies := o.peers.Question(asking, peer.Voters(members), peer.Question{Progress: v.Leads()})
	for _, r := range replies {
		if r.Stopping() || errors.Is(r.Err, syscall.ECONNREFUSED) { // the membership may not have noticed an exit yet
			v = v.WithDown(string(r.Member.ID))
		}
	}

	if cost := v.CostOfStop(); cost != "" {
		o.c.Logger.Warn("stop.unsafe", "member", o.self, "text", cost+"; to stop members safely, run drain first")
	}

	// A cluster's leader has to resign. In a fleet, the backend passes leadership on when the member leaves.
	if v.Leads() && !v.Fleet {
		o.successor.Resign(ctx, members, replies)
	}
}

// viewAtShutdown returns a view of members and the cached run. It does not read the record, which may take too long.
func (o *Orchestrator) viewAtShutdown(members []cluster.Member) decide.View {
	v := decide.View{Self: o.self, Members: members, Run: o.lastRun(), Fleet: o.fleet != nil}
	if v.Fleet {
		_, v.MinAvailable = o.fleet.NotServing()
	}
	return v
}

// leavesCluster reports whether the end of this process takes the member out of its cluster. It does not if the library
// itself replaces the process, or if a simulated process has died.
func (o *Orchestrator) leavesCluster() bool {
	select {
	case <-o.asOld.Retired():
		return false
	case <-o.started.Process.Gone:
		return false
	default:
		return !o.turn.Restarting() && !o.c.inCatchUp
	}
}
