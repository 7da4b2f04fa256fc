package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// The invariants of a simulated fleet, numbered as in the state search of package decide:
//
//	F1  no member restarts for a turn without a permission, or while another is on trial in its own turn
//	F2  a permission to restart leaves MinAvailable members that send heartbeats and are not on trial
//	F3  while a member has not completed the trial of its turn, no other gets a turn and the run does not finish;
//	    a rollback continues past a member that is lost
//	F4  a run fails only because of a member in its turn, because too few serve, or because the backend lost commits
//	F5  at most MaxCatchingUp members have a slot, and no member that serves catches up without one
//	F6  no slot is granted while a run is in progress
//	F7  no turn, permission or slot is granted while the fleet is halted, or by a member that knows of lost commits
//	F8  a finished run sets the target, which is not a faulty release
//	F9  in the end each live member runs the target or correctly reports why not, and nothing is left over; the
//	    target may also be a release whose finished rollback the backend has lost
//	F10 no member gets a turn to install a binary that is too old for the shared data
//	F11 no swap lowers that limit

// watch holds the history that the checks need.
type watch struct {
	losses int       // how often the backend has lost commits
	lostAt time.Time // the time of the last loss

	rollbacks     []runstate.Run // the rollbacks that have finished, as of their end
	lostRollbacks []string       // the versions that those have left whose end was lost
}

// rewind notes that the record has reverted to run, and so knows nothing of later restarts.
func (f *fleetSim) rewind(run runstate.Run) {
	f.run, f.lostAt = run, time.Now()
	f.losses++
	for _, finished := range f.rollbacks {
		if finished.Rev > run.Rev {
			f.lostRollbacks = append(f.lostRollbacks, finished.From)
		}
	}
	for _, s := range f.servers {
		if t := run.Turn(s.id); t == nil || !inTrial(*t) {
			s.owes = ""
		}
		s.mayStop = situation.Holder(run.Restart) == s.id && s.mayStop
	}
}

// unsure reports whether members may still act on commits that were lost.
func (f *fleetSim) unsure() bool {
	return f.losses > 0 && time.Since(f.lostAt) < 2*fleetEvict+fleetTrial
}

// swapped checks a write of the run by p.
func (f *fleetSim) swapped(p *fleetProcess, value []byte) {
	now, err := runstate.DecodeRun(value)
	if err != nil {
		f.violate("%s writes a run that cannot be read: %w", p.s.id, err)
	}
	old := f.run
	f.log.add(p.s.id, "%sslots %v", describe(old, now), now.Fleet.CatchingUp)
	if p.knows > old.Rev && now.Fleet.Halted == "" {
		f.violate("F7: %s has written revision %d, and writes over %d without halting the fleet", p.s.id, p.knows, old.Rev)
	}
	if now.Fleet.Halted != "" && old.Fleet.Halted == "" {
		f.seen["the fleet is halted"]++
	}
	if id := now.Wave.Lost; id != "" && old.Turn(id) != nil && now.Turn(id) == nil && inTrial(*old.Turn(id)) {
		if now.Kind != tracking.KindRollback {
			f.violate("F3: an upgrade continues past %s", id)
		}
		f.server(id).owes = ""
		f.seen["a rollback continues past a lost member"]++
	}
	if f.waves != nil {
		f.checkWaves(p, old, now)
	}
	if now.Fleet.Oldest < old.Fleet.Oldest && f.losses == 0 {
		f.violate("F11: the limit of the shared data falls from %q to %q", old.Fleet.Oldest, now.Fleet.Oldest)
	}
	f.checkTurns(p, old, now)
	f.checkSlots(old, now)
	f.checkMaintenance(p, old, now)
	if old.Status != now.Status && old.ID == now.ID {
		f.checkEnd(old, now)
	}
	f.run, p.knows = now, now.Rev
	if f.onSwap != nil {
		f.onSwap()
	}
	select {
	case f.moved <- struct{}{}:
	default:
	}
}

// checkWaves replaces F1 and F3 for a run with waves, except at its end.
func (f *fleetSim) checkWaves(p *fleetProcess, old, now runstate.Run) {
	if err := f.waves.swapped(old, now, p.views); err != nil {
		f.violate("%w", err)
	}
	for _, id := range f.waves.faultyMembers(old, now) {
		f.server(id).faulty = true
	}
	f.waves.strikeFleet(f, p, now)
	for _, id := range f.waves.failed {
		f.server(id).owes = ""
	}
}

func (f *fleetSim) checkTurns(p *fleetProcess, old, now runstate.Run) {
	for _, t := range now.Turns {
		before := old.Turn(t.Member)
		granted := before == nil && t.State != tracking.TurnFailed // a late failure is recorded as a new turn
		permitted := t.State == tracking.Restarting && (before == nil || before.State != t.State)
		if (granted || permitted) && now.Fleet.Halted != "" {
			f.violate("F7: %s is %s while the fleet is halted", t.Member, t.State)
		}
		if granted && now.Kind == tracking.KindRollback && now.Archive.Version < now.Fleet.Oldest {
			f.violate("F10: %s gets a turn into %s, and the data need %s", t.Member, now.Archive.Version, now.Fleet.Oldest)
		}
		if s := f.owing(now); granted && s != nil && f.waves == nil {
			f.violate("F3: %s gets a turn, and the trial of %s has not ended", t.Member, s.id)
		}
		mustSpare := permitted && !now.Rules.AllowOutage // only an operator who follows the advice allows an outage
		if mustSpare && !f.unsure() && !slices.ContainsFunc(p.views, func(v []cluster.Member) bool { return f.spares(v, t.Member) }) {
			f.violate("F2: %s may restart, and too few others serve: %+v", t.Member, p.views[len(p.views)-1])
		}
		if t.State == tracking.Accepted {
			f.server(t.Member).owes = ""
		}
	}
	if p.s.gone && p.s.owes != "" && now.Turn(p.s.id) == nil {
		p.s.owes = ""
		f.seen["a member says goodbye on trial"]++
	}
}

// owing returns the server that has restarted in run, and was not accepted; nil if there is none.
func (f *fleetSim) owing(run runstate.Run) *server {
	return cmp.Or(f.serversWhere(func(s *server) bool { return s.owes == run.ID })...)
}

// spares reports whether enough members of view serve beside id. One with a bad or outdated release is always spared.
func (f *fleetSim) spares(view []cluster.Member, id string) bool {
	serving := 0
	for _, m := range view {
		s := f.server(string(m.ID))
		staysUp := s.id != id && m.Healthy && !s.mayStop
		if staysUp && (s.gone || !s.trial && s.Version() != f.bad) {
			serving++
		}
	}
	runs := f.server(id).Version()
	return serving >= f.needed.of(len(view)) || runs == f.bad || runs < f.run.Fleet.Oldest
}

func (f *fleetSim) checkSlots(old, now runstate.Run) {
	slots := now.Fleet.CatchingUp
	switch i := slices.IndexFunc(slots, func(id string) bool { return !slices.Contains(old.Fleet.CatchingUp, id) }); {
	case i < 0:
	case len(slots) > decide.MaxCatchingUp:
		f.violate("F5: %v have a slot", slots)
	case now.Status == tracking.Working:
		f.violate("F6: %s gets a slot while a run works", slots[i])
	case now.Fleet.Halted != "":
		f.violate("F7: %s gets a slot while the fleet is halted", slots[i])
	case len(slots) == decide.MaxCatchingUp:
		f.seen["all slots are taken"]++
	}
}

// checkRestart checks that s may restart with another binary.
func (f *fleetSim) checkRestart(s *server) {
	switch t := f.run.Turn(s.id); {
	case t != nil && t.State == tracking.Restarting:
		if other := f.owing(f.run); other != nil && other != s && f.waves == nil {
			f.violate("F1: %s restarts, and the trial of %s has not ended", s.id, other.id)
		}
		s.owes = f.run.ID
		f.note(s.id, "restarts in its turn")
	case slices.Contains(f.run.Fleet.CatchingUp, s.id) && s.Version() < s.proc.version:
		f.note(s.id, "goes back by itself")
	case slices.Contains(f.run.Fleet.CatchingUp, s.id):
		f.note(s.id, "catches up")
	case t == nil && s.Version() == f.run.Fleet.Target.Version &&
		(s.proc.version < f.run.Fleet.Oldest || s.proc.version == f.bad):
		f.note(s.id, "catches up while it does not serve")
	case !f.unsure():
		f.violate("F1, F5: %s restarts without a permission or a slot", s.id)
	}
}

// checkEnd checks a change of the run's status.
func (f *fleetSim) checkEnd(old, now runstate.Run) {
	switch now.Status {
	case tracking.Finished:
		f.seen["finished: "+now.Kind]++
		if now.Kind == tracking.KindRollback {
			f.rollbacks = append(f.rollbacks, now)
		}
		if s := f.owing(now); s != nil {
			f.violate("F3: the run finishes, and the trial of %s has not ended", s.id)
		}
		if to := now.Fleet.Target.Version; to != now.Archive.Version || to == f.bad {
			f.violate("F8: the run to %s has finished, the target is %q, and the bad release %q", now.Archive.Version, to, f.bad)
		}
		if strings.Contains(now.FinalState, "skipped") {
			f.seen["a member is passed over"]++
		}
	case tracking.Failed:
		f.seen["failed: "+now.Reason]++
		if !f.replaced && !f.mayFail(old, now) { // a follower may cancel
			f.violate("F4: the run has failed for %s: %s", now.Reason, now.FinalState)
		}
	}
}

// mayFail reports whether there is a cause for the failure of old.
func (f *fleetSim) mayFail(old, now runstate.Run) bool {
	t, tooFew := old.Turn(now.FailedMember), old.Waiting != nil && old.Waiting.Reason == reasons.QuorumAtRisk
	switch now.Reason {
	case reasons.RecordRestored:
		return f.losses > 0
	case reasons.ArchiveLost:
		return !f.server(now.FailedMember).answers() || f.losses > 0
	case reasons.QuorumAtRisk:
		return tooFew
	case reasons.MemberTimeout:
		return t != nil && (inTrial(*t) || tooFew)
	}
	return t != nil && (inTrial(*t) || t.State == tracking.TurnFailed)
}

// settled returns nil if the fleet has reached its final state after the faults, or else an error that names what is
// missing.
func (f *fleetSim) settled() error {
	r, living := f.run, f.serversWhere(func(s *server) bool { return !s.gone })
	if r.Status == tracking.Working || r.Status == tracking.Staging || r.Fleet.Halted != "" {
		return fmt.Errorf("F9: run %s is %q, halted: %q", r.ID, r.Status, r.Fleet.Halted)
	}
	if r.Restart.InProgress() {
		return fmt.Errorf("F9: %s", describeRestart(r.Restart, r.Restart))
	}
	var wrong error
	for _, s := range living {
		switch p := s.proc; {
		case p == nil || s.trial || p.drained > 0 || slices.Contains(r.Fleet.CatchingUp, s.id):
			wrong = errors.Join(wrong, fmt.Errorf("F9: %s is down, on trial or drained, or has a slot", s.id))
		case p.version == f.bad:
			wrong = errors.Join(wrong, fmt.Errorf("F9: %s stays with the bad release", s.id))
		case len(p.views) == 0 || len(p.views[len(p.views)-1]) != len(living):
			wrong = errors.Join(wrong, fmt.Errorf("F9: %s does not see %d members", s.id, len(living)))
		case len(living) > f.needed.of(len(living)):
			wrong = errors.Join(wrong, f.onTarget(s))
		}
	}
	return wrong
}

const staysAfterLostRollback = "a member stays away from a release whose rollback was lost"

// onTarget returns nil if s runs the target, or has a reason not to that it states in its report.
func (f *fleetSim) onTarget(s *server) error {
	state, runs := f.run.Fleet, s.proc.version
	to := cmp.Or(state.Target.Version, versions[0])
	if runs == to || runs > to && f.losses > 0 { // the run that installed it may have been lost
		return nil
	}
	if runs < to && slices.Contains(f.lostRollbacks, to) { // the members remember what the record has forgotten
		f.seen[staysAfterLostRollback]++
		return nil
	}
	value, _, err := f.backend.Handle().Record().Load(f.t.Context(), runstate.MemberKey(s.id))
	if err != nil {
		return err
	}
	report, err := runstate.DecodeReport(value)
	if err != nil {
		return err
	}
	why := report.Presence.Behind
	if why == "" || !slices.Contains(s.rolledBack, to) && (runs < to || s.hasRun(to) || state.Target.Digest != "" && f.losses == 0) {
		return fmt.Errorf("F9: %s runs %s and not %s, and says %q; it has run %v, and put back %v", s.id, runs, to, why, s.ran, s.rolledBack)
	}
	f.seen["a member says why it is behind"]++
	return nil
}
