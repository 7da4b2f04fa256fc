package clustertest

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
)

// A broken is a Membership with one defect. Each non-nil function replaces the corresponding method.
type broken struct {
	cluster.Membership
	self     func() cluster.MemberID
	members  func(ctx context.Context) ([]cluster.Member, error)
	sync     func(ctx context.Context) error
	transfer func(ctx context.Context, to cluster.MemberID) error
}

func (b *broken) Self() cluster.MemberID {
	if b.self != nil {
		return b.self()
	}
	return b.Membership.Self()
}

func (b *broken) Members(ctx context.Context) ([]cluster.Member, error) {
	if b.members != nil {
		return b.members(ctx)
	}
	return b.Membership.Members(ctx)
}

func (b *broken) Sync(ctx context.Context) error {
	if b.sync != nil {
		return b.sync(ctx)
	}
	return b.Membership.Sync(ctx)
}

func (b *broken) TransferLeadership(ctx context.Context, to cluster.MemberID) error {
	if b.transfer != nil {
		return b.transfer(ctx, to)
	}
	return b.Membership.TransferLeadership(ctx, to)
}

// change returns a Members function that applies f to the view of m.
func change(m cluster.Membership, f func([]cluster.Member) []cluster.Member) func(context.Context) ([]cluster.Member, error) {
	return func(ctx context.Context) ([]cluster.Member, error) {
		members, err := m.Members(ctx)
		return f(members), err
	}
}

// brokenClusters has at least one cluster per clause, in which one member does
// one thing wrong that no other clause may notice. Members are a, b and c; a
// leads. A cluster of one has only a.
func brokenClusters() []struct {
	clause, does string
	standalone   bool
	at           cluster.MemberID // whose handle is broken, "" for all
	ruin         func(s *Sim, b *broken)
} {
	return []struct {
		clause, does string
		standalone   bool
		at           cluster.MemberID
		ruin         func(s *Sim, b *broken)
	}{
		{clause: "self", does: "knows itself only after a look at the members", ruin: func(s *Sim, b *broken) {
			var looked atomic.Bool
			b.members = func(ctx context.Context) ([]cluster.Member, error) {
				looked.Store(true)
				return b.Membership.Members(ctx)
			}
			b.self = func() cluster.MemberID {
				if !looked.Load() {
					return ""
				}
				return b.Membership.Self()
			}
		}},
		{clause: "self", does: "has names that cannot be shown", ruin: func(s *Sim, b *broken) {
			b.self = func() cluster.MemberID { return b.Membership.Self() + "\n" }
			b.members = change(b.Membership, func(all []cluster.Member) []cluster.Member {
				for i := range all {
					all[i].ID += "\n"
				}
				return all
			})
			b.transfer = func(ctx context.Context, to cluster.MemberID) error {
				return b.Membership.TransferLeadership(ctx, to[:1])
			}
		}},
		{clause: "all listed", does: "leaves itself out", at: "c", ruin: func(s *Sim, b *broken) {
			b.members = change(b.Membership, func(all []cluster.Member) []cluster.Member {
				return slices.DeleteFunc(all, func(m cluster.Member) bool { return m.ID == "c" })
			})
		}},
		{clause: "all listed", does: "lists itself twice", at: "c", ruin: func(s *Sim, b *broken) {
			b.members = change(b.Membership, func(all []cluster.Member) []cluster.Member {
				if len(all) > 0 {
					all = append(all, all[len(all)-1])
				}
				return all
			})
		}},
		{clause: "sorted", does: "lists itself first", at: "c", ruin: func(s *Sim, b *broken) {
			b.members = change(b.Membership, func(all []cluster.Member) []cluster.Member {
				slices.Reverse(all)
				return all
			})
		}},
		{clause: "one leader", does: "holds itself for a leader beside the other", at: "c", ruin: func(s *Sim, b *broken) {
			b.members = change(b.Membership, func(all []cluster.Member) []cluster.Member {
				if len(all) > 0 {
					all[len(all)-1].Leader = true
				}
				return all
			})
		}},
		{clause: "a leader", does: "never elects anybody", ruin: func(s *Sim, b *broken) {
			s.Lead("")
			b.sync = func(ctx context.Context) error { return context.Cause(ctx) }
		}},
		{clause: "a leader", does: "does not see who leads", at: "c", ruin: func(s *Sim, b *broken) {
			b.members = change(b.Membership, func(all []cluster.Member) []cluster.Member {
				for i := range all {
					all[i].Leader = false
				}
				return all
			})
		}},
		{clause: "healthy", does: "holds itself for down", at: "c", ruin: func(s *Sim, b *broken) {
			b.members = change(b.Membership, func(all []cluster.Member) []cluster.Member {
				for i := range all {
					all[i].Healthy = all[i].ID != "c"
				}
				return all
			})
		}},
		{clause: "healthy", does: "sees no voters", ruin: func(s *Sim, b *broken) {
			b.members = change(b.Membership, func(all []cluster.Member) []cluster.Member {
				for i := range all {
					all[i].Voter = false
				}
				return all
			})
		}},
		{clause: "own slice", does: "hands out its own slice", ruin: func(s *Sim, b *broken) {
			var mu sync.Mutex
			var seen, mine []cluster.Member
			b.members = func(ctx context.Context) ([]cluster.Member, error) {
				mu.Lock()
				defer mu.Unlock()
				now, err := b.Membership.Members(ctx)
				if err == nil && !slices.Equal(now, seen) {
					seen, mine = now, slices.Clone(now)
				}
				return mine, err
			}
		}},
		{clause: "sync", does: "cannot sync but on the leader", at: "c", ruin: func(s *Sim, b *broken) {
			b.sync = func(ctx context.Context) error {
				if ctx.Err() != nil {
					return context.Cause(ctx)
				}
				return errors.New("not the leader")
			}
		}},
		{clause: "transfer elsewhere", does: "passes the transfer on to the leader", at: "c", ruin: func(s *Sim, b *broken) {
			b.transfer = func(ctx context.Context, to cluster.MemberID) error {
				return s.Member("a").TransferLeadership(ctx, to)
			}
		}},
		{clause: "transfer elsewhere", does: "reports that it does not lead", at: "c", ruin: func(s *Sim, b *broken) {
			b.transfer = func(ctx context.Context, to cluster.MemberID) error {
				if ctx.Err() != nil {
					return context.Cause(ctx)
				}
				return errors.New("not the leader")
			}
		}},
		{clause: "transfer", does: "returns before it has stepped down", at: "a", ruin: func(s *Sim, b *broken) {
			s.SetTransfer(func(from, _ cluster.MemberID) (cluster.MemberID, error) { return from, nil })
		}},
		{clause: "transfer", does: "steps down and leaves the cluster without a leader", at: "a", ruin: func(s *Sim, b *broken) {
			s.SetTransfer(func(_, _ cluster.MemberID) (cluster.MemberID, error) { return "", nil })
		}},
		{clause: "transfer", does: "moves, and reports that it cannot", at: "a", ruin: func(s *Sim, b *broken) {
			s.SetTransfer(func(_, to cluster.MemberID) (cluster.MemberID, error) { return to, errors.ErrUnsupported })
		}},
		{clause: "transfer", does: "fails as it likes", at: "a", ruin: func(s *Sim, b *broken) {
			s.RefuseTransfers(errors.New("no"))
		}},
		{clause: "transfer is lasting", does: "takes leadership back", at: "a", ruin: func(s *Sim, b *broken) {
			b.transfer = func(ctx context.Context, to cluster.MemberID) error {
				err := b.Membership.TransferLeadership(ctx, to)
				if err == nil {
					time.AfterFunc(100*time.Millisecond, func() { s.Lead("a") })
				}
				return err
			}
		}},
		{clause: "transfer to itself", does: "really steps down", at: "a", ruin: func(s *Sim, b *broken) {
			b.transfer = func(ctx context.Context, to cluster.MemberID) error {
				if to == "a" {
					to = "b"
				}
				return b.Membership.TransferLeadership(ctx, to)
			}
		}},
		{clause: "transfer to itself", does: "refuses as it likes", at: "a", ruin: func(s *Sim, b *broken) {
			b.transfer = func(ctx context.Context, to cluster.MemberID) error {
				if ctx.Err() == nil && to == "a" {
					return errors.New("already there")
				}
				return b.Membership.TransferLeadership(ctx, to)
			}
		}},
		{clause: "transfer to itself", does: "can step down, and reports that it cannot", at: "a", ruin: func(s *Sim, b *broken) {
			b.transfer = func(ctx context.Context, to cluster.MemberID) error {
				if ctx.Err() == nil && to == "a" {
					return errors.ErrUnsupported
				}
				return b.Membership.TransferLeadership(ctx, to)
			}
		}},
		{clause: "transfer to itself", does: "can never step down, and reports that it can", at: "a", ruin: func(s *Sim, b *broken) {
			s.RefuseTransfers(errors.ErrUnsupported)
			b.transfer = func(ctx context.Context, to cluster.MemberID) error {
				if ctx.Err() == nil && to == "a" {
					return nil
				}
				return b.Membership.TransferLeadership(ctx, to)
			}
		}},
		{clause: "nobody else", does: "steps down in a cluster of one", standalone: true, ruin: func(s *Sim, b *broken) {
			s.SetTransfer(func(_, _ cluster.MemberID) (cluster.MemberID, error) { return "", nil })
		}},
		{clause: "nobody else", does: "fails without a name", standalone: true, ruin: func(s *Sim, b *broken) {
			s.RefuseTransfers(errors.New("no"))
		}},
		{clause: "cancelled", does: "syncs though the context is done", at: "c", ruin: func(s *Sim, b *broken) {
			b.sync = func(context.Context) error { return nil }
		}},
		{clause: "cancelled", does: "lists though the context is done", at: "c", ruin: func(s *Sim, b *broken) {
			b.members = func(ctx context.Context) ([]cluster.Member, error) {
				return b.Membership.Members(context.WithoutCancel(ctx))
			}
		}},
		{clause: "cancelled", does: "syncs for an hour, ignoring the context", at: "c", ruin: func(s *Sim, b *broken) {
			b.sync = func(ctx context.Context) error {
				if ctx.Err() != nil {
					time.Sleep(time.Hour)
				}
				return b.Membership.Sync(ctx)
			}
		}},
		{clause: "transfer cancelled", does: "transfers and then reports that the context is done", at: "a", ruin: func(s *Sim, b *broken) {
			b.transfer = func(ctx context.Context, to cluster.MemberID) error {
				err := b.Membership.TransferLeadership(context.WithoutCancel(ctx), to)
				if ctx.Err() != nil {
					return context.Cause(ctx)
				}
				return err
			}
		}},
		{clause: "concurrent", does: "is busy with one call at a time", at: "c", ruin: func(s *Sim, b *broken) {
			var calls atomic.Int32
			b.members = func(ctx context.Context) ([]cluster.Member, error) {
				defer calls.Add(-1)
				if calls.Add(1) > 1 {
					return nil, errors.New("busy")
				}
				time.Sleep(time.Millisecond)
				return b.Membership.Members(ctx)
			}
		}},
	}
}

func TestBrokenClusters(t *testing.T) {
	caught := map[string]bool{}
	for _, tc := range brokenClusters() {
		caught[tc.clause] = true
		t.Run(tc.clause+": "+tc.does, func(t *testing.T) {
			for _, c := range clauses() {
				var err error
				synctest.Test(t, func(t *testing.T) {
					s := NewSim("a", "b", "c")
					if tc.standalone {
						s = NewSim("a")
					}
					handles := s.Handles()
					for i, h := range handles {
						if tc.at == "" || tc.at == h.Self() {
							b := &broken{Membership: h}
							tc.ruin(s, b)
							handles[i] = b
						}
					}
					ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
					defer cancel()
					err = c.check(ctx, group{handles: handles, timeout: 10 * time.Second, quiet: 300 * time.Millisecond})
					time.Sleep(2 * time.Hour) // let abandoned calls finish
				})
				if failed, want := err != nil, c.name == tc.clause; failed != want {
					t.Errorf("clause %q: %v", c.name, err)
				}
			}
		})
	}
	for _, c := range clauses() {
		if !caught[c.name] {
			t.Errorf("no broken cluster for clause %q", c.name)
		}
	}
}

// A faulty is a Sim of a, b and c with a log, and with all hooks.
type faulty struct {
	*Sim
	state atomic.Pointer[faultState]
}

type faultState struct {
	hook   string // "" once the fault has ended
	victim cluster.MemberID
	led    bool
	behind bool // the victim has missed an entry
}

// A situation is the fault as one handle finds it.
type situation struct {
	faultState
	local bool // this handle is the victim's
}

func (s situation) is(hook string) bool { return s.local && s.hook == hook }
func (s situation) peerDown() bool      { return !s.local && (s.hook == "Stop" || s.hook == "CutOff") }
func (s situation) ended() bool         { return s.hook == "" && s.victim != "" }

// A defect changes the handles of a faulty whenever its condition holds.
type defect struct {
	rule, does string // no rule: the contract allows it
	noLog      bool
	when       func(situation) bool
	member     func(situation, *cluster.Member) // an empty ID removes the member
	members    func(context.Context) error      // precedes the return of Members
	sync       func(context.Context) error      // replaces Sync
}

func (f *faulty) hook(name string) func(cluster.MemberID) func() {
	return func(id cluster.MemberID) func() {
		f.state.Store(&faultState{hook: name, victim: id, led: f.Elect() == id})
		f.SetHealthy(id, name == "Stall")
		f.Elect()
		return func() {
			f.state.Store(&faultState{victim: id})
			f.SetHealthy(id, true)
		}
	}
}

func (f *faulty) write(ctx context.Context, via cluster.MemberID) error {
	if via != f.Elect() {
		return errors.New("not the leader")
	}
	time.Sleep(time.Millisecond)
	old := f.state.Load()
	s := *old
	s.behind = s.hook != ""
	f.state.CompareAndSwap(old, &s)
	if via == s.victim {
		return blocks(ctx)
	}
	return nil
}

func (f *faulty) handle(id cluster.MemberID, d defect) cluster.Membership {
	now := func() situation { s := *f.state.Load(); return situation{s, s.victim == id} }
	b := &broken{Membership: f.Member(id)}
	b.members = func(ctx context.Context) ([]cluster.Member, error) {
		s := now()
		all, err := b.Membership.Members(ctx)
		for i := range all {
			m := &all[i]
			m.Replicated = m.ID == id
			if s.is("CutOff") {
				m.Healthy, m.Leader = m.ID == id, false
			}
			if d.member != nil && d.when(s) {
				d.member(s, m)
			}
		}
		if d.members != nil && d.when(s) {
			err = d.members(ctx)
		}
		return slices.DeleteFunc(all, func(m cluster.Member) bool { return m.ID == "" }), err
	}
	b.sync = func(ctx context.Context) error {
		switch s := now(); {
		case d.sync != nil && d.when(s):
			return d.sync(ctx)
		case s.local && s.behind:
			return blocks(ctx)
		}
		return b.Membership.Sync(ctx)
	}
	return b
}

func newFaulty(d defect) Cluster {
	f := &faulty{Sim: NewSim("a", "b", "c")}
	f.state.Store(&faultState{})
	c := Cluster{CutOff: f.hook("CutOff")}
	if !d.noLog {
		c.Stall, c.Write = f.hook("Stall"), f.write
	}
	c.Stop = func(id cluster.MemberID) func() cluster.Membership {
		undo := f.hook("Stop")(id)
		return func() cluster.Membership { undo(); return f.handle(id, d) }
	}
	for _, h := range f.Handles() {
		c.Members = append(c.Members, f.handle(h.Self(), d))
	}
	return c
}

func blocks(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) }

func defects() []defect {
	var (
		always     = func(situation) bool { return true }
		cutOff     = func(s situation) bool { return s.is("CutOff") }
		cutLeader  = func(s situation) bool { return s.is("CutOff") && s.led }
		stalled    = func(s situation) bool { return s.is("Stall") }
		peerDown   = situation.peerDown
		allHealthy = func(_ situation, m *cluster.Member) { m.Healthy = true }
		victimDown = func(s situation, m *cluster.Member) { m.Healthy = m.ID != s.victim }
		oldLeader  = func(s situation, m *cluster.Member) { m.Leader = m.ID == s.victim }
		fails      = func(context.Context) error { return errors.New("unavailable") }
		hangs      = func(ctx context.Context) error { time.Sleep(time.Hour); return context.Cause(ctx) }
		nothing    = context.Cause
	)
	return []defect{
		{does: "nothing wrong"},
		{does: "fails while cut off", when: cutOff, members: fails, sync: fails},
		{does: "still leads while cut off, but alone", when: cutLeader, member: oldLeader},
		{does: "calls a stalled member unhealthy", member: victimDown,
			when: func(s situation) bool { return s.hook == "Stall" }},
		{does: "has no log to sync", noLog: true, when: always, sync: nothing},
		{does: "waits a second for a probe", when: peerDown,
			members: func(context.Context) error { time.Sleep(time.Second); return nil }},

		{rule: "unreachable", does: "calls everybody healthy", when: peerDown, member: allHealthy},
		{rule: "unreachable", does: "notices only refused connections", member: allHealthy,
			when: func(s situation) bool { return s.peerDown() && s.hook == "CutOff" }},
		{rule: "unreachable", does: "calls everybody unhealthy", when: peerDown,
			member: func(_ situation, m *cluster.Member) { m.Healthy = false }},
		{rule: "unreachable", does: "takes the vote away", when: peerDown,
			member: func(_ situation, m *cluster.Member) { m.Voter = m.Healthy }},
		{rule: "unreachable", does: "omits the member", when: peerDown, member: func(_ situation, m *cluster.Member) {
			if !m.Healthy {
				m.ID = ""
			}
		}},
		{rule: "unreachable", does: "returns the probe's error", noLog: true, when: peerDown, members: fails},
		{rule: "unreachable", does: "hangs", noLog: true, when: peerDown, members: hangs},
		{rule: "unreachable", does: "probes for as long as ctx allows", noLog: true, when: peerDown,
			members: func(ctx context.Context) error { <-ctx.Done(); return nil }},
		{rule: "failover", does: "keeps the lost leader", member: oldLeader,
			when: func(s situation) bool { return s.peerDown() && s.led }},
		{rule: "majority sync", does: "waits for all members", when: peerDown, sync: blocks},
		{rule: "isolated view", does: "claims a healthy quorum as the leader", when: cutLeader,
			member: func(s situation, m *cluster.Member) { allHealthy(s, m); oldLeader(s, m) }},
		{rule: "isolated view", does: "keeps its last view", when: cutOff, member: allHealthy},
		{rule: "isolated view", does: "waits for a quorum", when: cutOff, members: blocks},
		{rule: "isolated sync", does: "trusts its own commit index", when: cutOff, sync: nothing},
		{rule: "isolated sync", does: "trusts that it still leads", when: cutLeader, sync: nothing},
		{rule: "isolated sync", does: "ignores ctx", when: cutOff, sync: hangs},
		{rule: "stalled view", does: "lists through the state machine", when: stalled, members: blocks},
		{rule: "stalled view", does: "omits Replicated", when: always,
			member: func(_ situation, m *cluster.Member) { m.Replicated = false }},
		{rule: "stalled sync", does: "waits only for the log as a follower", sync: nothing,
			when: func(s situation) bool { return stalled(s) && !s.led }},
		{rule: "stalled sync", does: "only verifies that it leads", sync: nothing,
			when: func(s situation) bool { return stalled(s) && s.led }},
		{rule: "stalled sync", does: "fails without waiting", when: stalled, sync: fails},
		{rule: "stalled sync", does: "ignores ctx", when: stalled, sync: hangs},
		{rule: "recovery", does: "never reports it", when: situation.ended, member: victimDown},
		{rule: "recovery", does: "never syncs again", when: situation.ended, sync: fails},
		{rule: "recovery", does: "believes that it leads", member: oldLeader,
			when: func(s situation) bool { return s.ended() && s.local }},
	}
}

func TestBrokenUnderFaults(t *testing.T) {
	caught := map[string]bool{}
	for _, d := range defects() {
		caught[d.rule] = true
		t.Run(cmp.Or(d.rule, "allowed")+": "+d.does, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for _, c := range clauses() {
					if err := c.check(t.Context(), newGroup(newFaulty(d).Members)); err != nil {
						t.Errorf("clause %q: %v", c.name, err)
					}
				}
				failed := false
				for i := range 2 * len(Cluster{}.faults()) {
					c := newFaulty(d)
					f := c.faults()[i/2]
					if f.inject == nil {
						continue
					}
					found, err := c.testFault(t.Context(), newGroup(c.Members), f, i%2 == 1)
					if err != nil {
						t.Errorf("%s: %v", f.hook, err)
					}
					for _, v := range found {
						if failed = true; v.name != d.rule {
							t.Errorf("%s: rule %q: %v", f.hook, v.name, v.err)
						}
					}
				}
				if !failed && d.rule != "" {
					t.Error("no rule failed")
				}
				time.Sleep(2 * time.Hour) // let abandoned calls finish
			})
		})
	}
	for _, f := range (Cluster{}).faults() {
		for _, r := range append(f.rules, recovery()) {
			if !caught[r.name] {
				t.Errorf("no defect for rule %q", r.name)
			}
		}
	}
}

func TestUnusableHooks(t *testing.T) {
	for want, ruin := range map[string]func(*Cluster){
		"needs Cluster.Write": func(c *Cluster) { c.Write = nil },
		"three or more":       func(c *Cluster) { c.Members = NewSim("a", "b").Handles() },
		"before the fault":    func(c *Cluster) { c.CutOff("c") },
		"Cluster.Write fails": func(c *Cluster) {
			c.Write = func(ctx context.Context, _ cluster.MemberID) error { return blocks(ctx) }
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newFaulty(defect{})
			ruin(&c)
			_, err := c.testFault(t.Context(), newGroup(c.Members), c.faults()[0], false)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}

func TestUntested(t *testing.T) {
	if got := newFaulty(defect{}).untested(); got != nil {
		t.Errorf("with all hooks: %q", got)
	}
	want := "Stop/failover, Stop/majority sync, CutOff/failover, CutOff/majority sync, CutOff/isolated sync, " +
		"Stall/stalled view, Stall/stalled sync, Stall/recovery"
	if got := strings.Join(newFaulty(defect{noLog: true}).untested(), ", "); got != want {
		t.Errorf("without a log: %q, want %q", got, want)
	}
}
