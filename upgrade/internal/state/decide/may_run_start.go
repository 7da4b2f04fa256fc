package decide

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Leader returns the ID of the leader, or "" if none is known.
func (v *View) Leader() string {
	for _, m := range v.Members {
		if m.Leader {
			return string(m.ID)
		}
	}
	return ""
}

// Indispensable returns the members without which there would be no quorum, even if all others are healthy, except
// those in down.
func (v *View) Indispensable(down ...string) []string {
	// The members of a fleet are interchangeable, so either all are indispensable or none is.
	if v.Fleet {
		if len(v.Members)-len(down) <= v.MinAvailable {
			return memberIDs(v.Members)
		}
		return nil
	}

	members := slices.Clone(v.Members)
	for i, m := range members {
		members[i].Healthy = !slices.Contains(down, string(m.ID))
	}

	var ids []string
	checkStop := safeToStop(members)
	for _, m := range members {
		if m.Healthy && checkStop(m) != nil {
			ids = append(ids, string(m.ID))
		}
	}
	return ids
}

// safeToStop returns a function that calls cluster.SafeToStop for one of members. It caches the result by voter status
// and health, so the error may name an equivalent member.
func safeToStop(members []cluster.Member) func(cluster.Member) error {
	type kind struct{ voter, healthy bool }
	cache := map[kind]error{}

	return func(m cluster.Member) error {
		key := kind{voter: m.Voter, healthy: m.Healthy}
		if _, cached := cache[key]; !cached {
			cache[key] = cluster.SafeToStop(members, m.ID)
		}
		return cache[key]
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

// Quorumless reports whether each voter serves clients independently, so that a configured minimum, rather than a
// quorum, determines how many must be up.
func (v *View) Quorumless() bool {
	if v.Fleet {
		return true
	}
	voters, _ := v.Voters()
	return voters > 0 && !slices.ContainsFunc(v.Members, v.neededForQuorum)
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
func (l Launch) ApplyTo(p *runstate.Plan) {
	p.Forgotten = l.Forget
	p.Rules.AllowOutage = l.AllowOutage
	p.Rules.PauseAfter = l.PauseAfter
	p.Rules.RestoreData = l.RestoreData
	p.Rules.BakeTime = max(l.BakeTime, 0)

	if l.AllowOutage || len(l.Forget) > 0 || l.RestoreData {
		hash := sha256.New()
		json.NewEncoder(hash).Encode([]any{p.ID, p.Forgotten, p.Rules})
		p.ID = hex.EncodeToString(hash.Sum(nil))[:8]
	}
}

// Startable returns a refusal if the state of the cluster does not allow the launch. Outside fleets, all members must
// be reachable or excluded, and each must be able to restart without an outage, unless the operator allows one. With
// two voters, neither can.
func (v *View) Startable(launch Launch) error {
	excluded := v.exclusionsToVerify(launch)

	if err := v.checkMemberLimit(); err != nil {
		return err
	}
	if err := v.CheckExcludable(excluded); err != nil {
		return err
	}
	if v.Fleet {
		return v.startableFleet(launch)
	}

	var down []string
	for _, m := range v.Members {
		id := string(m.ID)
		if !m.Healthy && id != v.Self && !slices.Contains(excluded, id) {
			down = append(down, id)
		}
	}
	if len(down) > 0 {
		return &api.Refusal{
			Kind:    api.NotReady,
			Reason:  reasons.MemberUnhealthy,
			Member:  down[0],
			Message: NameMembers(down) + " does not answer; a run begins only when all members do",
			Remedy:  "bring it back, or remove it from the cluster" + OrWithout(launch.command(), down...),
		}
	}

	if launch.AllowOutage || v.Standalone() {
		return nil
	}
	return v.checkEachCanRestart(excluded)
}

// exclusionsToVerify returns the members that the operator wants to exclude from launch, and that must be unreachable
// for that. A healthy member may be excluded for its library version, and otherwise only from a rollback, which has a
// check of its own: CheckRollbackExclusions.
func (v *View) exclusionsToVerify(launch Launch) []string {
	retriesRollback := launch.Retry && v.Run.Kind == tracking.KindRollback
	rollback := launch.Rollback || retriesRollback
	return slices.DeleteFunc(slices.Clone(launch.Forget), func(id string) bool {
		return v.Healthy(id) && (rollback || v.LibraryTooOld(id))
	})
}

// command returns the name of the command that requests l.
func (l Launch) command() string {
	switch {
	case l.Rollback:
		return "rollback"
	case l.Retry:
		return "retry"
	}
	return "start"
}

// checkEachCanRestart returns a refusal if the restart of any one member would cause an outage. It assumes that the
// excluded members are down, and all others are up.
func (v *View) checkEachCanRestart(excluded []string) error {
	members := slices.Clone(v.Members)
	for i, m := range members {
		members[i].Healthy = !slices.Contains(excluded, string(m.ID))
	}

	checkStop := safeToStop(members)
	for _, m := range members {
		if !m.Healthy {
			continue // an excluded member does not restart
		}

		err := checkStop(m)
		if risk, ok := errors.AsType[*cluster.QuorumError](err); ok {
			return v.refuseOutageAtStart(string(m.ID), risk, err)
		}
	}
	return nil
}

// refuseOutageAtStart returns the refusal of a run in which the restart of member would cause an outage. risk is the
// quorum error in err.
func (v *View) refuseOutageAtStart(member string, risk *cluster.QuorumError, err error) *api.Refusal {
	if v.Quorumless() {
		return &api.Refusal{
			Kind:   api.NotReady,
			Reason: reasons.QuorumAtRisk,
			Member: member,
			Err:    err,
			Message: fmt.Sprintf("too few servers would be up while %s restarts: %d of %d, but %d are required",
				member, risk.Left, risk.Voters, risk.Quorum),
			Remedy: "bring back or add a server; or allow the outage (--allow-outage) if your clients can wait",
		}
	}
	if risk.Voters == 2 {
		return &api.Refusal{
			Kind:   api.NotReady,
			Reason: reasons.TwoVoters,
			Message: "a cluster of two voters needs both for a quorum: " +
				"writes would be unavailable while either restarts",
			Remedy: "add a voter; or allow the outage (--allow-outage) if your clients can wait for two restarts",
		}
	}
	return &api.Refusal{
		Kind:    api.NotReady,
		Reason:  reasons.QuorumAtRisk,
		Member:  member,
		Err:     err,
		Message: "writes would be unavailable while " + member + " restarts",
		Remedy:  "bring back or add a voter; or allow the outage (--allow-outage) if your clients can wait",
	}
}

// startableFleet returns a refusal if too few fleet members are up for any of them to restart.
func (v *View) startableFleet(launch Launch) error {
	up := len(MemberIDsWhere(v.Members, v.Healthy))
	if v.unattended(launch.By) && up < len(v.Members) {
		return nil // the gates wait for the eviction, after which fewer may have to serve
	}
	if launch.AllowOutage || up > v.MinAvailable || v.outageAfterMigration() {
		return nil
	}

	return &api.Refusal{
		Kind:   api.NotReady,
		Reason: reasons.QuorumAtRisk,
		Message: fmt.Sprintf("too few servers would be up while one restarts: %d of %d, but %d are required",
			up-1, len(v.Members), v.MinAvailable),
		Remedy: "bring back or add a server; or allow the outage (--allow-outage) if your clients can wait",
	}
}

// Union returns a copy of a, followed by the elements of b that a lacks.
func Union(a, b []string) []string {
	a = slices.Clone(a)
	for _, s := range b {
		if !slices.Contains(a, s) {
			a = append(a, s)
		}
	}
	return a
}
