package bake

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// End durably ends this member's observation, after which it no longer rolls back automatically. If the bake time has
// raised an alarm, only those two end, and a watch follows: resume calls End once, and commit until nothing is left.
func (m *Monitor) End() error {
	run := m.c.LastRun()
	if !m.c.Started.Observed() && !returned(m.bake(), &run) {
		return nil
	}

	return m.c.Started.Journal.Edit(func(j *journal.Journal) {
		watchFollows := j.Bake.Alarm != "" && j.Bake.Analyzed
		if !watchFollows {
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
func (m *Monitor) EndAll(
	ctx context.Context, v *decide.View, answers map[string]peerapi.Report,
) (ended bool, err error) {
	observed, silent := m.observedAndSilent(v, answers)
	expires, mayStillRollBack := m.rollbackExpiry(v)

	// Refuse before any observation ends, so that a refused commit leaves them running.
	if len(silent) > 0 && mayStillRollBack {
		return false, refuseCommit(silent, expires)
	}
	if unconfirmed := m.c.Peers.EndBake(ctx, observed); len(unconfirmed) > 0 {
		return false, refuseCommit(unconfirmed, expires)
	}

	ended = len(observed) > 0 || m.c.Started.Observed()
	return ended, m.End()
}

// observedAndSilent returns the other members of v that answer that they are still observed, and the IDs of those that
// have not answered although the run has not excluded them.
func (m *Monitor) observedAndSilent(
	v *decide.View, answers map[string]peerapi.Report,
) (observed []cluster.Member, silent []string) {
	for _, member := range v.Members {
		id := string(member.ID)
		if id == m.c.Self {
			continue
		}

		report, answered := answers[id]
		switch {
		case answered && isObserved(&report):
			observed = append(observed, member)
		case !answered && !slices.Contains(v.Run.Forgotten, id):
			silent = append(silent, id)
		}
	}
	return observed, silent
}

// rollbackExpiry returns when the observation after the run of v has expired even on a member that is down, and whether
// such a member may still roll back now.
func (m *Monitor) rollbackExpiry(v *decide.View) (expires time.Time, mayStillRollBack bool) {
	clock := m.c.Started.Clock
	window := m.rollbackWindow(v)
	now := clock.Now()

	// That member goes by its own clock, which may differ from this one.
	expires = clock.Correct(v.Run.Ended).Add(window + 2*limits.MaxDowntime)
	return expires, window > 0 && now.Before(expires)
}

// rollbackWindow returns for how long after the run of v a member may roll back automatically.
func (m *Monitor) rollbackWindow(v *decide.View) time.Duration {
	run := &v.Run

	// Without a bake time, crashes roll back an upgrade only if a hook vouches for the data.
	mayRollBack := decide.HasAnalysis(run) && m.c.Vouches()
	// After an operator's rollback, crashes make a member return to the newer binary.
	mayReturn := decide.Judges(run) && decide.OperatorLeaves(run, run.From) && !v.Fleet

	watchRollsBack := mayRollBack || mayReturn
	if watchRollsBack && !m.c.Disabled {
		return max(run.Rules.BakeTime, limits.ObservationTime)
	}
	return run.Rules.BakeTime
}

// isObserved reports whether the member that sent report is still in its observation or its bake time.
func isObserved(report *peerapi.Report) bool {
	baking := report.Bake != nil && !report.Bake.Until.IsZero()
	return baking || report.Observation != nil
}

// refuseCommit returns the refusal of a commit because of members that might roll back before until.
func refuseCommit(members []string, until time.Time) error {
	return &api.Refusal{
		Kind:   api.Conflict,
		Reason: reasons.Baking,
		Member: members[0],
		Until:  until,
		Message: strings.Join(members, " and ") +
			" has not confirmed the end of its observation, and might still roll back automatically",
		Remedy: "bring it back, or wait; then commit",
	}
}

// EndAlarms ends the bake times that have raised any of alarms, for an operator who overrules them. ended reports
// whether there was such a bake time.
func (m *Monitor) EndAlarms(ctx context.Context, v *decide.View, alarms []api.Alarm) (ended bool, ownErr error) {
	// End this member's bake time directly, and collect the other members that have to end theirs.
	var others []cluster.Member
	for _, alarm := range alarms {
		if alarm.Source != situation.AlarmBake {
			continue
		}

		ended = true
		if alarm.Member == m.c.Self {
			ownErr = m.End()
		} else {
			member, _ := v.MemberOf(alarm.Member)
			others = append(others, member)
		}
	}
	if len(others) == 0 {
		return ended, ownErr
	}

	if unconfirmed := m.c.Peers.EndBake(ctx, others); len(unconfirmed) > 0 {
		return ended, errors.New(strings.Join(unconfirmed, " and ") + " has not confirmed the end of its alarm")
	}
	return ended, ownErr
}
