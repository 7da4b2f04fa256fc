package upgrade

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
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
func (o *Orchestrator) health(ctx context.Context, member, mustBeReady bool) (reason, trouble string, err error) {
	ask, cancel := context.WithTimeoutCause(ctx, readyTime, fmt.Errorf("no answer within %v", readyTime))
	defer cancel()
	if member {
		if err := o.c.Cluster.Sync(ask); err != nil {
			reason, trouble = "CatchingUp", "is catching up: "+err.Error()
		}
	}
	if trouble == "" {
		if err := o.ready(ask, readyTime); err != nil && mustBeReady {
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
		shutOut, removed := o.contact(ctx, cause)
		if !removed {
			o.started.Trial.ShutOut(time.Now(), shutOut)
			return
		}
		loneTrial{o}.goOnRemoved(ctx)
		wait.For(ctx, readyReuse)
	}
}

// rereadTime is how long a member gets to read the record when it was told to.
const rereadTime = 250 * time.Millisecond

// contact says what is odd about the record being out of reach; "" if nothing:
// too few answer, or nobody of them leads. removed says that the cluster does not list
// this member any more: by its own view, by that of the leader, or because the others turn
// away a process that they have let in before.
func (o *Orchestrator) contact(ctx context.Context, cause error) (shutOut string, removed bool) {
	list, cancel := context.WithTimeout(ctx, readyTime)
	defer cancel()
	members, err := o.c.Cluster.Members(list)
	if err != nil || len(members) == 0 {
		return "", false
	}
	if _, member := (decide.View{Members: members}).MemberOf(o.self); !member || o.peers.HTTP == nil {
		return "", !member
	}
	ctx, cancel = context.WithTimeout(ctx, time.Second+rereadTime)
	defer cancel()
	type answer struct {
		m          cluster.Member
		r          PeerReport
		turnedAway bool
	}
	answers := make(chan answer, len(members))
	asked, voters, count := 0, 0, 0
	for _, m := range members {
		if m.Voter {
			voters++
		}
		if string(m.ID) == o.self {
			if m.Voter {
				count++
			}
			continue
		}
		asked++
		go func() {
			// A member says who leads only if it has just read the record, and between
			// runs it has no reason to.
			if o.peers.Look(ctx, m) == nil {
				wait.For(ctx, rereadTime)
			}
			r, err := o.peers.Report(ctx, m) // who does not answer says nothing
			answers <- answer{m, r, peer.TurnedAway(err)}
		}()
	}
	var names, refusers []string
	leader, own := "", count
	for range asked {
		a := <-answers
		if a.turnedAway && a.m.Voter {
			refusers = append(refusers, string(a.m.ID))
		}
		if a.r.Member == "" {
			continue
		}
		names = append(names, a.r.Member)
		if a.m.Voter {
			count++
		}
		if a.r.Leader != "" && a.r.Leader != o.self {
			leader = a.r.Leader
		}
		removed = removed || len(a.r.Members) > 0 && !slices.Contains(a.r.Members, o.self)
	}
	slices.Sort(names)
	slices.Sort(refusers)
	switch {
	case len(names) > 0 || len(refusers) == 0 || own+len(refusers) < cluster.Quorum(voters):
	case o.started.Trial.EverReached():
		return "", true
	default: // it may as well be this program that shows the wrong credentials
		return fmt.Sprintf("is not let in by %s: %v", strings.Join(refusers, " "), cause), false
	}
	if removed || len(names) == 0 || leader == "" || count < cluster.Quorum(voters) {
		return "", removed
	}
	return fmt.Sprintf("does not find its way into the cluster, although %s answer and %s leads: %v",
		strings.Join(names, " "), leader, cause), false
}

// guard is what the next program has to keep to; in a rollback that is the one
// that is kept, whose file has capabilities of its own. The file of any other gets
// those of this one.
func (o *Orchestrator) guard(back bool) *journal.Guard {
	s, g := o.started, o.c.guard(time.Duration(o.took.Load()))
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
	if o.peers.HTTP == nil { // there are none
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	members, err := o.c.Cluster.Members(ctx)
	if err != nil {
		return nil
	}
	var all []string
	for _, m := range members {
		u, err := url.Parse(m.Addr)
		if string(m.ID) == o.self || !m.Voter || err != nil || u.Hostname() == "" {
			continue
		}
		port := u.Port()
		if port == "" {
			port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
		}
		all = append(all, net.JoinHostPort(u.Hostname(), port))
	}
	return all
}
