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
	return min(max(limits.ConfirmStartFactor*took, limits.MinConfirm+l.MinHealthy), l.ConfirmTimeout)
}

// nextRules returns, for the journal, the limits that the next binary must meet to avoid an automatic rollback, and the
// process settings that it is expected to start with. It returns nil if automatic rollback is off. rollback means that
// the next binary is the kept previous one.
func (t *Trial) nextRules(rollback bool) *journal.Guard {
	s, l, took := t.Started, t.c.Limits, t.Health.StartTook()
	if l.StartLimit < 0 {
		return nil
	}
	// A new binary gets the capabilities of the running file. The previous one has its own.
	capabilitiesOf := s.Program.Path
	if rollback {
		capabilitiesOf = s.Program.PreviousPath()
	}
	rules := &journal.Guard{
		Limit: l.StartLimit, Lasts: l.StartTime, Confirm: l.confirmTimeout(took), MinHealthy: l.MinHealthy, Took: took,
		Longest: l.MemberTimeout, Companions: t.Binaries.Companions(), ArgsSum: journal.SumArgs(s.Start.Args),
		Capabilities: s.Privileges.Expected(capabilitiesOf), Others: t.otherVoters(),
	}
	if dir, err := s.Start.WorkDir(); err == nil && s.Start.Umask != nil {
		rules.Dir = []byte(dir)
		rules.Umask = s.Start.Umask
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
