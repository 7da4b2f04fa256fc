package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
)

// A fault is a failure that one hook of Cluster injects into a member, with the rules that must hold while it lasts.
type fault struct {
	hook   string
	inject func(cluster.MemberID) (undo func()) // nil without the hook
	rules  []rule
}

// A rule is a clause that holds during a fault.
type rule struct {
	name, contract string
	needsWrite     bool
	check          func(incident, context.Context) error
}

// faults returns the failures that the suite can inject into a member, each with the rules that a backend must obey
// meanwhile. There is one for each of the hooks Stop, CutOff and Stall, whether or not c sets that hook.
func (c Cluster) faults() []fault {
	unreachable := []rule{
		{"unreachable", "The others list an unreachable member as an unhealthy voter, and each other as healthy.",
			false, incident.unreachable},
		{"failover", "The majority agrees on a leader among its members.", true, incident.failover},
		{"majority sync", "Sync needs only a majority.", true, incident.majoritySyncs},
	}
	isolated := []rule{
		{"isolated view", "On a cut-off member, Members fails or shows no healthy peer.", false, incident.isolatedView},
		{"isolated sync", "Sync fails on a cut-off member that has missed an entry.", true, incident.isolatedSync},
	}
	stalled := []rule{
		{"stalled view", "Members works on a stalled member, and sets its Replicated.", true, incident.stalledView},
		{"stalled sync", "On a stalled member, Sync waits until ctx is done.", true, incident.stalledSync},
	}
	stop := func(id cluster.MemberID) func() {
		i := slices.IndexFunc(c.Members, func(h cluster.Membership) bool { return h.Self() == id })
		restart := c.Stop(id)
		return func() { c.Members[i] = restart() }
	}
	if c.Stop == nil {
		stop = nil
	}
	return []fault{
		{"Stop", stop, unreachable},
		{"CutOff", c.CutOff, slices.Concat(unreachable, isolated)},
		{"Stall", c.Stall, stalled},
	}
}

// untested names the contract rules that the suite cannot check, because c lacks the function that injects the fault or
// writes an entry. Each name has the form "hook/rule".
func (c Cluster) untested() (names []string) {
	for _, f := range c.faults() {
		for _, r := range append(f.rules, recovery()) {
			if f.inject == nil || r.needsWrite && c.Write == nil {
				names = append(names, f.hook+"/"+r.name)
			}
		}
	}
	return names
}

// recovery returns the rule that must hold after any fault has ended. testFault checks it.
func recovery() rule {
	return rule{name: "recovery", contract: "After a fault, all members are healthy, agree on a leader, and can Sync."}
}

// A violation is a rule that did not hold.
type violation struct {
	rule
	err error
}

// An incident is a cluster in which one member has a fault.
type incident struct {
	victim cluster.Membership
	led    bool // the victim was the leader before the fault
	rest   group
}

// testFault injects f into the leader or a follower, and returns the rules that were violated during or after the
// fault. The handles of g must be c.Members. An error means that no rule was tested.
func (c Cluster) testFault(ctx context.Context, g group, f fault, leader bool) ([]violation, error) {
	if c.Stall != nil && c.Write == nil {
		return nil, errors.New("Cluster.Stall needs Cluster.Write: without a new entry, a stalled member is up to date")
	}
	victim, err := g.awaitSteadyState(ctx)
	if err != nil {
		return nil, fmt.Errorf("before the fault: %w", err)
	}
	members, err := victim.Members(ctx)
	if len(members) < 3 || slices.ContainsFunc(members, func(m cluster.Member) bool { return !m.Voter }) {
		return nil, errors.Join(err, fmt.Errorf("the hooks need three or more members, all voters: got %+v", members))
	}
	if !leader {
		victim = g.other(victim)
	}
	in := incident{timeLimited{victim}, leader, group{timeout: g.timeout, quiet: g.quiet}}
	for _, h := range g.handles {
		if h.Self() != victim.Self() {
			in.rest.handles = append(in.rest.handles, timeLimited{h})
		}
	}
	found, err := c.checkDuringFault(ctx, in, f)
	if err != nil {
		return nil, err
	}
	_, err = g.awaitSteadyState(ctx)
	found = append(found, violation{recovery(), err})
	return slices.DeleteFunc(found, func(v violation) bool { return v.err == nil }), nil
}

// checkDuringFault injects the fault f into the member in.victim, and commits a log entry that this member misses. It
// returns the result of each rule that must hold meanwhile, and ends the fault.
func (c Cluster) checkDuringFault(ctx context.Context, in incident, f fault) ([]violation, error) {
	var writer, checks sync.WaitGroup
	defer writer.Wait()
	defer f.inject(in.victim.Self())()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	write := func(via ...cluster.Membership) error {
		return in.rest.retry(ctx, func(ctx context.Context) (err error) {
			for _, h := range via {
				if err = call(ctx, func(ctx context.Context) error { return c.Write(ctx, h.Self()) }); err == nil {
					break
				}
			}
			return err
		})
	}
	if f.hook == "Stall" && in.led { // it commits the entry, but may never acknowledge it
		writer.Go(func() { _ = write(append([]cluster.Membership{in.victim}, in.rest.handles...)...) })
	} else if c.Write != nil {
		if err := write(in.rest.handles...); err != nil {
			return nil, fmt.Errorf("Cluster.Write fails on the others during %s(%s): %w", f.hook, in.victim.Self(), err)
		}
	}
	found := make([]violation, len(f.rules))
	for i, r := range f.rules {
		if !r.needsWrite || c.Write != nil {
			checks.Go(func() { found[i] = violation{r, r.check(in, ctx)} })
		}
	}
	checks.Wait()
	return found, nil
}

// awaitSteadyState returns the leader once all members are up to date and healthy.
func (g group) awaitSteadyState(ctx context.Context) (cluster.Membership, error) {
	if err := g.retry(ctx, func(ctx context.Context) error { return syncs(ctx, g) }); err != nil {
		return nil, err
	}
	if err := healthy(ctx, g); err != nil {
		return nil, err
	}
	return g.awaitLeader(ctx)
}

// callTimeout is how long the engine waits for Members while it tests a new leader.
const callTimeout = 2 * time.Second

// call runs f, and fails with errHangs after callTimeout. The context of f has no deadline, since the engine does not
// always set one. Callers retry, so a slow machine fails no test.
func call(ctx context.Context, f func(context.Context) error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	return group{timeout: callTimeout}.bounded(func() error { return f(ctx) })
}

// A timeLimited is a Membership whose Members fails after callTimeout.
type timeLimited struct{ cluster.Membership }

// Members calls the backend under test, and fails if that takes longer than callTimeout.
func (p timeLimited) Members(ctx context.Context) ([]cluster.Member, error) {
	var all []cluster.Member
	err := call(ctx, func(ctx context.Context) (err error) { all, err = p.Membership.Members(ctx); return err })
	if err != nil {
		return nil, err
	}
	return all, nil
}
