package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// checkCluster returns the checks of the cluster as a whole: health, leader, quorum and leadership transfer. They name
// no member, because every member computes the same ones. A standalone server is checked only for duplicate IDs.
//
// unseen lists the members that respond although the membership reports them unhealthy. unchecked maps each member that
// has not run its own checks to the reason.
func (o *Orchestrator) checkCluster(ctx context.Context, v *decide.View, quorum []Check, unseen []string,
	unchecked map[string]string) []Check {
	if v.Standalone() {
		return checkDistinct(v) // clones count as one member
	}
	checks := []Check{v.MembersHealthy(), v.LeaderKnown()}
	checks = append(checks, quorum...)
	checks = append(checks, o.checkLeadershipTransfer(ctx, v), checkMembersChecked(v, unchecked))
	if k := &checks[0]; k.Result == Fail && len(unseen) > 0 {
		k.Seen, k.Fix.Text = peer.DescribeUnseen(v, unseen)
		k.Title = "Not all members can reach each other."
	} else if k.Result == Fail {
		var why []string
		for _, m := range v.Members {
			if text := o.peers.WhyUnreachable(m); text != "" {
				why = append(why, string(m.ID)+": "+text)
			}
		}
		k.Seen = cmp.Or(strings.Join(why, "; "), k.Seen)
	}
	for i := range checks {
		checks[i].At = v.Now
	}
	return append(checks, checkDistinct(v)...)
}

// describeDuplicates returns the phrase for messages about member IDs that several servers share.
func describeDuplicates(ids []string) string {
	return "several servers have the same ID (" + strings.Join(ids, " ") + ")"
}

// checkDistinct returns a warning if several servers share a member ID, and nil otherwise.
func checkDistinct(v *decide.View) []Check {
	ids := v.Duplicates()
	if len(ids) == 0 {
		return nil
	}
	return []Check{{ID: api.CheckDistinct, Severity: Warning, Skippable: true, Result: Fail, At: v.Now,
		Title: "In this fleet, " + describeDuplicates(ids) + ".", Fix: Fix{Text: situation.SeparateDuplicates},
		Why: "they count as one member, so an upgrade reaches only one of them"}}
}

// checkMembersChecked checks that every member has run the checks of its own machine. unchecked maps each member that
// has not to the reason.
func checkMembersChecked(v *decide.View, unchecked map[string]string) Check {
	k := Check{ID: api.CheckOwn, Severity: Blocker, Result: Pass, Title: "Every member has checked its own machine.",
		Why: "a problem on one machine can only be detected on that machine"}
	var ids, why []string
	for _, m := range v.Members {
		if text := unchecked[string(m.ID)]; text != "" {
			ids = append(ids, string(m.ID))
			why = append(why, string(m.ID)+" "+text)
		}
	}
	if len(ids) == 1 {
		k.Title = ids[0] + " runs its checks when the upgrade starts, before any member is changed."
	} else if len(ids) > 1 {
		k.Title = strings.Join(ids, " ") + " run their checks when the upgrade starts, before any member is changed."
	}
	if len(ids) > 0 {
		k.Result = NotRun
		k.Seen = strings.Join(why, "; ")
	}
	return k
}

// checkQuorum checks that the cluster keeps its quorum while each member restarts. Members in opt.Forget count as down.
func checkQuorum(v *decide.View, opt CheckOptions) []Check {
	checks := v.QuorumChecks(opt.AllowOutage)
	k := &checks[0]
	if k.Result != Pass {
		return checks
	}
	if slices.ContainsFunc(v.Without(opt.Forget).Members, func(m cluster.Member) bool { return !m.Healthy }) {
		k.Title = strings.TrimSuffix(k.Title, ".") + ", once the others answer."
	}
	if len(opt.Forget) == 0 {
		return checks
	}
	up := *v
	up.Members = slices.Clone(v.Members)
	for i, m := range up.Members { // another check reports unhealthy members
		up.Members[i].Healthy = !slices.Contains(opt.Forget, string(m.ID))
	}
	var no *Refusal
	if errors.As(up.Startable(decide.Launch{Forget: opt.Forget}), &no) {
		k.Title = "Without " + strings.Join(opt.Forget, " ") + " " + no.Message
		if opt.AllowOutage {
			k.Title += "; that outage is allowed."
		} else {
			k.Result = Fail
			k.Title = k.Title + "."
			k.Fix.Text = no.Remedy
		}
	}
	return checks
}

// checkLeadershipTransfer returns a check that warns if the leader cannot transfer leadership before it restarts.
func (o *Orchestrator) checkLeadershipTransfer(ctx context.Context, v *decide.View) Check {
	k := Check{ID: api.CheckHandOver, Severity: Warning, Skippable: true, Result: Pass, Title: "Leadership can be transferred.",
		Why: "the leader transfers leadership before it restarts, so that clients do not wait for an election"}
	switch err := o.probeLeadershipTransfer(ctx, v); {
	case err == nil:
	case errors.Is(err, errors.ErrUnsupported):
		k.Result = Fail
		k.Title = "Leadership cannot be transferred here: the leader restarts last, without stepping down."
		k.Seen = err.Error()
		k.Fix = Fix{Text: "expect writes to fail from the leader's exit until a new leader is elected or it is back"}
	default:
		k.Result, k.Title, k.Seen = NotRun, "It is not known whether leadership can be transferred.", err.Error()
	}
	return k
}

// probeLeadershipTransfer returns nil if the cluster supports leadership transfer. It tests that with a transfer to
// this member itself, which changes nothing.
func (o *Orchestrator) probeLeadershipTransfer(ctx context.Context, v *decide.View) error {
	if v.HasNoSecondVoter() {
		return fmt.Errorf("there is no other voter: %w", errors.ErrUnsupported)
	}
	ask, cancel := context.WithTimeoutCause(ctx, 2*time.Second, errors.New("no answer in time"))
	defer cancel()
	return o.c.Cluster.TransferLeadership(ask, cluster.MemberID(o.self))
}
