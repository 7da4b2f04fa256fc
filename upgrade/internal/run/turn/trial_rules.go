package turn

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// Limits are the conditions that the next binary must meet in its trial. See upgrade.Config.
type Limits struct {
	StartLimit     int // negative: no automatic rollback
	StartTime      time.Duration
	MinHealthy     time.Duration
	ConfirmTimeout time.Duration
	MemberTimeout  time.Duration
	Adaptive       bool // ConfirmTimeout is only the upper limit
}

// confirmTimeout returns how long the next binary has to become healthy. took is the time that the running binary
// needed, or 0 if unknown. If l.Adaptive is set, the limit scales with took, so that a server that normally starts
// quickly is rolled back sooner.
func (l Limits) confirmTimeout(took time.Duration) time.Duration {
	if !l.Adaptive || took == 0 {
		return l.ConfirmTimeout
	}

	scaled := limits.ConfirmStartFactor * took
	shortest := limits.MinConfirm + l.MinHealthy
	return min(max(scaled, shortest), l.ConfirmTimeout)
}

// nextRules returns, for the journal, the limits that the next binary must meet to avoid an automatic rollback, and the
// process settings that it is expected to start with. It returns nil if automatic rollback is off. rollback means that
// the next binary is the kept previous one.
func (t *Trial) nextRules(rollback bool) *journal.Guard {
	started := t.Started
	configured := t.c.Limits
	if configured.StartLimit < 0 {
		return nil
	}

	// A new binary gets the capabilities of the running file. The previous one has its own.
	capabilitiesOf := started.Program.Path
	if rollback {
		capabilitiesOf = started.Program.PreviousPath()
	}

	startTook := t.Health.StartTook()
	rules := &journal.Guard{
		Limit:        configured.StartLimit,
		Lasts:        configured.StartTime,
		Confirm:      configured.confirmTimeout(startTook),
		MinHealthy:   configured.MinHealthy,
		Took:         startTook,
		Longest:      configured.MemberTimeout,
		Companions:   t.Binaries.Companions(),
		ArgsSum:      journal.SumArgs(started.Start.Args),
		Capabilities: started.Privileges.Expected(capabilitiesOf),
		Others:       t.otherVoters(),
	}

	// A restart from outside needs the server's original directory and umask. They are saved only if both are known.
	dir, err := started.Start.WorkDir()
	if err == nil && started.Start.Umask != nil {
		rules.Dir = []byte(dir)
		rules.Umask = started.Start.Umask
	}
	return rules
}

// otherVoters returns the addresses of the cluster's other voting members, or nil if they are unknown. They are saved
// in the journal, so that the next process can tell an outage of the cluster from its own failure.
func (t *Trial) otherVoters() []string {
	if !t.Peers.HasClient() { // there are none
		return nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	members, err := t.Cluster.Members(ctx)
	if err != nil {
		return nil
	}
	return t.Peers.VoterAddrs(members)
}
