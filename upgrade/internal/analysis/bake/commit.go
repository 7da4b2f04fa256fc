package bake

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// End durably ends this member's observation, after which it no longer rolls back automatically. If the bake time has
// raised an alarm, only those two end, and a watch follows: resume calls End once, and commit until nothing is left.
func (m *Monitor) End() error {
	if r := m.c.LastRun(); !m.c.Started.Observed() && !returned(m.bake(), &r) {
		return nil
	}
	return m.c.Started.Journal.Edit(func(j *journal.Journal) {
		if j.Bake.Alarm == "" || !j.Bake.Analyzed {
			j.Bake = journal.Bake{}
			return
		}
		j.Bake.Alarm = ""
		j.Bake.Time = 0
		j.Bake.Left = -1 // the run is over
	})
}

// EndAll ends the observation on all members of v, and reports whether any was still in it. A commit calls it before
// deleting the previous binaries, which an automatic rollback would need. answers are the other members' reports.
// EndAll returns a refusal if a member does not respond, and may still roll back.
func (m *Monitor) EndAll(ctx context.Context, v *decide.View, answers map[string]api.PeerReport) (ended bool, err error) {
	// The observation of a member that is down expires by its own clock, which may differ from this one.
	clock := m.c.Started.Clock
	length := v.Run.Rules.BakeTime
	mayRollBack := decide.HasAnalysis(&v.Run) && m.c.Vouches()
	mayReturn := decide.Judges(&v.Run) && decide.OperatorLeaves(&v.Run, v.Run.From) && !v.Fleet
	if (mayRollBack || mayReturn) && !m.c.Disabled {
		length = max(length, limits.ObservationTime)
	}
	now := clock.Now()
	lapses := clock.Correct(v.Run.Ended).Add(length + 2*limits.MaxDowntime)
	var baking []cluster.Member
	var unconfirmed []string
	for _, member := range v.Members {
		id := string(member.ID)
		switch a, answered := answers[id]; {
		case id == m.c.Self:
		case answered && (a.Observation != nil || a.Bake != nil && !a.Bake.Until.IsZero()):
			baking = append(baking, member)
		case !answered && length > 0 && now.Before(lapses) && !slices.Contains(v.Run.Forgotten, id):
			unconfirmed = append(unconfirmed, id)
		}
	}
	if len(unconfirmed) == 0 {
		unconfirmed = m.c.Peers.EndBake(ctx, baking)
	}
	if len(unconfirmed) > 0 {
		return false, &api.Refusal{Kind: api.Conflict, Reason: reasons.Baking, Member: unconfirmed[0], Until: lapses,
			Message: strings.Join(unconfirmed, " and ") +
				" has not confirmed the end of its observation, and might still roll back automatically",
			Remedy: "bring it back, or wait; then commit"}
	}
	ended = len(baking) > 0 || m.c.Started.Observed()
	return ended, m.End()
}

// EndAlarms ends the bake time on the members of v that have one of the alarms from it, for an operator who overrules
// them. It reports whether there were any.
func (m *Monitor) EndAlarms(ctx context.Context, v *decide.View, alarms []api.Alarm) (ended bool, err error) {
	var others []cluster.Member
	for _, a := range alarms {
		member, _ := v.MemberOf(a.Member)
		if a.Source == situation.AlarmBake && a.Member != m.c.Self {
			others = append(others, member)
		} else if a.Source == situation.AlarmBake {
			ended = true
			err = m.End()
		}
	}
	if len(others) > 0 {
		if failed := m.c.Peers.EndBake(ctx, others); len(failed) > 0 {
			err = errors.New(strings.Join(failed, " and ") + " has not confirmed the end of its alarm")
		}
	}
	return ended || len(others) > 0, err
}
