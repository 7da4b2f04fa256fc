package simtest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// statusTransitions lists the statuses that may follow each status of a run.
var statusTransitions = map[tracking.Status][]tracking.Status{
	tracking.None:     {tracking.Staging, tracking.Working},
	tracking.Staging:  {tracking.Staged, tracking.Failed, tracking.None},
	tracking.Staged:   {tracking.Working, tracking.Failed, tracking.None},
	tracking.Working:  {tracking.Finished, tracking.Failed},
	tracking.Finished: {tracking.None, tracking.Staging, tracking.Working},
	tracking.Failed:   {tracking.None, tracking.Staging, tracking.Working},
}

// Events that the tests look for.
const (
	lateTakeover   = "a member takes over after it has seen another leader"
	busyInUpgrade  = "a busy member releases its turn"
	rollbackUndone = "a finished rollback fails, because a member has returned"
)

// checkSwap checks that p's change of the run from old to now is a legal transition. The simulation calls it for every
// write of the run. Run.Boot identifies the coordinating process, and Run.Takeover counts how often that has changed.
func (w *world) checkSwap(p *process, old, now runstate.Run) {
	same := old.ID == now.ID
	if now.Rev != old.Rev+1 {
		w.violate("10: %s replaces revision %d by %d: it has not seen what it overwrites", p.name, old.Rev, now.Rev)
	}
	if now.Takeover < old.Takeover || now.Takeover > old.Takeover+1 || (now.Takeover == old.Takeover) != (now.Boot == old.Boot) {
		w.violate("10: takeover goes from %d by %q to %d by %q", old.Takeover, old.Boot, now.Takeover, now.Boot)
	}
	if now.Boot != old.Boot && (now.Boot != p.boot || !p.mayCoordinate()) {
		w.violate("10: %s, which does not lead, lets %q coordinate", p.name, now.Boot)
	}
	if now.Boot != old.Boot && !p.leads() {
		w.seen[lateTakeover]++
	}
	// A rollback is created as finished if the cancelled upgrade has left nothing to undo.
	untouched := !same && old.GoesBack() && now.Phase == "untouched" && now.Status == tracking.Finished
	// A rollback may also replace a staging run.
	back := !same && now.Kind == tracking.KindRollback && now.Status == tracking.Working
	undone := same && w.undoesFinishedRollback(old, now)
	if undone {
		w.seen[rollbackUndone]++
	}
	usual := old.Status == now.Status || slices.Contains(statusTransitions[old.Status], now.Status)
	if !usual && !untouched && !back && !undone {
		w.violate("11: status goes from %q to %q", old.Status, now.Status)
	}
	begins := old.Status == tracking.Failed && now.RetryOf == old.ID
	if back && old.Status != tracking.Working {
		begins = begins || now.RetryOf == "" && old.Committed.IsZero()
	}
	if !same && now.Status != tracking.Staging && !(now.Status == tracking.Working && begins) && !untouched {
		w.violate("11: run %s takes the place of %s as %q", now.ID, old.ID, now.Status)
	}
	if same && now.Status == tracking.Working && (old.Status == tracking.None || old.Status == tracking.Finished) {
		w.violate("11: run %s was %q, and works again", now.ID, old.Status)
	}
	w.checkCommitted(old, now)
	hadEnded := old.Status == tracking.Finished || old.Status == tracking.Failed
	if same && hadEnded && now.FinalState != old.FinalState && !undone {
		w.violate("11: run %s had ended with %q, and now with %q", old.ID, old.FinalState, now.FinalState)
	}
	w.checkTranscript(old, now)
	w.noteRunStart(old, now)
	if !same {
		if len(now.Turns) > 0 {
			w.violate("11: run %s begins with turns", now.ID)
		}
		if old.Kind == tracking.KindRollback {
			w.left = append(w.left, old.From)
		}
		if old.GoesBack() {
			w.checkFollowingRollback(old, now)
		} else if now.Kind == tracking.KindRollback && p.writer == "" {
			w.checkRollbackOnReturn(p, old, now)
		} else if now.Kind == tracking.KindRollback && now.RetryOf == "" && !w.finishesOrUndoesRollback(old, now) {
			w.checkRollbackTarget(now)
		}
		return
	}
	if now.GoesBack() && !old.GoesBack() {
		w.checkPendingRollback(now)
	}
	if old.Status != now.Status {
		w.checkEnded(p, now)
	}
	for _, t := range now.Turns {
		if before := old.Turn(t.Member); before == nil && t.State == tracking.TurnFailed {
			w.checkLateFailure(p, old, now, t)
		} else if before == nil {
			w.checkGrant(p, old, now, t)
		} else if before.State != t.State || before.Attempt != t.Attempt {
			w.checkTurn(p, old, now, *before, t)
		} else if t.Asked != before.Asked && t.Asked != "" {
			w.asked[p.boot] = time.Now()
		}
	}
	for _, t := range old.Turns {
		if now.Turn(t.Member) == nil {
			w.checkDropped(p, old, now, t)
		}
	}
}

// undoesFinishedRollback reports whether now fails the finished rollback old, because the restored binary has kept
// crashing on a member, which has returned to the newer one.
func (w *world) undoesFinishedRollback(old, now runstate.Run) bool {
	finishedRollback := old.Kind == tracking.KindRollback && old.Status == tracking.Finished
	if !finishedRollback || now.Status != tracking.Failed || now.Reason != reasons.PutBack {
		return false
	}
	return w.machines[now.FailedMember].rolledBackAt.After(old.Started)
}

// checkTranscript checks that a run's event log only grows, and gets a line for every change of status.
func (w *world) checkTranscript(old, now runstate.Run) {
	if old.ID != now.ID {
		return
	}
	if now.Lines < old.Lines {
		w.violate("11: the transcript shrinks from %d lines to %d", old.Lines, now.Lines)
	}
	text := map[int]string{}
	for _, l := range old.Log {
		text[l.Seq] = l.Type + l.Text
	}
	for _, l := range now.Log {
		if was, found := text[l.Seq]; found && was != l.Type+l.Text {
			w.violate("11: line %d of the transcript changes from %q to %q", l.Seq, was, l.Type+l.Text)
		}
	}
	if old.Status != now.Status && now.Lines == old.Lines {
		w.violate("11: status goes from %q to %q without a line", old.Status, now.Status)
	}
}

// versionUnknown reports whether state, the closing summary of a run, gives the version of member as "?" or "last
// known". The simulation then does not compare it with the installed version.
func versionUnknown(state, member string) bool {
	_, is, _ := strings.Cut(state, member+" ")
	is, _, _ = strings.Cut(is, ", ")
	return strings.HasPrefix(is, "?") || strings.Contains(is, "(last known")
}

// checkEnded checks a run that has just finished or failed: its reported result must match the machines' real versions.
func (w *world) checkEnded(p *process, now runstate.Run) {
	switch now.Status {
	case tracking.Finished:
		w.seen["finished"]++
		if now.Kind == tracking.KindRollback {
			w.seen["gone back"]++
		}
		w.ranOnAll(now.Archive.Version)
		w.left = slices.DeleteFunc(w.left, func(version string) bool { return version == now.Archive.Version })
		if p.boot != now.Boot {
			w.violate("10: %s ends the run and does not coordinate", p.name)
		}
		w.checkMembershipRecorded(p, now)
		for _, m := range w.inRun(p) {
			v := w.machines[m].Version()
			if v != now.Archive.Version && !tolerated(now, m) && !w.rollbackUnreported(now, m) {
				w.violate("8: %s has %s when the run to %s finishes", m, v, now.Archive.Version)
			}
		}
	case tracking.Failed:
		w.seen["failed: "+now.Reason]++
		if now.Reason == "" || now.FinalState == "" || now.FailedMember == "" && now.Reason != reasons.Cancelled {
			w.violate("9: run %s fails without a reason or a member: %q %q %q", now.ID, now.Reason, now.FailedMember, now.FinalState)
		}
		for _, m := range p.members {
			mach := w.machines[string(m.ID)]
			if mach == nil || mach.boots == 0 || mach.justRolledBack() {
				continue
			}
			if !p.knowsOfRollback(mach) {
				w.seen[endsWithoutNews]++
				continue
			}
			is := mach.name + " " + mach.Version()
			switch reported := strings.Contains(now.FinalState, is); {
			case !strings.Contains(now.FinalState, mach.name+" "):
				w.violate("9: the final state does not tell what %s runs: %q", mach.name, now.FinalState)
			case now.Reason == reasons.Cancelled && !reported && !versionUnknown(now.FinalState, mach.name):
				w.violate("9: %s, and the run was cancelled with %q", is, now.FinalState)
			}
		}
	}
}

// inRun returns the members that p sees, except those that an operator has excluded from the run.
func (w *world) inRun(p *process) []string {
	var all []string
	for _, m := range p.members {
		if !slices.Contains(w.plan.Forgotten, string(m.ID)) {
			all = append(all, string(m.ID))
		}
	}
	return all
}

// checkGrant checks that p was allowed to grant the new turn t (the admission gate), and that the leader goes last.
func (w *world) checkGrant(p *process, old, now runstate.Run, t tracking.Turn) {
	switch {
	case t.State != tracking.Granted:
		w.violate("11: the turn of %s begins as %q", t.Member, t.State)
	case p.boot != old.Boot:
		w.violate("10: %s grants a turn and does not coordinate", p.name)
	case old.Wish != tracking.Go || now.Status != tracking.Working:
		w.violate("6: %s gets a turn while the run is %q and the operator wants %q", t.Member, now.Status, old.Wish)
	case slices.ContainsFunc(now.Turns, func(o tracking.Turn) bool { return o.Member != t.Member && !w.mayBeDownTogether(p, o.Member, t.Member) }):
		w.violate("1: %d turns are in flight", len(now.Turns))
	}
	w.checkMembershipRecorded(p, now)
	w.checkNoTrial(p, t.Member)
	w.checkSafeToStop("A", p, t.Member)
	for _, m := range p.members {
		if !m.Leader || string(m.ID) != t.Member {
			continue
		}
		for _, other := range w.inRun(p) {
			v := w.machines[other].Version()
			if other != t.Member && v != now.Archive.Version && !tolerated(now, other) && !w.rollbackUnreported(now, other) {
				w.violate("6: %s leads and gets its turn, and %s still has %s", t.Member, other, v)
			}
		}
	}
}

// checkSafeToStop checks that the cluster, as the coordinator p sees it, stays available while member restarts. If the
// operator has allowed an outage, it suffices that the others are healthy. gate names the decision in the message: "A"
// for granting the turn, "B" for permitting the restart.
func (w *world) checkSafeToStop(gate string, p *process, member string) {
	if len(p.members) == 1 {
		return
	}
	err := cluster.SafeToStop(w.withReservedDown(p.members), cluster.MemberID(member))
	if err != nil && w.plan.Rules.AllowOutage {
		err = nil
		for _, m := range p.members {
			if !m.Healthy && string(m.ID) != member && slices.Contains(w.inRun(p), string(m.ID)) {
				err = fmt.Errorf("%s does not answer, and an outage is allowed for one", m.ID)
			}
		}
	}
	if err != nil {
		w.violate("2: gate %s lets %s go: %v", gate, member, err)
	}
}

// checkDropped checks that p was allowed to remove the turn t from the run. That depends on how far the member's
// upgrade has come, and on whether p is the coordinator or that member. old and now are the run before and after p's
// write.
func (w *world) checkDropped(p *process, old, now runstate.Run, t tracking.Turn) {
	coordinator, own := p.boot == old.Boot, p.m.name == t.Member
	ok, beforeRestart := false, []tracking.State{tracking.Granted, tracking.Claimed, tracking.Prepared}
	releasedAsBusy := now.Lines > old.Lines && now.Log[len(now.Log)-1].Type == decide.LineBusy
	if releasedAsBusy {
		w.seen[busyInUpgrade]++
	}
	switch {
	case now.Status != tracking.Working:
		ok = true // the run ends with all its turns
	case t.State == tracking.Accepted, coordinator && endsInWave(now, t):
		ok = coordinator
	case coordinator && old.Analyzed().Alarm != "" && slices.Contains(beforeRestart, t.State):
		ok = true // an alarm revokes the turns that have no permission to restart
	case t.State == tracking.Granted:
		gone := !slices.ContainsFunc(p.own.members, func(m cluster.Member) bool { return string(m.ID) == t.Member && m.Healthy })
		ok = coordinator && (old.Wish == tracking.Cancel || gone) || own && releasedAsBusy
	case t.State == tracking.Claimed:
		ok = own && (old.Wish == tracking.Cancel || releasedAsBusy)
	case t.State == tracking.Prepared:
		ok = own && (old.Wish == tracking.Cancel || p.transferUnsupported || releasedAsBusy)
	case t.State == tracking.Rejoining:
		ok = coordinator && old.Wish == tracking.Cancel
	}
	if !ok {
		w.violate("11: %s ends the turn of %s, which is %q", p.name, t.Member, t.State)
	}
}

// describe summarizes a change of the run for the event log.
func describe(old, now runstate.Run) string {
	s := describeRestart(old.Restart, now.Restart)
	if old.ID != now.ID || old.Status != now.Status || old.Wish != now.Wish {
		s += fmt.Sprintf("%s %q %s; ", now.ID, now.Status, now.Wish)
	}
	if old.Takeover != now.Takeover {
		s += fmt.Sprintf("takeover %d by %s; ", now.Takeover, now.Leader)
	}
	for _, t := range now.Turns {
		asks := ""
		if t.Asked != "" && t.Asked != t.Answer {
			asks = " asks"
		}
		if t.Waiting != nil {
			asks += " (" + t.Waiting.Reason + ")"
		}
		s += fmt.Sprintf("%s %s/%d%s; ", t.Member, t.State, t.Attempt, asks)
	}
	if now.Waiting != nil {
		s += fmt.Sprintf("waits (%s %s %s); ", now.Waiting.Gate, now.Waiting.Reason, now.Waiting.Member)
	}
	for _, l := range now.Log {
		if old.ID != now.ID || l.Seq > old.Lines {
			s += fmt.Sprintf("%s %q ", l.Type, l.Text)
		}
	}
	return s
}
