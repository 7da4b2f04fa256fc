package simtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A record mirrors the shared upgrade record, with the history that the invariant checks need.
type record struct {
	run      runstate.Run
	rawRun   []byte
	plan     runstate.Plan
	asked    map[string]time.Time // by boot ID, when each process last requested its restart
	granted  map[string]bool      // the boot IDs of processes that were ever permitted to restart
	commits  map[string]int       // counts Commit calls by member, run and attempt
	finished bool                 // the driver's run has finished
	ran      []string             // versions that ran on all members, the latest last
	left     []string             // versions that a rollback has begun to leave, and no run has finished with since
}

// newRecord returns the empty history from which the simulation checks its invariants. Only the oldest version has run
// so far.
func newRecord() record {
	return record{asked: map[string]time.Time{}, granted: map[string]bool{}, commits: map[string]int{}, ran: versions[:1:1]}
}

const restartLease = 30 * time.Second // the default of upgrade.Config

const preparesFromOlderView = "a member prepares after it has read of the end of its turn"

// checkCall reports a violated invariant if a simulated process makes the call o without being entitled to it: for
// example, if it prepares a binary outside its turn, or stops the application without permission to restart. Each
// message begins with the invariant's number.
func (w *world) checkCall(o *op) {
	p, m := o.p, o.p.m
	w.checkClients(o)
	switch o.what {
	case "wait":
		if o.who == "" { // the control loop rests, and decides anew afterwards
			p.sawClaim = p.hasClaimed()
		}
	case "prepare":
		// This is a local rollback, after a failed restart or because the binary is unhealthy.
		if o.key == "back" && (m.selfStopped || m.journalInPhase("returning")) {
			p.rollingBack = true
			break
		}

		// The process may have read a newer record between its decision and this call. Its next write then conflicts.
		if !p.sawClaim {
			w.violate("4: %s prepares and has not claimed a turn: %+v", p.name, w.run.Turn(m.name))
		}
		if !p.hasClaimed() {
			w.seen[preparesFromOlderView]++
		}
		p.sawClaim = p.hasClaimed()
	case "stop":
		if m.journalInPhase("returning") {
			break // a local rollback needs no turn
		}
		asked, ok := w.asked[p.boot]
		switch {
		case !w.granted[p.boot]:
			w.violate("4: %s stops its host, and no restart was granted to it", p.name)
		case !ok || time.Since(asked) > restartLease:
			w.violate("2: %s stops its host by a permission asked for %v ago", p.name, time.Since(asked))
		case p.leads() && w.leader() == m.name && p.canTransferLeadership():
			w.violate("3: %s stops its host while it leads", p.name)
		}
		for _, other := range w.order {
			if o := w.machines[other]; o != m && o.selfStopped && !o.removed && !w.mayBeDownTogether(p, m.name, other) {
				w.violate("1: %s stops its host while %s is down by its own hand", p.name, other)
			}
		}
		m.selfStopped = true
	case "commit", "exec":
		m.beforeCommit = m.Version()
		if !m.selfStopped && !p.rollingBack {
			w.violate("4: %s of %s without a restart that was granted", o.what, p.name)
		}
	case "transfer":
		w.checkSuccessor(p, o.key)
	case "forget":
		w.checkForgets(p)
	case "delete":
		t := w.run.Turn(m.name)
		if t == nil || w.run.Status != tracking.Working || p.version == w.run.Archive.Version || w.run.Kind == tracking.KindRollback {
			break
		}
		if slices.Contains(w.archives[w.run.Archive.Version].blobs, archive.Digest(o.key)) {
			w.violate("13: %s deletes %s, which its turn needs (%s)", p.name, o.key, t.State)
		}
	}
}

// checkResult checks the machine's files after the call o has ended with err, and counts and logs the call. A binary
// may be replaced only once per attempt, and not by the calls that prepare or clean up. v is the injected fault, if
// any.
func (w *world) checkResult(o *op, v verdict, err error) {
	m := o.p.m
	switch o.what {
	case "load", "wait", "woken", "members", "sync", "open", "swap", "peer":
		return
	case "commit":
		w.checkInstalled(o.p)
		if v != failBefore && err == nil && o.p.turn != nil && !o.p.rollingBack {
			key := fmt.Sprint(m.name, o.p.turnRun, o.p.turn.Attempt)
			w.commits[key]++
			if w.commits[key] > 1 {
				w.violate("4: %s has replaced its program %d times in one attempt", m.name, w.commits[key])
			}
		}
	case "prepare", "discard", "drain", "forget":
		if v := m.Version(); v != o.p.version && !m.selfStopped && !m.journalInPhase("returning") {
			w.violate("4: %s runs %s, and after %s its program is %q", o.p.name, o.p.version, o.what, v)
		}
	case "transfer":
		o.p.transferUnsupported = errors.Is(err, errors.ErrUnsupported)
	}
	w.seen[o.what]++
	w.log.add(o.p.name, "%s: %v", o, err)
	w.checkFiles(m)
}

// checkFiles checks that m has a complete binary installed.
func (w *world) checkFiles(m *machine) {
	if m.Version() == "" {
		w.violate("5: the program of %s is not complete", m.name)
	}
}

// leads reports whether the process believes that it is the leader. It consults both its latest member list and that of
// its control loop, which may still act on an older list than an API request has seen.
func (p *process) leads() bool {
	self := func(m cluster.Member) bool { return m.Leader && string(m.ID) == p.m.name }
	return slices.ContainsFunc(p.members, self) || slices.ContainsFunc(p.own.members, self)
}

// canTransferLeadership reports whether the process sees another voter, and has not found transfers to be unsupported.
func (p *process) canTransferLeadership() bool {
	return !p.transferUnsupported && slices.ContainsFunc(p.members, func(m cluster.Member) bool { return m.Voter && string(m.ID) != p.m.name })
}

// sawMembers records the member list that p has read, and checks that it has at most one leader.
func (w *world) sawMembers(ctx context.Context, p *process, all []cluster.Member) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.members = slices.Clone(all)
	reader, _ := ctx.Value(caller{}).(string)
	p.membersRead[reader] = p.members
	// A read without a caller comes from the control loop, not from an API request.
	if ctx.Value(caller{}) == nil {
		p.own.members = p.members
		p.own.led = p.own.led || p.leads()
	}
	leaders := 0
	for _, m := range all {
		if m.Leader {
			leaders++
		}
	}
	if leaders > 1 {
		w.violate("of cluster.Membership: %s sees %d leaders", p.name, leaders)
	}
}

// loaded records the run that p has read from the store, so that later checks know what p acted on.
func (w *world) loaded(ctx context.Context, p *process, key string, value []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if ctx.Value(caller{}) == nil {
		p.own.readAt[key] = time.Now()
	}
	if key != runstate.KeyRun {
		return
	}
	r, err := w.run, error(nil)
	if !bytes.Equal(value, w.rawRun) {
		r, err = runstate.DecodeRun(value)
	}
	if err != nil {
		return
	}
	p.sawRun(r)
	// A read without a caller comes from the control loop, not from an API request.
	if ctx.Value(caller{}) == nil {
		p.own.run, p.own.led = r, false
	}
}

// sawRun remembers the process's own turn in r, the latest run that it has read or written. The invariant checks judge
// the process by what it knew.
func (p *process) sawRun(r runstate.Run) {
	p.turn, p.turnRun = nil, r.ID
	if t := r.Turn(p.m.name); t != nil {
		turn := *t
		p.turn = &turn
	}
	if p.hasClaimed() {
		p.sawClaim = true
	}
}

// hasClaimed reports whether the latest run that p has seen shows a turn that p has claimed.
func (p *process) hasClaimed() bool {
	return p.turn != nil && p.turn.State == tracking.Claimed && p.turn.OldBoot == p.boot
}

// swapped is called after p's compare-and-swap on the record. If that succeeded, it checks the new value against the
// invariants, and updates the simulation's copy.
func (w *world) swapped(ctx context.Context, p *process, key string, value []byte, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.writer, _ = ctx.Value(caller{}).(string)
	if err != nil {
		if !errors.Is(err, tracking.ErrConflict) {
			w.log.add(p.name, "swap %s: %v", key, err)
		}
		return
	}
	switch key {
	case runstate.KeyRun:
		r, err := runstate.DecodeRun(value)
		if err != nil {
			w.violate("%s writes a run that cannot be read: %v", p.name, err)
			return
		}
		w.log.add(p.name, "run: %s", describe(w.run, r))
		w.seen["swap of run"]++
		if w.onSwap != nil {
			w.onSwap(p, r)
		}
		w.checkSwap(p, w.run, r)
		w.checkRestartSwap(p, w.run, r)
		if r.Waiting != nil && r.Waiting.Reason == reasons.OnTrial {
			w.seen["a run waits for a trial"]++
		}
		w.run, w.rawRun = r, bytes.Clone(value)
		p.sawRun(r)
	case runstate.KeyPlan:
		plan, err := runstate.DecodePlan(value)
		if err != nil {
			w.violate("%s writes a plan that cannot be read: %v", p.name, err)
			return
		}
		w.log.add(p.name, "plan %s for run %s", plan.ID, plan.Run)
		same := plan // the plan may change only in the members that an operator excludes, and the outage for that
		same.Rules.AllowOutage = w.plan.Rules.AllowOutage
		same.Forgotten = w.plan.Forgotten
		if w.run.Status == tracking.Working && w.plan.Run == w.run.ID && !reflect.DeepEqual(same, w.plan) {
			w.violate("12: %s replaces the plan %s of run %s, which works, by %s", p.name, w.plan.ID, w.run.ID, plan.ID)
		}
		w.plan = plan
	case runstate.KeyHistory: // written by the coordinator, or by a member that starts another run
	default:
		if key != runstate.MemberKey(p.m.name) {
			w.violate("10: %s writes %s", p.name, key)
		}
		if p.m.reportedAt.Before(p.m.rolledBackAt) {
			p.m.reportedAt = time.Now()
		}
	}
}

// allRun reports whether every member has version installed, and no running process has another version.
func (w *world) allRun(version string) bool {
	return !slices.ContainsFunc(w.currentMembers(), func(m *machine) bool {
		return m.Version() != version || m.proc != nil && m.proc.version != version
	})
}

// checkEnd checks the final state of the simulation: every member serves, none is on trial, and no files are left over.
// It records any violation, and always returns true, which its caller passes on as "simulation complete".
func (w *world) checkEnd() bool {
	for _, m := range w.currentMembers() {
		if left := m.leftovers(); len(left) > 0 {
			w.violate("14: left on %s: %v", m.name, left)
		}
		if m.proc == nil {
			w.violate("L: %s does not run at the end", m.name)
		} else if m.proc.drained != 0 || m.proc.failsHealthRoute() {
			w.violate("17: %s keeps its clients out", m.name)
		}
		if m.trial.on {
			w.violate("21: %s is still on trial at the end", m.name)
		}
		if kept := m.PreviousVersion(); kept != "" && !w.run.Committed.IsZero() {
			w.violate("19: the way back was given up, and %s keeps %s", m.name, kept)
		}
	}
	return true
}
