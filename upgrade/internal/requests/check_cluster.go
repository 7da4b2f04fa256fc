package requests

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/planning"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// checkCluster returns the checks of the cluster as a whole: health, leader, quorum and leadership transfer. They name
// no member, because every member computes the same ones. A standalone server is checked only for duplicate IDs.
//
// quorum is the result of checkQuorum. It is nil for a standalone server, but not if exclusions leave v one member.
// unseen lists the members that respond although the membership reports them unhealthy. unchecked maps each member that
// has not run its own checks to the reason.
func (h *Handler) checkCluster(ctx context.Context, v *decide.View, quorum []api.Check, unseen []string,
	unchecked map[string]string) []api.Check {
	if quorum == nil {
		return checkDistinct(v) // clones count as one member
	}

	healthy := planning.HealthCheck(v)
	checks := []api.Check{healthy, planning.LeaderCheck(v)}
	checks = append(checks, quorum...)
	checks = append(checks, h.checkLeadershipTransfer(ctx, v), checkMembersChecked(v, unchecked))
	if healthy.Result == api.Fail {
		h.explainUnhealthy(&checks[0], v, unseen)
	} else if h.isBehind(ctx, v) {
		checks[0].Result = api.Fail
		checks[0].Title = h.Self + " " + doesNotFollowLog + "."
		checks[0].Fix.Text = h.remedyForLag()
	}

	for i := range checks {
		checks[i].At = v.Now
	}
	return append(checks, checkDistinct(v)...)
}

// explainUnhealthy adds what this member knows about the cause to the failed check of the members' health.
func (h *Handler) explainUnhealthy(check *api.Check, v *decide.View, unseen []string) {
	if len(unseen) > 0 {
		check.Seen, check.Fix.Text = peer.DescribeUnseen(v, unseen)
		check.Title = "Not all members can reach each other."
		return
	}

	var causes []string
	for _, m := range v.Members {
		if cause := h.Peers.WhyUnreachable(m); cause != "" {
			causes = append(causes, string(m.ID)+": "+cause)
		}
	}
	if len(causes) > 0 {
		check.Seen = strings.Join(causes, "; ")
	}
}

// describeDuplicates returns the phrase for messages about member IDs that several servers share.
func describeDuplicates(ids []string) string {
	return "several servers have the same ID (" + strings.Join(ids, " ") + ")"
}

// checkDistinct returns a warning if several servers share a member ID, and nil otherwise.
func checkDistinct(v *decide.View) []api.Check {
	ids := v.Duplicates()
	if len(ids) == 0 {
		return nil
	}
	return []api.Check{{
		ID:        api.CheckDistinct,
		Severity:  api.Warning,
		Skippable: true,
		Result:    api.Fail,
		At:        v.Now,
		Title:     "In this fleet, " + describeDuplicates(ids) + ".",
		Fix:       api.Fix{Text: situation.SeparateDuplicates},
		Why:       "they count as one member, so an upgrade reaches only one of them",
	}}
}

// checkMembersChecked checks that every member has run the checks of its own machine. unchecked maps each member that
// has not to the reason.
func checkMembersChecked(v *decide.View, unchecked map[string]string) api.Check {
	check := api.Check{
		ID:       api.CheckOwn,
		Severity: api.Blocker,
		Result:   api.Pass,
		Title:    "Every member has checked its own machine.",
		Why:      "a problem on one machine can only be detected on that machine",
	}

	var ids, causes []string
	for _, m := range v.Members {
		id := string(m.ID)
		if cause := unchecked[id]; cause != "" {
			ids = append(ids, id)
			causes = append(causes, id+" "+cause)
		}
	}
	if len(ids) == 0 {
		return check
	}

	check.Result = api.NotRun
	check.Seen = strings.Join(causes, "; ")
	if len(ids) == 1 {
		check.Title = ids[0] + " runs its checks when the upgrade starts, before any member is changed."
	} else {
		check.Title = strings.Join(ids, " ") + " run their checks when the upgrade starts, " +
			"before any member is changed."
	}
	return check
}

// checkQuorum checks that the cluster keeps its quorum while each member restarts. Members in opt.Forget count as down.
// The check also fails if a start with these options would be refused for the number of members that are up.
func (h *Handler) checkQuorum(v *decide.View, opt api.CheckOptions) []api.Check {
	if v.Standalone() {
		return nil
	}

	checks := planning.QuorumChecks(v, opt.AllowOutage) // a single check, which assumes that all members are up
	quorum := &checks[0]
	if quorum.Result == api.Pass {
		noteMembersDown(quorum, v.Without(opt.Forget).Members)
		requireQuorumWithoutExcluded(quorum, v, opt)
	}
	if quorum.Result == api.Fail {
		return checks
	}

	// These are the conditions of Start itself. Another check reports the members that do not answer.
	request := decide.Launch{StartOptions: api.StartOptions{AllowOutage: opt.AllowOutage}, Forget: opt.Forget}
	err := cmp.Or(v.Startable(request), v.Rules().WithinMaxDown(rollout.Resolve(opt.Rollout, h.Rollout), ""))
	if refusal, ok := errors.AsType[*api.Refusal](err); ok && refusal.Reason != reasons.MemberUnhealthy {
		quorum.Result = api.Fail
		quorum.Title = "No member can restart now."
		quorum.Seen = refusal.Message
		quorum.Fix.Text = refusal.Remedy
	}
	return checks
}

// noteMembersDown adds to a passed quorum check that its result depends on the return of those members that are down.
func noteMembersDown(quorum *api.Check, members []cluster.Member) {
	if slices.ContainsFunc(members, func(m cluster.Member) bool { return !m.Healthy }) {
		quorum.Title = strings.TrimSuffix(quorum.Title, ".") + ", once the others answer."
	}
}

// requireQuorumWithoutExcluded fails a passed quorum check if the quorum does not hold without the members in
// opt.Forget. If the operator allows an outage, it only changes the check's title.
func requireQuorumWithoutExcluded(quorum *api.Check, v *decide.View, opt api.CheckOptions) {
	refusal := refusalWithoutExcluded(*v, opt.Forget)
	if refusal == nil {
		return
	}

	problem := "Without " + strings.Join(opt.Forget, " ") + " " + refusal.Message
	if opt.AllowOutage {
		quorum.Title = problem + "; that outage is allowed."
		return
	}
	quorum.Result = api.Fail
	quorum.Title = problem + "."
	quorum.Fix.Text = refusal.Remedy
}

// refusalWithoutExcluded returns why no run could start in v if exactly the excluded members were down. It returns nil
// if one could, or if no member is excluded.
func refusalWithoutExcluded(v decide.View, excluded []string) *api.Refusal {
	if len(excluded) == 0 {
		return nil
	}

	// Another check reports unhealthy members. One that is excluded only for its library version stays up.
	v.Members = slices.Clone(v.Members)
	for i, m := range v.Members {
		id := string(m.ID)
		v.Members[i].Healthy = !slices.Contains(excluded, id) || (m.Healthy && v.LibraryTooOld(id))
	}

	if refusal, ok := errors.AsType[*api.Refusal](v.Startable(decide.Launch{Forget: excluded})); ok {
		return refusal
	}
	return nil
}

// checkLeadershipTransfer returns a check that warns if the leader cannot transfer leadership before it restarts.
func (h *Handler) checkLeadershipTransfer(ctx context.Context, v *decide.View) api.Check {
	check := api.Check{
		ID:        api.CheckHandOver,
		Severity:  api.Warning,
		Skippable: true,
		Why:       "the leader transfers leadership before it restarts, so that clients do not wait for an election",
	}

	err := h.probeLeadershipTransfer(ctx, v)
	switch {
	case err == nil:
		check.Result = api.Pass
		check.Title = "Leadership can be transferred."
	case errors.Is(err, errors.ErrUnsupported):
		check.Result = api.Fail
		check.Title = "Leadership cannot be transferred here: the leader restarts last, without stepping down."
		check.Seen = err.Error()
		check.Fix.Text = "expect writes to fail from the leader's exit until a new leader is elected or it is back"
	default:
		check.Result = api.NotRun
		check.Title = "It is not known whether leadership can be transferred."
		check.Seen = err.Error()
	}
	return check
}

// probeLeadershipTransfer returns nil if the cluster supports leadership transfer. It tests that with a transfer to
// this member itself, which changes nothing.
func (h *Handler) probeLeadershipTransfer(ctx context.Context, v *decide.View) error {
	if v.HasNoSecondVoter() {
		return fmt.Errorf("there is no other voter: %w", errors.ErrUnsupported)
	}
	ask, cancel := context.WithTimeoutCause(ctx, 2*time.Second, errors.New("no answer in time"))
	defer cancel()
	return h.Cluster.TransferLeadership(ask, cluster.MemberID(h.Self))
}
