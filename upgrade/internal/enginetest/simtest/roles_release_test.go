package simtest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// A defect is a bug of versions[1] that shows in one role. In the other role that release works.
type defect struct {
	name     string
	asLeader bool
	outage   time.Duration // the longest permitted outage, if there is no other fault
	outcome  string        // key of world.seen
}

const (
	leaderFailed  = "failed: " + reasons.LeaderFailed
	heldByStall   = "a run waits for a member that has stalled"
	electedInTurn = "a member is elected in its turn"
	election      = 5 * time.Second // a death is noticed within 1 s, and an election takes 3 s at most
)

var (
	noDefect      = &defect{"none", false, election, "a leader passes its trial"}
	failingLeader = &defect{"leader fails every request", true, 25 * time.Second, leaderFailed}

	crashingLeader = &defect{"leader crashes", true, 30 * time.Second, leaderFailed}
	hangingLeader  = &defect{"leader stops applying", true, 30 * time.Second, leaderFailed}
	frozenLeader   = &defect{"leader stops applying and cannot transfer", true, 30 * time.Second, leaderFailed}

	hangingFollower  = &defect{"follower stops applying", false, election, heldByStall}
	crashingFollower = &defect{"follower crashes", false, election, "an accepted member fails: " + reasons.PutBack}

	defects = []*defect{
		noDefect, failingLeader, crashingLeader, hangingLeader, frozenLeader, hangingFollower, crashingFollower,
	}
)

// A roleSim adds a release with a defect, and clients, to a world. The world's mutex guards it.
type roleSim struct {
	*defect
	w *world

	electAt tracking.State
	elected string // the member that is elected at that state

	meters map[string]*traffic.Meter // the meter of each member's latest process
	hung   map[*process]time.Time    // when each process began to hang; only a restart ends that
	doomed map[*process]bool         // its crash is scheduled

	roleChecks
}

// simulateRoles runs s with a release that has the defect d. Only machines and the network fail: members neither
// join nor leave, and there is one operator, who acts only while the cluster serves. Unless electAt is empty, the
// first member is elected when its turn reaches that state. The functions in adjust change the world after that.
func simulateRoles(t *testing.T, s Sim, d *defect, electAt tracking.State, adjust ...func(*world)) outcome {
	r := &roleSim{
		defect: d, electAt: electAt,
		meters: map[string]*traffic.Meter{}, hung: map[*process]time.Time{}, doomed: map[*process]bool{},
	}
	s.Configure = r.configure
	return s.run(t, func(w *world) {
		r.w, r.servedAt = w, time.Now()
		w.abandons, w.afterDrain, w.faultsLeft = false, strings.TrimPrefix(w.afterDrain, "cancel"), min(w.faultsLeft, 8)
		if w.transferMode == "refused" { // there is no leader's trial then
			w.transferMode = ""
		}
		w.kinds = slices.DeleteFunc(w.kinds, func(f fault) bool { return !slices.Contains(machineFaults, f.name) })
		w.onSwap, w.onStep, w.operatorCommand = r.swapped, r.strike, r.wanted
		r.request()
		for _, change := range adjust {
			change(w)
		}
	})
}

var machineFaults = []string{
	"a machine dies", "the leader dies", "all machines die", "leadership moves", "nobody leads for a while",
	"a machine is cut off", "a machine is slow",
}

func (r *roleSim) configure(member string, c *upgrade.Config) {
	r.meters[member] = traffic.New()
	c.Restart.Traffic = r.meters[member]
	c.Cluster, c.Tracking = hangingMembership{c.Cluster, r}, hangingStore{c.Tracking, r, member}
}

// leader returns the process that leads and can be reached; nil if there is none.
func (r *roleSim) leader() *process {
	if m := r.w.machines[r.w.leader()]; m != nil && m.proc != nil && m.proc.serves && !m.partitioned {
		return m.proc
	}
	return nil
}

// strike lets the defect act on the processes that are in its role.
func (r *roleSim) strike() {
	r.elect()
	w, leader := r.w, r.leader()
	for _, m := range w.alive() {
		p := m.proc
		if p.version != versions[1] || r.asLeader != (p == leader) || !r.asLeader && m.trial.on {
			continue
		}
		switch r.defect {
		case crashingLeader:
			r.crash(p)
		case hangingLeader, frozenLeader, hangingFollower:
			if !r.hangs(p) {
				r.hung[p] = time.Now()
				w.log.add(p.name, "stops applying the log")
			}
		case crashingFollower:
			if !r.doomed[p] {
				r.doomed[p] = true
				w.later(w.between(2*time.Second, 6*time.Second), "crash", func() {
					if delete(r.doomed, p); !p.dead && p != r.leader() {
						r.crash(p)
					}
				})
			}
		}
	}
}

// elect moves leadership to the first member, once, at r.electAt.
func (r *roleSim) elect() {
	w := r.w
	if r.elected == "" && len(w.run.Turns) > 0 {
		r.elected = w.run.Turns[0].Member
	}
	if r.electAt == "" || r.elected == "" || w.seen[electedInTurn] > 0 {
		return
	}
	m, t := w.machines[r.elected], w.run.Turn(r.elected)
	reached := t != nil && t.State == r.electAt || r.electAt == tracking.Done && m.boots > 1 && !m.trial.on
	if reached && m.proc != nil && m.proc.serves {
		w.seen[electedInTurn]++
		w.cluster.Lead(m.name)
		w.log.add("", "leader is %s", m.name)
	}
}

func (r *roleSim) crash(p *process) {
	r.crashes[p.m]++
	p.die("crashes")
	r.w.superviseLocked(p.m)
}

func (r *roleSim) hangs(p *process) bool { return !r.hung[p].IsZero() }

var errRequest = errors.New("the request has failed")

// request has the clients send 20 requests a second to the leader.
func (r *roleSim) request() {
	r.w.later(250*time.Millisecond, "requests", r.request)
	p := r.leader()
	served := p != nil && !r.hangs(p) && (r.defect != failingLeader || p.version != versions[1])
	if p != nil && !r.hangs(p) { // a hung leader gets no requests, so only Sync reveals the hang
		for range 5 {
			if done := r.meters[p.m.name].Request("write"); served {
				done(nil)
			} else {
				done(errRequest)
			}
		}
	}
	r.checkServed(served)
}

// stalls reports whether member, and whether the leader, has stopped applying the log.
func (r *roleSim) stalls(member string) (own, leader bool) {
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	return r.hangs(r.w.machines[member].proc), r.hangs(r.leader())
}

// await returns when stuck reports false, or ctx is done.
func await(ctx context.Context, stuck func() bool) error {
	for stuck() {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(time.Second):
		}
	}
	return nil
}

// A hangingMembership does not catch up while its member or the leader hangs. Both count as healthy.
type hangingMembership struct {
	cluster.Membership
	r *roleSim
}

func (m hangingMembership) Sync(ctx context.Context) error {
	err := await(ctx, func() bool {
		own, leader := m.r.stalls(string(m.Self()))
		return own || leader
	})
	if err != nil {
		return err
	}
	return m.Membership.Sync(ctx)
}

func (m hangingMembership) TransferLeadership(ctx context.Context, to cluster.MemberID) error {
	err := await(ctx, func() bool {
		own, _ := m.r.stalls(string(m.Self()))
		return own && m.r.defect == frozenLeader
	})
	if err != nil {
		return err
	}
	return m.Membership.TransferLeadership(ctx, to)
}

// A hangingStore is kept in the log: it is unavailable while the leader hangs, and a member that hangs hears of no
// change.
type hangingStore struct {
	tracking.Store
	r      *roleSim
	member string
}

var errLeaderHangs = errors.New("the leader does not answer")

func (s hangingStore) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	if _, leader := s.r.stalls(s.member); leader {
		return nil, "", errLeaderHangs
	}
	return s.Store.Load(ctx, key)
}

func (s hangingStore) Swap(ctx context.Context, key string, old tracking.Revision,
	b []byte) (tracking.Revision, error) {
	if _, leader := s.r.stalls(s.member); leader {
		return "", errLeaderHangs
	}
	return s.Store.Swap(ctx, key, old, b)
}

func (s hangingStore) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	if _, leader := s.r.stalls(s.member); leader {
		return nil, "", errLeaderHangs
	}
	keys, now, err := s.Store.Wait(ctx, since)
	if own, _ := s.r.stalls(s.member); own && err == nil && since != "" {
		<-ctx.Done()
		return nil, "", context.Cause(ctx)
	}
	return keys, now, err
}
