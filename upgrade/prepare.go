package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/program"
	"github.com/leaderlast/leaderlast/upgrade/internal/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/swap"
)

// check looks at the prerequisites for the run and probes the new program, and
// leaves the result to the next report.
func (o *Orchestrator) check(ctx context.Context, v decide.View) error {
	rel := o.staging.Verified()
	known := false // Start may just have looked
	o.remember(func(m *memory) { _, known = m.checked[v.Run.ID] })
	if known {
		return o.report(ctx, v)
	}
	var c tracking.Checked
	if v.Run.Kind == tracking.KindRollback {
		if err := (loneTrial{o}).yieldTo(v.Run); err != nil {
			return err
		}
		c, _ = o.wayBack(ctx, v, v.Run, v.Run.Overrides)
	} else {
		checks, target, told := o.prerequisites(ctx, rel, v.Run.Overrides, true)
		c = tracking.Checked{Run: v.Run.ID, Target: string(target), Version: told}
		var no *Refusal
		if errors.As(precheck.Refuse(checks), &no) {
			c.Reason, c.Text, c.Check = no.Reason, no.Message, onlyCheck(no)
		}
		if errors.As(o.trust.Admit(v.Run, rel), &no) && string(target) != v.Local.Program {
			c.Reason, c.Text, c.Check = no.Reason, staging.NotAccepted+no.Message, ""
		}
	}
	o.remember(func(m *memory) { m.checked = map[string]tracking.Checked{v.Run.ID: c} })
	return o.report(ctx, v)
}

// prepare puts the new program beside the old one.
func (o *Orchestrator) prepare(ctx context.Context, v decide.View) error {
	t := *v.Run.Turn(o.self)
	back := v.Run.Kind == tracking.KindRollback
	rel := o.staging.Verified()
	var no *Refusal
	j := o.journal()
	if admitted := j.Run == v.Run.ID && j.Admitted; !back && !admitted && errors.As(o.trust.Admit(v.Run, rel), &no) {
		return o.swapView(ctx, v, v.FailTurn(t, no.Reason, staging.NotAccepted+no.Message))
	}
	var unready error // else this was asked a moment ago
	if health.Waives(v.Run) {
		unready = o.health.Ready(ctx)
	}
	rules := o.guard(back) // asks the cluster, which asks this member too: not while the journal is held
	err := o.journalize(func(j *journal.Journal) {
		*j = j.Closed()
		j.EndCommit()
		j.Phase, j.Run, j.Origin, j.Attempt = journal.PhaseClaimed, v.Run.ID, v.Run.Origin, t.Attempt
		j.Old, j.OldVersion, j.OldFile = archive.Digest(v.Local.Program), v.Local.Version, program.StampOf(program.Info(o.started.Program))
		j.New, j.NewVersion = archive.Digest(t.Digest), v.TargetVersion(o.self)
		if !back {
			j.Counter, j.NewSigned = rel.Release().Manifest.Counter, !rel.Release().Unsigned
			j.Install(j.New, rel.Release().SignedBy)
		}
		j.Admitted = !back
		j.KeepsCopies, j.CopyOptional = true, slices.Contains(union(v.Run.Overrides, o.c.SkipChecks), precheck.DataCopy)
		j.Back, j.Guard, j.Trouble, j.WasReady = back, rules, journal.ByHand, unready == nil
	})
	var p swap.Prepared
	if err == nil {
		if back {
			p, err = o.binaries.PrepareRollback(ctx)
		} else {
			p, err = o.binaries.Prepare(ctx, rel)
		}
	}
	if err == nil && string(p.Program) != t.Digest {
		err = fmt.Errorf("prepared %s, but this run is about %s", p.Program, t.Digest)
	}
	if err == nil && rules != nil && !guard.KnowsSum(p.Path) {
		err = o.journalize(func(j *journal.Journal) { j.Guard = o.withArgs(rules) })
	}
	if err == nil {
		var notes []string
		notes, err = o.data.makeWay(v, p.Path)
		p.Notes = append(p.Notes, notes...)
	}
	byHand := false
	changed := errors.Is(err, ErrChanged) // another file came to the path while it was prepared
	if err == nil || changed {
		var unread error
		if byHand, unread = o.binaries.NoteDisplaced(ctx, archive.Digest(t.Digest)); unread != nil {
			err, changed = errors.Join(err, unread), false
		}
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return err
	case byHand:
		return o.swapView(ctx, v, o.failByHand(v, t))
	case changed:
		return o.swapView(ctx, v, v.Again(t, "its program was put in place by hand while the new one was prepared"))
	case errors.Is(err, syscall.ENOSPC):
		return o.swapView(ctx, v, v.FailTurn(t, "NoSpace", "has no room for the new program: "+err.Error()))
	case err != nil:
		return o.swapView(ctx, v, v.FailTurn(t, "PrepareFailed", "could not prepare the new program: "+err.Error()))
	}
	s := v.TurnStep(o.self, tracking.Prepared, fmt.Sprintf("prepared %s -> %s", v.Local.Version, v.TargetVersion(o.self)), nil)
	if unready != nil {
		p.Notes = append(p.Notes, fmt.Sprintf("was not ready before: %v; the new program need not be, either", unready))
	}
	for _, note := range p.Notes {
		s.Run.Add(v.Now, o.self, "member.note", note)
	}
	return o.swapView(ctx, v, s)
}

// onlyCheck is the id of the check that failed; "" if none did, or several.
func onlyCheck(r *Refusal) string {
	if len(r.Checks) != 1 {
		return ""
	}
	return r.Checks[0].ID
}
