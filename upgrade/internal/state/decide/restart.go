package decide

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A rolling restart has one turn at a time, and writes only Run.Restart. This file begins and ends it.
//
//	Granted     by the leader, at the admission gate
//	Prepared    by the member, once it has drained and is not the leader
//	Restarting  by the leader, at the pre-restart gate; a refusal revokes the turn
//	Rejoining   by the new process
//	Accepted    by that process, after MinHealthy; the leader then counts the member if it is healthy
//
// A drain is such a turn in which someone else stops the process. drain.go has its differences.

// nextInRestart returns the local member's next step in the rolling restart: first for its own turn, then as the
// coordinator.
func (v *View) nextInRestart() Step {
	r := v.Run.Restart
	if _, member := v.MemberOf(v.Self); !member {
		return Step{Wait: slotPoll}
	}

	// An older library version may start a run despite the restart. A reservation outlasts that, and a rollback.
	overtaken := v.Run.Status == tracking.Working || v.Run.Fleet.Halted != "" || v.Rewound
	if overtaken && r.Wish != tracking.Cancel && v.Holder() == "" {
		return v.CancelRestart("a run, or a halt of the fleet")
	}
	if r.Drain && r.Wish == tracking.Cancel { // an older library version only marks a drain as cancelled
		return v.CancelRestart(r.CancelledBy)
	}

	var s Step
	if r.Turn != nil && r.Turn.Member == v.Self && !v.Local.Restart.BeforeStart {
		s = v.ownRestart(*r.Turn)
	}
	if s.Do == ActNothing {
		wait := s.Wait
		s = v.coordinateRestart()
		s.Wait = Soonest(wait, v.healthPollInterval())
		if v.Fleet && v.Leads() && v.Holder() == "" {
			s.Wait = min(s.Wait, 200*time.Millisecond) // a drained member may be waiting
		}
	}
	return s
}

// Restarting returns a refusal while a rolling restart or a drain is in progress, and nil otherwise.
func (v *View) Restarting() error {
	r := v.Run.Restart
	if !r.InProgress() {
		return nil
	}
	if r.Drain {
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.RestartInProgress, Member: situation.DrainedMember(r),
			Message: fmt.Sprintf("a drain of %s%s is in progress", situation.DrainedMember(r), By(r.By)),
			Remedy:  "wait until that member has restarted, or end the drain with cancel"}
	}
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.RestartInProgress,
		Message: fmt.Sprintf("a rolling restart%s is in progress (%d of %d done)", By(r.By), r.Done, r.Total),
		Remedy:  "wait until it has ended, or cancel it"}
}

// BeginRestart returns the run with the restart r in progress, or a refusal if the record or the membership rule it
// out.
func (v View) BeginRestart(r tracking.Restart) (*tracking.Run, error) {
	switch run := v.Run; {
	case r.AllowDowngrade && !r.Installed:
		return nil, &api.Refusal{Kind: api.Invalid, Reason: reasons.BadRequest,
			Message: "a plain restart cannot downgrade", Remedy: "use --allow-downgrade only with --installed"}
	case r.Stagger < 0:
		return nil, &api.Refusal{Kind: api.Invalid, Reason: reasons.BadRequest,
			Message: "the stagger is negative", Remedy: "give a duration such as 5m, or none"}
	case r.Installed && v.Fleet:
		return nil, &api.Refusal{Kind: api.Unsupported, Reason: reasons.NotPackaged,
			Message: "a fleet takes its version from its record, and cannot restart into installed files",
			Remedy:  "upgrade with a signed archive, or replace the members"}
	case run.Restart.InProgress():
		return nil, v.Restarting()
	case run.Status == tracking.Working, run.Status == tracking.Staging, run.GoesBack():
		return nil, &api.Refusal{Kind: api.Conflict, Reason: reasons.RunInProgress,
			Message: "run " + run.ID + " is in progress", Remedy: "wait until it has ended, or cancel it"}
	case run.Fleet.Halted != "" || v.Rewound:
		return nil, &api.Refusal{Kind: api.Conflict, Reason: reasons.CommitsLost,
			Message: "the fleet is halted, because its database has lost commits", Remedy: "check the status, and resume"}
	case len(v.slots()) > 0:
		return nil, &api.Refusal{Kind: api.Conflict, Reason: reasons.OnTrial, Member: v.slots()[0],
			Message: v.slots()[0] + " is installing the fleet's version", Remedy: "wait until its trial has ended"}
	case len(v.Duplicates()) > 0: // one would pass for the new process of the other
		return nil, &api.Refusal{Kind: api.NotReady, Reason: reasons.MemberUnhealthy, Member: v.Duplicates()[0],
			Message: "several servers have the ID " + v.Duplicates()[0], Remedy: situation.SeparateDuplicates}
	case len(r.Named) > maxListed:
		return nil, &api.Refusal{Kind: api.Invalid, Reason: reasons.BadRequest,
			Message: fmt.Sprintf("%d members are named, and the limit is %d", len(r.Named), maxListed),
			Remedy:  "name fewer, or none to restart all"}
	}
	if err := v.requireMembers(r.Named); err != nil {
		return nil, err
	}
	r.Status = tracking.Working
	r.Started = v.Now
	r.Pending = r.Named
	r.Total = len(r.Named)
	if len(r.Named) == 0 {
		v.fillPending(&r)
	}
	needed := slices.ContainsFunc(v.indispensable(), func(id string) bool { return slices.Contains(r.Pending, id) })
	if needed || v.Fleet {
		if err := v.Startable(Launch{StartOptions: api.StartOptions{AllowOutage: r.Rules.AllowOutage}}); err != nil {
			return nil, err
		}
	}
	r.Series = situation.NextSeries(v.Run.Restart, r.ID)
	if r.Installed {
		v.Run.Superseded = v.Run.ID
	}
	v.Run.Restart = &r
	return &v.Run, nil
}

// requireMembers returns a refusal if one of ids is not a member.
func (v *View) requireMembers(ids []string) error {
	for _, id := range ids {
		if _, found := v.MemberOf(id); !found {
			return &api.Refusal{Kind: api.Invalid, Reason: reasons.NoSuchMember,
				Message: fmt.Sprintf("there is no member %.300q", id),
				Remedy:  "the members are: " + nameMembers(memberIDs(v.Members))}
		}
	}
	return nil
}

// fillPending refills r.Pending, which is bounded, with the members whose IDs sort after the cursor r.After, and
// advances the cursor. r.Pending lists the members that a rolling restart has yet to restart, and the bound keeps the
// record small. An empty cursor afterwards means that no more members follow.
func (v *View) fillPending(r *tracking.Restart) {
	rest := memberIDsWhere(v.Members, func(id string) bool { return id > r.After })
	r.Total = max(r.Total, r.Done+len(r.Pending)+len(rest))
	n := min(len(rest), maxListed-len(r.Pending))
	r.Pending = append(r.Pending, rest[:n]...)
	if n == len(rest) {
		r.After = ""
	} else if n > 0 {
		r.After = rest[n-1]
	}
}

// editRestart applies edit to a copy of the restart, and returns the step that writes that copy.
//
//go:noinline
func (v View) editRestart(edit func(*tracking.Restart)) Step {
	r := *v.Run.Restart
	r.Pending = slices.Clone(r.Pending)
	if r.Turn != nil {
		turn := *r.Turn
		r.Turn = &turn
	}
	edit(&r)
	v.Run.Restart = &r
	return Step{Do: ActRestartSwap, Run: v.Run}
}

// CancelRestart returns the step that cancels the rolling restart or drain. If a member already has permission to
// restart itself, the step only prevents further turns.
func (v View) CancelRestart(by string) Step {
	s := v.editRestart(func(r *tracking.Restart) { r.Wish, r.CancelledBy = tracking.Cancel, by })
	v.Run = s.Run
	if v.Run.Restart.Drain {
		return v.cancelDrain()
	}
	if Permitted(v.Run.Restart.Turn) {
		return s
	}
	v.Run.Restart.Turn = nil
	return v.endRestart(reasons.Cancelled, "", "")
}

// OverruleBusyInRestart returns the run with a rolling restart that no longer waits for busy members. It returns nil
// unless the restart is waiting for one.
func (v *View) OverruleBusyInRestart() *tracking.Run {
	r := v.Run.Restart
	if !r.InProgress() || r.Turn == nil || r.Turn.Waiting == nil || r.Turn.Waiting.Reason != reasons.MemberBusy {
		return nil
	}
	s := v.editRestart(func(r *tracking.Restart) { r.Overrides = Union(r.Overrides, []string{api.CheckBusy}) })
	return &s.Run
}

// Permitted reports whether the leader has permitted the member of t to restart in a rolling restart, so that the turn
// can no longer simply be revoked. t may be nil.
func Permitted(t *tracking.Turn) bool {
	return t != nil && (isRestarting(*t) || t.State == tracking.Accepted)
}

// endRestart returns the step that ends the rolling restart and records its result. An empty reason means success.
func (v *View) endRestart(reason, cause, remedy string) Step {
	if v.Run.Restart.Drain {
		return v.endDrain(reason, cause, remedy)
	}
	return v.editRestart(func(r *tracking.Restart) {
		r.Status = tracking.Finished
		r.Ended = v.Now
		r.Waiting = nil
		r.Reason = reason
		r.Do = remedy
		r.Result = fmt.Sprintf("restarted %d of %s", r.Done-r.Skipped, humanize.Count(r.Total, "member", "members"))
		if r.Skipped > 0 {
			r.Result += fmt.Sprintf("; %d already ran the installed file", r.Skipped)
		}
		if reason == "" {
			if r.Done < r.Total {
				r.Result += "; the rest have left or were evicted, so restart any that return"
			}
			return
		}
		r.Status = tracking.Failed
		if r.Installed && Permitted(r.Turn) && (r.Turn.OldBoot != v.Boot || reason == reasons.RestartFailed) {
			r.Do = situation.PackageAdvice(r.Turn.Member, r.Turn.From, r.NoWayBack == r.Turn.Digest, r.Turn.Member == v.Self)
		}
		untouched := slices.DeleteFunc(slices.Clone(r.Pending), func(id string) bool {
			return r.Turn != nil && r.Turn.Member == id
		})
		if r.After != "" {
			untouched = append(untouched, memberIDsWhere(v.Members, func(id string) bool { return id > r.After })...)
		}
		if len(untouched) > 0 {
			r.Result += "; not restarted: " + nameMembers(untouched)
		}
		if cause != "" {
			r.Result = cause + "; " + r.Result
		}
		if r.Wish == tracking.Cancel {
			r.Reason, r.Result = reasons.Cancelled, "cancelled"+By(r.CancelledBy)+"; "+r.Result
		}
	})
}

// sameWait reports whether a and b, which may be nil, describe the same wait. It ignores messages, because a hook may
// return a different one on every call.
func sameWait(a, b *tracking.Waiting) bool {
	a = cmp.Or(a, &tracking.Waiting{})
	b = cmp.Or(b, &tracking.Waiting{})
	return a.Reason == b.Reason && a.Member == b.Member && slices.Equal(a.Because, b.Because)
}

// NoteRestartCut returns the run with a note about work that the rolling restart id has aborted, or nil if the record
// no longer has that restart.
func (v *View) NoteRestartCut(id, text string) *tracking.Run {
	if v.Run.Restart == nil || v.Run.Restart.ID != id {
		return nil
	}
	s := v.editRestart(func(r *tracking.Restart) {
		lines := tracking.Run{ID: id, Cut: r.Cut}
		lines.Add(v.Now, v.Self, LineCut, text)
		r.Cut = lines.Cut
	})
	return &s.Run
}
