package decide

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// MembersHealthy returns the check that all members are reachable. A failure blocks a run, except in a fleet.
func (v *View) MembersHealthy() api.Check {
	k := api.Check{ID: api.CheckMembers, Severity: api.Blocker, Result: api.Pass, Title: "All members answer.",
		Why: "a run starts only when every member answers: taking another one down could cause an outage"}
	if unhealthy := v.unhealthyExcept(v.Self); len(unhealthy) > 0 {
		k.Result = api.Fail
		k.Title = strings.Join(unhealthy, " ") + " does not answer."
		k.Seen = "no answer within the last second"
		it := "it"
		if len(unhealthy) > 1 {
			k.Title = nameMembers(unhealthy) + " do not answer."
			it = "them"
		}
		k.Fix = api.Fix{Text: "bring " + it + " back" + OrWithout("continue without "+it+":", unhealthy...)}
	}
	if v.Fleet {
		k.Severity = api.Warning
		k.Skippable = true
		k.Why = "a member that has missed its heartbeats is skipped, and catches up when it returns"
		if k.Result == api.Fail {
			k.Seen = "no heartbeat"
			k.Fix = api.Fix{Text: "nothing, if enough other members are serving"}
		}
	}
	return k
}

// LeaderKnown returns the check that the cluster has a leader.
func (v *View) LeaderKnown() api.Check {
	k := api.Check{ID: api.CheckLeader, Severity: api.Blocker, Result: api.Pass, Why: "the leader coordinates the restarts, and restarts last"}
	if leader := v.leader(); leader != "" {
		k.Title = leader + " is the leader."
		return k
	}
	k.Result = api.Fail
	k.Title = "No leader is known."
	k.Fix = api.Fix{Text: "wait until the election is over, and check again; if it does not end, make sure that enough voters are up"}
	return k
}

// leader returns the ID of the leader, or "" if none is known.
func (v *View) leader() string {
	for _, m := range v.Members {
		if m.Leader {
			return string(m.ID)
		}
	}
	return ""
}

// QuorumChecks returns the check that any one member can restart without an outage. It assumes that the others are up,
// which another check verifies. If allowed is set, the operator accepts an outage, and a failure is reported as
// skipped.
func (v *View) QuorumChecks(allowed bool) []api.Check {
	voters, needed := v.Voters()
	k := api.Check{ID: api.CheckQuorum, Severity: api.Blocker, Result: api.Pass,
		Title: fmt.Sprintf("%d of %d voters are needed; any one can restart safely.", needed, voters),
		Why:   "without a quorum the cluster accepts no writes"}
	risk := v.indispensable()
	alike := v.quorumless()
	if alike {
		k.Title = fmt.Sprintf("%d of %d servers must be up; any one can restart safely.", needed, voters)
		k.Why = "with fewer than the configured minimum, the cluster cannot serve its clients"
	}
	if risk == nil {
		return []api.Check{k}
	}
	k.Title = fmt.Sprintf("Writes are unavailable while %s restarts.", list(risk, " or "))
	k.Seen = fmt.Sprintf("%s, and %d of them are needed", humanize.Count(voters, "voter", "voters"), needed)
	k.Fix = api.Fix{Text: "add a voter; or allow the outage (--allow-outage) if your clients can wait until each of them is back"}
	switch {
	case alike:
		k.Title = fmt.Sprintf("Too few servers are up while %s restarts.", list(risk, " or "))
		k.Seen = fmt.Sprintf("%s, and %d of them must be up", humanize.Count(voters, "server", "servers"), needed)
		k.Fix = api.Fix{Text: "add a server; or allow the outage (--allow-outage) if your clients can wait until each of them is back"}
	case voters == 2:
		k.ID = api.CheckTwoVoters
	}
	k.Result = api.Fail
	if allowed {
		k.Result = api.Skipped
	}
	return []api.Check{k}
}

// indispensable returns the members without which there would be no quorum.
func (v *View) indispensable() []string {
	if v.Fleet {
		return memberIDsWhere(v.Members, func(string) bool { return len(v.Members) <= v.MinAvailable })
	}
	members := slices.Clone(v.Members)
	for i := range members {
		members[i].Healthy = true
	}
	var risk []string
	safe := safeToStop(members)
	for _, m := range members {
		if safe(m) != nil {
			risk = append(risk, string(m.ID))
		}
	}
	return risk
}

// safeToStop returns a function that calls cluster.SafeToStop for one of members. It caches the result by voter status
// and health, so the error may name an equivalent member.
func safeToStop(members []cluster.Member) func(cluster.Member) error {
	answers := map[[2]bool]error{}
	return func(m cluster.Member) error {
		kind := [2]bool{m.Voter, m.Healthy}
		if _, asked := answers[kind]; !asked {
			answers[kind] = cluster.SafeToStop(members, m.ID)
		}
		return answers[kind]
	}
}

// Voters returns the number of voters, and how many of them must be up.
func (v *View) Voters() (all, needed int) {
	for _, m := range v.Members {
		if m.Voter {
			all++
		}
	}
	if v.Fleet {
		return all, v.MinAvailable
	}
	return all, cluster.Needed(v.Members)
}

// quorumless reports whether each voter serves clients independently, so that a configured minimum, rather than a
// quorum, determines how many must be up.
func (v *View) quorumless() bool {
	voters, _ := v.Voters()
	return v.Fleet || voters > 0 && !slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return m.Voter && m.MinAvailable == 0 })
}

// HasNoSecondVoter reports whether the cluster has fewer than two voters, so that leadership cannot move.
func (v *View) HasNoSecondVoter() bool {
	voters, _ := v.Voters()
	return voters < 2
}

// A Launch is a request to start an upgrade, a retry or a rollback.
type Launch struct {
	api.StartOptions
	Retry    bool // retry the failed run
	Rollback bool // roll back to the previous binary
	Forget   []string

	RestoreData bool   // in a rollback, also restore the data
	To          string // in a rollback, the target version that the caller names
}

// ApplyTo copies the operator's options into p. Allowing an outage, excluding members or restoring data also changes
// the plan's ID.
func (l Launch) ApplyTo(p *tracking.Plan) {
	p.Forgotten = l.Forget
	p.Rules.AllowOutage = l.AllowOutage
	p.Rules.PauseAfter = l.PauseAfter
	p.Rules.RestoreData = l.RestoreData
	p.Rules.BakeTime = max(l.BakeTime, 0)
	if l.AllowOutage || len(l.Forget) > 0 || l.RestoreData {
		h := sha256.New()
		json.NewEncoder(h).Encode([]any{p.ID, p.Forgotten, p.Rules})
		p.ID = hex.EncodeToString(h.Sum(nil))[:8]
	}
}

// Startable returns a refusal if the state of the cluster does not allow the run l. Outside fleets, all members must be
// reachable or excluded, and each must be able to restart without an outage, unless the operator allows one. With two
// voters, neither can.
func (v *View) Startable(l Launch) error {
	if l.Rollback || l.Retry && v.Run.Kind == tracking.KindRollback {
		l.Forget = slices.DeleteFunc(slices.Clone(l.Forget), v.Healthy) // CheckRollbackExclusions checks these
	}
	if err := cmp.Or(v.checkMemberLimit(), v.CheckExcludable(l.Forget)); err != nil {
		return err
	}
	if v.Fleet {
		return v.startableFleet(l)
	}
	members := slices.Clone(v.Members)
	var down []string
	for i, m := range members {
		excluded := slices.Contains(l.Forget, string(m.ID))
		if !m.Healthy && string(m.ID) != v.Self && !excluded {
			down = append(down, string(m.ID))
		}
		members[i].Healthy = !excluded
	}
	if len(down) > 0 {
		refusal := &api.Refusal{Kind: api.NotReady, Reason: reasons.MemberUnhealthy, Member: down[0],
			Message: nameMembers(down) + " does not answer; a run begins only when all members do",
			Remedy:  "bring it back, or remove it from the cluster"}
		switch {
		case l.Rollback:
			refusal.Remedy += OrWithout("rollback", down...)
		case l.Retry:
			refusal.Remedy += OrWithout("retry", down...)
		default:
			refusal.Remedy += OrWithout("start", down...)
		}
		return refusal
	}
	if l.AllowOutage || v.Standalone() {
		return nil
	}
	safe := safeToStop(members)
	for _, m := range members {
		err := safe(m)
		var risk *cluster.QuorumError
		switch {
		case !errors.As(err, &risk) || !m.Healthy:
		case v.quorumless():
			return &api.Refusal{Kind: api.NotReady, Reason: reasons.QuorumAtRisk, Member: string(m.ID), Err: err,
				Message: fmt.Sprintf("too few servers would be up while %s restarts: %d of %d, but %d are required", m.ID, risk.Left, risk.Voters, risk.Quorum),
				Remedy:  "bring back or add a server; or allow the outage (--allow-outage) if your clients can wait"}
		case risk.Voters == 2:
			return &api.Refusal{Kind: api.NotReady, Reason: reasons.TwoVoters,
				Message: "a cluster of two voters needs both for a quorum: writes would be unavailable while either restarts",
				Remedy:  "add a voter; or allow the outage (--allow-outage) if your clients can wait for two restarts"}
		default:
			return &api.Refusal{Kind: api.NotReady, Reason: reasons.QuorumAtRisk, Member: string(m.ID), Err: err,
				Message: "writes would be unavailable while " + string(m.ID) + " restarts",
				Remedy:  "bring back or add a voter; or allow the outage (--allow-outage) if your clients can wait"}
		}
	}
	return nil
}

// startableFleet returns a refusal if too few fleet members are up for any of them to restart.
func (v *View) startableFleet(l Launch) error {
	up := len(memberIDsWhere(v.Members, v.Healthy))
	if v.unattended(l.By) && up < len(v.Members) {
		return nil // the gates wait for the eviction, after which fewer may have to serve
	}
	if l.AllowOutage || up > v.MinAvailable || v.outageAfterMigration() {
		return nil
	}
	return &api.Refusal{Kind: api.NotReady, Reason: reasons.QuorumAtRisk,
		Message: fmt.Sprintf("too few servers would be up while one restarts: %d of %d, but %d are required", up-1, len(v.Members), v.MinAvailable),
		Remedy:  "bring back or add a server; or allow the outage (--allow-outage) if your clients can wait"}
}

// CheckExcludableInRun returns a refusal if the given members cannot be excluded from the run in progress.
func (v *View) CheckExcludableInRun(excluded []string) error {
	for _, id := range excluded {
		if t := v.Run.Turn(id); t != nil && v.Healthy(id) {
			return &api.Refusal{Kind: api.Conflict, Reason: reasons.InItsTurn, Member: id,
				Message: fmt.Sprintf("%s is in the middle of its turn (%s)", id, describeState(t.State)),
				Remedy: "wait until it is back or times out, " +
					"or cancel the run; then retry without it"}
		}
	}
	return v.CheckExcludable(excluded)
}

// EndTurns returns the run with the turns of the excluded members timed out. The run then fails, because those machines
// might still restart, and a retry can continue without them. ends is false if none of them has a turn.
func (v *View) EndTurns(excluded []string, by string) (next tracking.Run, ends bool) {
	next = v.Draft()
	for _, id := range excluded {
		if t := next.Turn(id); t != nil && t.Budget > 0 {
			t.Budget = 0
			ends = true
			next.Add(v.Now, id, "member.forgotten", id+" excluded during its turn"+By(by)+"; the run ends")
		}
	}
	return next, ends
}

// ExcludeMembers returns the run with the given members excluded by the operator by. If outage is set, it also allows
// an outage while one of the others restarts.
func (v *View) ExcludeMembers(excluded []string, outage bool, by string) tracking.Run {
	next := v.Draft()
	next.Forgotten = append(slices.Clone(next.Forgotten), excluded...)
	if len(excluded) > 0 {
		next.Add(v.Now, excluded[0], "member.forgotten", strings.Join(excluded, " ")+" excluded"+By(by)+"; no longer waited for")
	}
	if outage {
		next.Rules.AllowOutage = true
		next.Add(v.Now, "", "run.outage", "a write outage while a member restarts is allowed"+By(by))
	}
	return next
}

// CheckExcludable returns a refusal if a member in forget cannot be excluded, because it is reachable or unknown.
func (v *View) CheckExcludable(forget []string) error {
	for _, id := range forget {
		m, found := v.MemberOf(id)
		switch {
		case found && v.isHealthy(m):
			return &api.Refusal{Kind: api.Conflict, Reason: reasons.NotGone, Member: id,
				Message: id + " answers; only a member that is permanently removed, or cannot join a rollback, can be excluded",
				Remedy:  "retry without excluding it"}
		case !found && !slices.Contains(v.Plan.Members, id):
			return &api.Refusal{Kind: api.Invalid, Reason: reasons.NoSuchMember, Member: id,
				Message: "there is no member " + id, Remedy: "the members are: " + nameMembers(memberIDs(v.Members))}
		}
	}
	return nil
}

// Union returns a copy of a, followed by the elements of b that a lacks.
//
//go:noinline
func Union(a, b []string) []string {
	a = slices.Clone(a)
	for _, s := range b {
		if !slices.Contains(a, s) {
			a = append(a, s)
		}
	}
	return a
}
