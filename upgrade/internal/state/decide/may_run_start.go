package decide

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"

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

// Voters returns the number of voters, and how many of them must be up.
func (v *View) Voters() (all, needed int) {
	for _, m := range v.Members {
		if m.Voter {
			all++
		}
	}
	return all, v.Rules().minimumUp()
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

// Startable returns a refusal if the state of the cluster does not allow the launch.
func (v *View) Startable(launch Launch) error {
	excluded := v.exclusionsToVerify(launch)

	if err := v.checkMemberLimit(); err != nil {
		return err
	}
	if err := v.CheckExcludable(excluded); err != nil {
		return err
	}
	return v.Rules().checkStart(launch, excluded)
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
