package upgrade

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
)

// A loneTrial is the trial of a program that has lost its turn: its run has ended, or its
// member was removed. The member judges the program in place of the coordinator. Putting it
// back is left to the guard, as in a turn.
type loneTrial struct{ *Orchestrator }

// observe says how the program does; nil unless it is on trial without a turn.
func (l loneTrial) observe(ctx context.Context, v decide.View) (*decide.Trial, error) {
	if !v.Local.OnTrial || !v.LostTurn() {
		return nil, nil
	}
	_, member := v.MemberOf(l.self)
	t, err := l.judge(ctx, v.Run, member)
	l.remember(func(m *memory) {
		if c, ok := m.checked[v.Run.ID]; ok {
			t.Checked = &c
		}
	})
	return &t, err
}

// judge asks the host whether the program is healthy, and the cluster too if it is a member
// of it. r is the run on record, as far as that is known.
func (l loneTrial) judge(ctx context.Context, r tracking.Run, member bool) (decide.Trial, error) {
	j := l.journal()
	if j.Phase == journal.PhaseReplacing { // no turn has said that it runs
		if err := l.journalize(func(j *journal.Journal) { j.Phase = journal.PhaseRunning }); err != nil {
			l.c.Logger.Warn("cannot write the journal", "error", err)
		}
	}
	// As in its turn, the program need not be ready where the previous one was not.
	excused := !j.WasReady && (j.Back || j.Run == r.ID && health.Waives(r))
	_, trouble, err := l.trouble(ctx, member, !excused)
	if err != nil {
		return decide.Trial{}, err
	}
	l.started.Trial.Judged(time.Now(), trouble)
	// Without a guard nothing is put back, and the trial still has to end.
	limits := journal.Guard{Confirm: l.c.confirmTimeout(time.Nanosecond), MinHealthy: l.c.MinHealthy}
	if j.Guard != nil {
		limits = *j.Guard
	}
	t := decide.Trial{PutBackAt: l.started.PutBackAt().UTC().Truncate(time.Second)}
	t.Passed, t.Stays = l.started.Standing(limits)
	return t, nil
}

// goOnRemoved is one look of a member that was removed, and cannot read the record any more.
func (l loneTrial) goOnRemoved(ctx context.Context) {
	l.started.Trial.Reached(time.Now()) // there is no outage to wait out
	t, err := l.judge(ctx, l.known.Load().Run, false)
	if s := t.Verdict(); err == nil && s.Do != decide.ActNothing {
		err = l.end(s.Do == decide.ActAccept)
	}
	if err != nil && ctx.Err() == nil {
		l.c.Logger.Warn("cannot end the trial", "error", err)
	}
}

// end ends the trial: nobody puts this program back by itself any more. Only one that is
// accepted moves the trust of this machine on.
func (l loneTrial) end(accepted bool) error {
	err := l.journalize(func(j *journal.Journal) {
		j.Phase, j.Confirmed = journal.PhaseRunning, true
		if accepted {
			j.Accept()
		}
	})
	if err != nil {
		return fmt.Errorf("upgrade: end the trial: %w", err)
	}
	if version := l.started.Identity.Version; accepted {
		l.c.Logger.Info("trial passed without a turn: this program was healthy, and stays", "version", version)
	} else {
		l.c.Logger.Warn("trial ended without acceptance: a rollback takes over, or there is no way back", "version", version)
	}
	l.staging.SweepAgain() // kept programs are not sorted out during a trial
	l.confirmed()
	return nil
}

// inTheWay reports whether a trial keeps this member from checking itself for the rollback r: that
// goes further back than to the previous program. The check makes its target the previous one,
// which the trial may have to put back.
func (l loneTrial) inTheWay(r tracking.Run) bool {
	to := r.Archive.Version
	return l.started.OnTrial() && to != l.started.UpgradedFrom && to != l.started.Identity.Version && slices.Contains(l.binaries.Kept(), to)
}

// yieldTo ends such a trial, once the rollback is on record.
func (l loneTrial) yieldTo(r tracking.Run) error {
	if !l.inTheWay(r) {
		return nil
	}
	return l.end(false)
}
