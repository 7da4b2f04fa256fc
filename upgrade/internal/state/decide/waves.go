package decide

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/stable"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// This file grants turns in waves; docs/reference/waves.md has the rules for operators. Run.Wave counts the turns of
// the current wave that have ended with a result. A member that leaves is therefore replaced, and turns that an older
// library version accepted only make a wave longer.
//
//   - Turns are concurrent only while every participant reports that its running and target binaries support waves.
//   - While turns are active, the run does not wait at the admission gate, pause for PauseAfter, or fail because of a
//     member without a turn.

// rollout returns the run's wave sizes and limits. They come from the run, because only the leader reads the plan.
func (v *View) rollout() tracking.Rollout { return v.Run.Rules.Rollout }

// InWaves reports whether the run may have several turns in flight.
func (v *View) InWaves() bool { return v.rollout().Waves != "" }

// wave returns the run's wave progress. It ignores a value that an older library version carried over from another run.
func (v *View) wave() tracking.Wave {
	if v.Run.Wave.Of != v.Run.ID {
		return tracking.Wave{Of: v.Run.ID}
	}
	return v.Run.Wave
}

// endInWave counts one more accepted or failed turn in the current wave of r, if the run has waves. A wave is a batch
// of members, and the next one begins when the count reaches its size.
func (v *View) endInWave(r *tracking.Run) {
	if v.wave().Number > 0 {
		r.Wave.Ended++
	}
}

// holdsQuorum reports whether member id is a voter in a cluster that needs a quorum.
func (v *View) holdsQuorum(id string) bool {
	m, _ := v.MemberOf(id)
	return v.neededForQuorum(m)
}

// neededForQuorum reports whether m is a voter in a cluster that needs a quorum, rather than a configured minimum of
// members.
func (v *View) neededForQuorum(m cluster.Member) bool {
	return !v.Fleet && m.Voter && m.MinAvailable == 0
}

// needsExclusiveTurn reports whether no other turn may be active during that of member id. See isExclusive.
func (v *View) needsExclusiveTurn(id string) bool {
	m, _ := v.MemberOf(id)
	return v.isExclusive(m)
}

// isExclusive reports whether no other turn may be active during that of m, because m is the leader or counts toward a
// quorum.
func (v *View) isExclusive(m cluster.Member) bool { return m.Leader || v.neededForQuorum(m) }

// waveCapacity returns how many more turns the current wave can take now. A turn that ends without a result, as when
// its member leaves, frees its place.
func (v *View) waveCapacity() int {
	turns := v.Run.Turns
	w := v.wave()
	if !v.InWaves() {
		return 1 - len(turns)
	}
	open := 0
	for _, t := range turns {
		switch {
		case t.State == tracking.TurnFailed, v.needsExclusiveTurn(t.Member):
			return 0
		case t.State != tracking.Accepted:
			open++
		}
	}
	return min(w.Size-w.Ended-open, rollout.MaxInFlight-len(turns))
}

// serialReason returns why the run must grant one turn at a time despite its waves, or "" if it need not. A binary
// without wave support would starve among concurrent turns, and treats the end of a run as its acceptance.
func (v *View) serialReason() string {
	if why := v.RunsWithoutWaves(); why != "" {
		return why
	}
	for _, m := range v.Participants() {
		if c := v.checkResult(string(m.ID)); c != nil && c.Text == "" && !c.Waves {
			return string(m.ID) + " changes from or to a binary that does not support waves"
		}
	}
	return ""
}

// RunsWithoutWaves returns a message that names a participant whose running binary is not known to support waves, or ""
// if there is none.
func (v *View) RunsWithoutWaves() string {
	for _, m := range v.Participants() {
		switch id, r := string(m.ID), v.Reports[string(m.ID)]; {
		case id == v.Self, supports(r, features.Waves):
		case v.Fleet && (!m.Healthy || r.Boot == ""): // it gets no turn
		case r.Version == "":
			return id + " has not reported its version"
		default:
			return id + " runs " + r.Version + ", which does not support waves"
		}
	}
	return ""
}

// grantAmong grants turns to as many members of due as the wave and the admission gate allow, in one write. due is in
// turn order. later is the number of members that follow those in due, done the number that are finished, and all the
// total.
func (v View) grantAmong(due []string, later, done, all int) Step {
	if s := v.holdForAlarm(); s.Do != ActNothing {
		return s
	}
	most := rollout.MaxInFlight
	serial := ""
	if n := v.Run.Rules.PauseAfter; n > 0 {
		most = n - v.countUpgraded(v.Participants())
		if most <= 0 {
			return v.pauseAfter(n)
		}
	}
	if v.InWaves() {
		serial = v.serialReason()
		if serial != "" {
			most = 1
		}
	}
	free, busy := v.withoutBusy(due)
	due, later = v.byFitness(v.byZone(v.deferredLast(free))), later+len(due)-len(free)
	due, extends := v.nextCanary(due)
	var refused *tracking.Waiting
	granted := false
	through := 0
	lines := v.Run.Lines
	for i, id := range due {
		inFlight := len(v.Run.Turns)
		if inFlight > 0 && (inFlight >= most || v.waveCapacity() <= 0 || v.needsExclusiveTurn(id) || v.Run.Lines-lines >= maxLinesPerSwap) {
			break
		}
		if refused != nil && (!v.Fleet || !v.outage().down[id]) { // a member that is already down may still pass
			continue
		}
		if w := v.admissionGate(id); w != nil {
			refused = cmp.Or(refused, w)
			continue
		}
		r := v.Draft()
		if !granted && (!v.Fleet || noTurnGranted(&r) && r.RetryOf == "") { // later, new machines may run any version
			r.Ran = v.historyWith(v.sharedVersion(v.participantIDs()))
		}
		if extends && !granted {
			r.Wave.Size++
			r.Add(v.Now, "", "wave.extended", "wave 1 goes on, since no member with client traffic has been judged yet")
		} else {
			v.beginWave(&r, id, len(due)+later, all, serial)
		}
		v.grantTo(&r, id, done+inFlight+len(v.wave().Failed), all)
		v.Run = r
		granted = true
		through = i + 1
	}
	switch {
	case granted:
		v.announce(&v.Run, due[through:])
		return writeRun(v.Run)
	case refused != nil:
		return v.waitForAdmission(refused)
	case busy != nil && len(v.Run.Turns) == 0:
		return v.recordWait(busy)
	}
	return Step{}
}

// beginWave starts the next wave in r with the member first, if the previous wave has ended. due is the number of
// remaining members, all the total, and serial the result of serialReason.
func (v *View) beginWave(r *tracking.Run, first string, due, all int, serial string) {
	w := v.wave()
	last := v.isLeader(first)
	if v.rollout() == (tracking.Rollout{}) || len(r.Turns) > 0 || w.Ended < w.Size && !(last && w.Ended > 0) {
		return
	}
	w.Number++
	w.Size = rollout.Size(v.rollout(), w.Number, all)
	w.Ended = 0
	if last {
		w.Size = 1
	}
	r.Wave = w
	if !v.InWaves() {
		return
	}
	text := fmt.Sprintf("wave %d: %s", w.Number, humanize.Count(min(w.Size, due), "member", "members"))
	switch {
	case last && !v.Standalone():
		text = fmt.Sprintf("wave %d: the leader", w.Number)
	case serial != "":
		text += "; one at a time, since " + serial
	case w.Number == 1:
		text += ", the canary"
	}
	r.Add(v.Now, "", "wave.started", text)
}

// grantTo adds a turn for the member next to r. before is the number of members that went earlier, and all the total.
func (v *View) grantTo(r *tracking.Run, next string, before, all int) {
	if v.Fleet {
		v.noteGrant(&r.Fleet, v.runningVersion(next))
	}
	r.Turns = append(r.Turns, tracking.Turn{
		Member: next, Addr: v.Addr(next), Attempt: 1, State: tracking.Granted, Since: v.Now, Began: v.Now,
		Budget: v.Plan.Rules.MemberTimeout, Digest: v.checkResult(next).Target, From: v.Reports[next].Version, Zone: v.Reports[next].Zone,
		Canary: before+1 < all && v.Run.Kind != tracking.KindRollback && v.isCanary(*r), Yields: true,
	})
	text := fmt.Sprintf("has its turn (%d of %d)", before+1, all)
	r.LastMember, r.LastAddr, r.LastState = next, v.Addr(next), text
	r.Add(v.Now, next, "member.granted", text)
	v.beginLeaderTrial(r, next)
}

// byZone sorts due by zone if Rollout.ByZone is set, beginning with the zone in progress. Members that need an
// exclusive turn stay at the end.
func (v *View) byZone(due []string) []string {
	if !v.rollout().ByZone {
		return due
	}
	begun := v.Reports[v.Run.LastMember].Zone
	zones := map[string][]string{}
	if len(v.Run.Turns) > 0 {
		begun = v.Run.Turns[0].Zone
	}
	exclusive := map[string]bool{}
	for _, m := range v.Members {
		if v.isExclusive(m) {
			exclusive[string(m.ID)] = true
		}
	}
	var names, last []string
	for _, id := range due {
		if exclusive[id] {
			last = append(last, id)
			continue
		}
		zone := v.Reports[id].Zone
		if zones[zone] == nil && zone != begun {
			names = append(names, zone)
		}
		zones[zone] = append(zones[zone], id)
	}
	stable.Sort(names, strings.Compare)
	sorted := zones[begun]
	for _, zone := range names {
		sorted = append(sorted, zones[zone]...)
	}
	return append(sorted, last...)
}

// A fleet member learns of its grant with its next heartbeat, whose interval grows with the fleet: it is 42 seconds for
// 10,000 members on PostgreSQL. A large fleet's run therefore announces the next members in advance.
const (
	announceFrom  = 300 // only in fleets with more members than this
	announceShare = 40  // one member in this many is announced
)

// announce lists the first members of waiting in r.Wave.Next, so that in a large fleet they can poll for their grants.
func (v View) announce(r *tracking.Run, waiting []string) {
	if n := len(v.Members); v.Fleet && v.InWaves() && n > announceFrom {
		r.Wave.Next = slices.Clone(waiting[:min(len(waiting), n/announceShare)])
	}
}

// ComesNext reports whether the run lists the local member among those that will soon get a turn. Such a member polls
// for its grant, rather than waiting for its next heartbeat.
func (v *View) ComesNext() bool {
	return v.Run.Status == tracking.Working && v.Run.Wish == tracking.Go && slices.Contains(v.wave().Next, v.Self)
}
