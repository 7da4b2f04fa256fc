package integrity

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const askTimeout = 2 * time.Second // limit for the witnesses' replies

// A Config has the parts that a Monitor uses.
type Config struct {
	Started *guard.Started
	Cluster cluster.Membership
	Store   tracking.Store
	Peers   *peer.Others
	Canary  *canary.Analyzer
	Wake    func() // wakes the control loop
	Log     record.Logger

	Checksum func(context.Context, tracking.Revision) (string, []byte, error) // see upgrade.Config; may be nil
}

// A Monitor watches the replica of one process. It is safe for concurrent use.
type Monitor struct {
	c        Config
	observer *replica.Observer // nil if the membership offers none, and there is no Config.Checksum
	sums     source            // set if observer is
	verified chan struct{}     // closed when verifyRecovery has returned

	checking sync.Mutex // held while the results of Apply are judged
	counted  results    // the results that canary analysis has received
	settled  uint64     // how many rejections were checked with the witnesses
	failures uint64     // how many of those were errors, rather than error fields
	shared   uint64     // the last index that a witness has rejected too
	clean    uint64     // how many rejections are known to be harmless

	mu        sync.Mutex
	binary    string // digest of the running binary; "" before the first Observe
	working   bool   // an upgrade with canary analysis is in progress
	following bool   // this old binary follows an upgraded leader, so its rejections are checked
	accepted  bool   // an operator has accepted that such a rollback changes the state
	leads     bool
	mixed     string       // the unfinished upgrade that has left this member on its old binary; see journal.Mixed
	restored  bool         // a rollback that compares replicas has restored this binary, and has not finished
	proven    rule.Finding // the worst finding from witnesses or checksums
	damage    *damage      // nil if none is known
	suspect   bool         // the damage file has damage.Suspect
	verifying *verification
	snapshots
}

type results struct{ succeeded, failed uint64 }

// New returns the Monitor of the process c.Started. If a trial may be under way, snapshots are postponed from now on.
func New(c Config) *Monitor {
	m := &Monitor{c: c, verified: make(chan struct{})}
	if provider, ok := c.Cluster.(replica.Provider); ok {
		m.observer = provider.Replica()
	}

	// Checksums come from the application's hook if it has one, and otherwise from the observer.
	m.sums = m.observer
	if c.Checksum != nil {
		m.sums = hook{c: c, calls: new(cutoff.Hook)}
		if m.observer == nil {
			// Comparisons need an observer. This stand-in sees no log entries, and assumes a state on disk.
			m.observer = replica.New(nil, false)
		}
	}

	m.loadDamage()
	if m.observer == nil {
		return m // with neither an observer nor a hook, the replica cannot be watched
	}

	m.unproven, m.unchecked = risksAtStart(c.Started)
	m.observer.OnApply(c.Started.NoteApply)
	m.observer.OnPersist(m.notePersisted)
	m.postponeSnapshots()

	// The application may have taken a snapshot before it created the engine.
	if m.observer.Snapshotted(unknownEntry) {
		m.notePersisted(nil)
	}
	return m
}

// SeesRaft reports whether the backend reports each call of Apply, and takes snapshots on request.
func (m *Monitor) SeesRaft() bool { return m.observer != nil && m.observer.Take != nil }

// Checksums reports whether the application offers a checksum.
func (m *Monitor) Checksums() bool { return m.observer != nil && m.sums.Checksums() }

// Restore returns api.StatusMember.Restore for this process.
func (m *Monitor) Restore() string {
	if m.observer == nil {
		return ""
	}
	return m.observer.Restored()
}

// Observe updates the Monitor from the control loop's latest view. It postpones or allows snapshots accordingly, begins
// the snapshot trial if that is due, and adds the results to v.Local.
func (m *Monitor) Observe(ctx context.Context, v *decide.View) {
	if m.observer != nil { // only a replica with an observer is watched
		m.observeRun(v)
	}

	m.mu.Lock()
	m.binary = v.Local.Digest
	m.working = decide.AnalyzesCanaries(&v.Run)
	m.following = v.StillFollows(m.followed)
	m.leads = v.Leads()
	v.Local.Diverged = m.diverged(&v.Run)
	m.observeAcceptance(v)
	v.Local.Snapshots = m.SeesRaft()
	m.mu.Unlock()

	// Act on the updated state. These steps need the observer too.
	if m.observer != nil {
		m.postponeSnapshots()
		m.observeSnapshotTrial(ctx, v)
		m.observeLocalRollback(ctx, v)
	}
}

// diverged reports whether this old binary mishandles the log entries of the release of run. The caller holds m.mu.
func (m *Monitor) diverged(run *runstate.Run) bool {
	// Only recent damage under an upgraded leader shows that.
	cannotFollow := m.causedDamage() && m.damage.Following && !m.damage.Snapshotted
	if !cannotFollow {
		return false
	}
	if m.following {
		return true
	}
	if m.mixed == "" {
		return false
	}

	// This run has left the member on its old binary, or an earlier one has and this run upgrades it.
	return m.mixed == run.Chain() || m.working
}

// Run verifies that this binary has recovered from any damage that an earlier one has left.
func (m *Monitor) Run(ctx context.Context) {
	if m.observer != nil {
		m.verifyRecovery(ctx)
	}
}

// Check implements response.Monitor. It checks the replica once a second.
func (m *Monitor) Check(ctx context.Context) response.Finding {
	if m.observer == nil {
		<-ctx.Done()
	}
	if wait.For(ctx, time.Second) != nil {
		return response.Finding{}
	}

	m.tick(ctx)
	return m.c.Canary.Failure()
}

// catchUp returns once this member has applied the log, or ctx is done.
func (m *Monitor) catchUp(ctx context.Context) {
	for m.c.Cluster.Sync(ctx) != nil {
		if wait.For(ctx, time.Second) != nil {
			return
		}
	}
}

// report passes canary analysis the worse of two findings on how this binary applies the replicated log: vsBaseline,
// from the comparison with the previous binary, and the one from the comparison with other members.
func (m *Monitor) report(vsBaseline rule.Finding) {
	m.mu.Lock()
	worst := m.rollbackFinding().Worse(m.proven).Worse(vsBaseline)
	m.mu.Unlock()

	m.c.Canary.NoteReplica(worst)
}

// onOtherVersion returns the replies of the members that are not known to run this member's version.
func (m *Monitor) onOtherVersion(replies []peer.Reply) []peer.Reply {
	var others []peer.Reply
	for _, reply := range replies {
		if m.runsOtherVersion(reply) {
			others = append(others, reply)
		}
	}
	return others
}

// askWitnesses sends q to the other healthy voters, and returns the replies of those whose replicas are not damaged.
// They are the reference against which this member's replica is checked.
func (m *Monitor) askWitnesses(ctx context.Context, q peer.Question) []peer.Reply {
	return slices.DeleteFunc(m.askVoters(ctx, q), isDamaged)
}

// isDamaged reports whether the member that sent reply has a damaged replica.
func isDamaged(reply peer.Reply) bool { return reply.Standing.Damaged != "" }

// askVoters sends q to the other healthy voters, and returns their replies.
func (m *Monitor) askVoters(ctx context.Context, q peer.Question) []peer.Reply {
	ctx, cancel := wait.Within(ctx, askTimeout)
	defer cancel()
	members, _ := m.c.Cluster.Members(ctx) // on error, there are no witnesses
	return m.c.Peers.Question(ctx, peer.Voters(members), q)
}

// recordFinding keeps the worst finding from comparing this replica with those of other members. A Failed verdict also
// marks the replica as damaged; from is as in recordDamage.
func (m *Monitor) recordFinding(found rule.Finding, from uint64) {
	if found.Verdict == rule.Failed {
		m.recordDamage(found.Text, from)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.restored { // after a rollback, rollbackFinding derives the finding from the damage
		m.proven = m.proven.Worse(found)
	}
}

// Answer adds this member's rejected log entries, and its checksum if requested, to reply, the answer to another
// member's question. It also records the damage that the question reports.
func (m *Monitor) Answer(ctx context.Context, question peer.Question, reply *peer.Reply) (err error) {
	reply.Rejections = m.Rejections()
	if m.observer == nil {
		return nil
	}

	reply.Checksums = m.sums.Checksums()
	reply.Disputed = m.disputed()
	reply.Corrupts = m.corrupts()
	if question.Results {
		reply.Results = m.results()
	}

	if len(question.OutvotedBy) > 0 {
		m.recordOutvoted(question.OutvotedBy)
	}

	// A comparison first announces its marker, and then asks for the checksum at that log position.
	if question.Expect != "" {
		m.sums.Expect(question.Expect)
	}
	if question.Checksum != "" {
		reply.Checksum, err = m.sums.Checksum(ctx, question.Checksum)
	}
	return err
}
