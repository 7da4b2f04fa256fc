package upgrade

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
)

// report writes what the local member says of itself. Where it announces that
// the new program was accepted, the journal and the trust of this machine are
// brought up to date first.
func (o *Orchestrator) report(ctx context.Context, v decide.View) error {
	return o.record.EditReport(ctx, func(r *tracking.Report) error { return o.fillReport(ctx, v, r) })
}

func (o *Orchestrator) fillReport(ctx context.Context, v decide.View, r *tracking.Report) error {
	if t := v.Run.Turn(o.self); t != nil {
		if t.State == tracking.Accepted {
			if err := o.confirm(ctx, *t, v.Run); err != nil {
				return err
			}
			r.Last = &tracking.LastWord{
				Run: v.Run.ID, Attempt: t.Attempt, State: tracking.Done, Version: v.Local.Version,
				Program: v.Local.Program, Took: v.Now.Sub(t.Began), Away: o.away(),
			}
		}
	}
	o.notePlanned(v, *r)
	r.Member, r.Addr, r.Boot, r.Version = o.self, v.Local.Addr, v.Boot, v.Local.Version
	r.Program, r.Platform, r.Formats = v.Local.Program, o.started.Platform().String(), []int{tracking.Format}
	r.Rejoin, r.At = v.Local.Rejoin, v.Now
	r.Writes, r.Lacks, r.Previous = tracking.Format, v.Local.Lacks, o.binaries.PreviousVersion()
	r.Revoked = o.trust.Revoked()
	switch {
	case v.Local.Holds != "":
		r.Holds, r.HoldsFor = v.Local.Holds, v.Run.ID
	case v.Local.Lost:
		r.Holds, r.HoldsFor = "", ""
	}
	o.remember(func(m *memory) {
		if c, ok := m.checked[v.Run.ID]; ok {
			r.Checked = &c
		}
	})
	v.Local.OnTrial = o.started.OnTrial() // it may have been accepted just now
	r.OnTrial = v.TrialBoot()
	if c := r.Checked; c != nil && c.Text == "" && v.Local.OnTrial && v.Withholds(c.Run) {
		r.Checked = nil
	}
	if c := r.Checked; c != nil && c.Run == v.Run.ID && c.Text == "" && c.Target != r.Program &&
		v.Run.Status == tracking.Working && v.Run.Turn(o.self) == nil {
		o.binaries.KeepBoth(ctx, archive.Digest(v.Local.Program))
	}
	r.Keeps = o.binaries.Kept()
	return nil
}

// away is how long clients could not reach this member during its restart.
func (o *Orchestrator) away() time.Duration {
	if o.c.Restart.Last == nil {
		return 0
	}
	return o.c.Restart.Last().Paused
}

// confirm notes in the journal how far the new program is: that it takes part in
// the cluster, and, once it was accepted, that it is the one to start from now on.
// Then its trial is over, and the trust of this machine moves on with it; a
// release that never got well must not keep an older one out.
func (o *Orchestrator) confirm(ctx context.Context, t tracking.Turn, r tracking.Run) error {
	j, well := o.journal(), t.State == tracking.Accepted
	if j.Phase == journal.PhaseReturning {
		return journal.ErrReturning
	}
	if j.Phase == journal.PhaseRunning && j.Run == r.ID && (j.Confirmed || !well) {
		return nil
	}
	if !well {
		if err := o.binaries.Discard(ctx); err != nil {
			o.c.Logger.Warn("cannot remove what the replacement has left", "error", err)
		}
	}
	err := o.journalize(func(j *journal.Journal) {
		j.Phase, j.Confirmed, j.Run, j.Origin, j.Attempt = journal.PhaseRunning, well, r.ID, r.Origin, t.Attempt
		j.New, j.NewVersion = archive.Digest(t.Digest), o.started.Identity.Version
		if well {
			j.Accept()
		}
	})
	if err == nil && well {
		o.confirmed()
	}
	return err
}

// confirmed is called when the program that runs is the one to start from now on.
func (o *Orchestrator) confirmed() {
	o.started.Trial.Settle()
	o.started.Trial.End()
	o.started.Life.Over()
	if o.c.Restart.Confirm != nil {
		o.c.Restart.Confirm()
	}
}

// swapView commits the run of s, which was decided from v.
func (o *Orchestrator) swapView(ctx context.Context, v decide.View, s decide.Step) error {
	o.data.note(v, &s.Run)
	err := o.record.Apply(ctx, v, s)
	if err == nil && s.Run.ID != v.Run.ID && len(v.Members) > decide.LargeCluster {
		o.peers.Nudge(ctx, v.Members) // who has no part rests, and would hear late of a run that took the place of another
	}
	return err
}
