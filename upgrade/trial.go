package upgrade

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/peer"
)

// tendTrial tells the trial that the record could be read.
func (o *Orchestrator) tendTrial() {
	s := o.started
	if s.UpgradedFrom == "" { // not on trial: nobody need wait for it
		select {
		case <-s.Trial.Over:
		default:
			o.confirmed()
		}
		return
	}
	s.Trial.Reached(time.Now())
	if err := s.Trial.Failure(); err != nil {
		o.c.Logger.Error("put the program from before back", "error", err)
	}
}

// An unreadError says that the record could not be read.
type unreadError struct{ error }

func (e unreadError) Unwrap() error { return e.error }

// health says why a program on trial is not healthy; trouble is "" if it is. It has to have
// caught up if it is a member, and to be ready if mustBeReady. Nothing is held against it
// while the record cannot be read: that is an error.
func (o *Orchestrator) trouble(ctx context.Context, member, mustBeReady bool) (reason, trouble string, err error) {
	ask, cancel := wait.Within(ctx, health.Timeout)
	defer cancel()
	if member {
		if err := o.c.Cluster.Sync(ask); err != nil {
			reason, trouble = "CatchingUp", "is catching up: "+err.Error()
		}
	}
	if trouble == "" {
		if err := o.health.Ready(ask); err != nil && mustBeReady {
			reason, trouble = "ReadyHookNotReady", "is not ready: "+err.Error()
		}
	}
	if trouble != "" && member { // what was read last may be from before an outage
		if _, err := o.record.Revision(ctx); err != nil {
			return "", "", o.unseen(ctx, err)
		}
	}
	return reason, trouble, ctx.Err()
}

// tendContact is called when the record is out of reach. Loss of contact is no
// reason to put a program back. But where this process reaches the members that
// lead the cluster, and they answer, it is not contact that is lost: the new
// program does not find its way into the cluster. Or its member was removed: then it
// finishes its trial here.
func (o *Orchestrator) tendContact(ctx context.Context, cause error) {
	for o.started.OnTrial() && ctx.Err() == nil {
		found := o.diagnose(ctx, cause)
		if !found.Removed {
			o.started.Trial.ShutOut(time.Now(), found.ShutOut)
			return
		}
		loneTrial{o}.goOnRemoved(ctx)
		wait.For(ctx, health.MaxAge)
	}
}

// guard is what the next program has to keep to; in a rollback that is the one
// that is kept, whose file has capabilities of its own. The file of any other gets
// those of this one.
func (o *Orchestrator) guard(back bool) *journal.Guard {
	s, g := o.started, o.c.guard(o.health.StartTook())
	if g == nil {
		return nil
	}
	from := s.Program.Path
	if back {
		from = s.Program.PreviousPath()
	}
	g.ArgsSum, g.Capabilities, g.Others = journal.SumArgs(s.Start.Args), s.Rights.Expected(from), o.others()
	if dir, err := s.Start.WorkDir(); err == nil && s.Start.Umask != nil {
		g.Dir, g.Umask = []byte(dir), s.Start.Umask
	}
	return g
}

// withArgs is g with the arguments of the server as they are: a program of an earlier
// version knows them by nothing else.
func (o *Orchestrator) withArgs(g *journal.Guard) *journal.Guard {
	full := *g
	full.Args = o.started.Start.Args
	return &full
}

// others are the addresses of the other voters, as far as they are known.
func (o *Orchestrator) others() []string {
	if !o.peers.Reachable() { // there are none
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	members, err := o.c.Cluster.Members(ctx)
	if err != nil {
		return nil
	}
	return o.peers.VoterAddrs(members)
}

// wasReady reports whether this server was ready before its turn in r. If it was not,
// and the run went on all the same, that it is not ready now is no fault of the new
// program. A program of an earlier version has not noted it.
func (o *Orchestrator) wasReady(r tracking.Run) bool {
	j := o.journal()
	return !health.Waives(r) || j.Run == r.ID && j.WasReady
}

func (o *Orchestrator) diagnose(ctx context.Context, cause error) peer.Isolation {
	list, cancel := context.WithTimeout(ctx, health.Timeout)
	defer cancel()
	members, err := o.c.Cluster.Members(list)
	if err != nil || len(members) == 0 {
		return peer.Isolation{}
	}
	return o.peers.Diagnose(ctx, members, cause, o.started.Trial.EverReached)
}
