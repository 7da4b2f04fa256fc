package decide

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// rollout is that of the run. It is read from the run and not from the plan, which only the leader has.
func (v View) rollout() tracking.Rollout { return v.Run.Rules.Rollout }

// InWaves reports whether the run may have several turns in flight.
func (v View) InWaves() bool { return v.rollout().Waves != "" }

// wave is how far the run has come, without what an earlier version has carried over from another run.
func (v View) wave() tracking.Wave {
	if v.Run.Wave.Of != v.Run.ID {
		return tracking.Wave{Of: v.Run.ID}
	}
	return v.Run.Wave
}

// endInWave notes in r that a turn of the present wave has ended with a result.
func (v View) endInWave(r *tracking.Run) {
	if v.wave().Number > 0 {
		r.Wave.Ended++
	}
}

// holdsQuorum reports whether others depend on the vote of a member.
func (v View) holdsQuorum(id string) bool {
	m, _ := v.MemberOf(id)
	return v.neededForQuorum(m)
}

func (v View) neededForQuorum(m cluster.Member) bool {
	return !v.Fleet && m.Voter && m.MinAvailable == 0
}

// needsExclusiveTurn reports whether a member has its turn with no other in flight.
func (v View) needsExclusiveTurn(id string) bool {
	m, _ := v.MemberOf(id)
	return v.isExclusive(m)
}

// isExclusive is goesAlone without the search, for loops over all members.
func (v View) isExclusive(m cluster.Member) bool { return m.Leader || v.neededForQuorum(m) }

// waveCapacity is how many turns the present wave can still take now. A turn that ends without a result, as that of
// a member that leaves, frees its place for another member.
func (v View) waveCapacity() int {
	turns, w := v.Run.Turns, v.wave()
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

// serialReason says why the run grants one turn at a time in spite of its waves; "" if it need not. A program
// from before waves starves in them, and takes the end of a run for its acceptance.
func (v View) serialReason() string {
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

// RunsWithoutWaves names a participant whose running program does not know waves; "" if there is none.
func (v View) RunsWithoutWaves() string {
	for _, m := range v.Participants() {
		switch id, r := string(m.ID), v.Reports[string(m.ID)]; {
		case id == v.Self, supports(r, FeatureWaves):
		case v.Fleet && (!m.Healthy || r.Boot == ""): // it gets no turn
		case r.Version == "":
			return id + " has not reported its version"
		default:
			return id + " runs " + r.Version + ", which does not support waves"
		}
	}
	return ""
}

// grantAmong gives as many of due their turns as the wave and the gates allow, in one swap. They are in
// the order of their turns; later members follow them, and done of all have had theirs.
func (v View) grantAmong(due []string, later, done, all int) Step {
	if s := v.holdForAlarm(); s.Do != ActNothing {
		return s
	}
	most, serial := rollout.MaxInFlight, ""
	if n := v.Run.Rules.PauseAfter; n > 0 {
		if most = n - v.countUpgraded(v.Participants()); most <= 0 {
			return v.pauseAfter(n)
		}
	}
	if v.InWaves() {
		if serial = v.serialReason(); serial != "" {
			most = 1
		}
	}
	free, busy := v.withoutBusy(due)
	due, later = v.byFitness(v.byZone(v.deferredLast(free))), later+len(due)-len(free)
	due, extends := v.nextCanary(due)
	var refused *tracking.Waiting
	granted, through, lines := false, 0, v.Run.Lines
	for i, id := range due {
		inFlight := len(v.Run.Turns)
		if inFlight > 0 && (inFlight >= most || v.waveCapacity() <= 0 || v.needsExclusiveTurn(id) || v.Run.Lines-lines >= maxLinesPerSwap) {
			break
		}
		if refused != nil && (!v.Fleet || !v.outage().down[id]) { // one that does not serve may still be spared
			continue
		}
		if w := v.admissionGate(id); w != nil {
			refused = cmp.Or(refused, w)
			continue
		}
		r := v.Draft()
		if !granted && (!v.Fleet || noTurnGranted(r) && r.RetryOf == "") { // later, new machines may run any version
			r.Ran = v.historyWith(v.sharedVersion(v.participantIDs()))
		}
		if extends && !granted {
			r.Wave.Size++
			r.Add(v.Now, "", "wave.extended", "wave 1 goes on, since no member with client traffic has been judged yet")
		} else {
			v.beginWave(&r, id, len(due)+later, all, serial)
		}
		v.grantTo(&r, id, done+inFlight+len(v.wave().Failed), all)
		v.Run, granted, through = r, true, i+1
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

// beginWave notes in r that the next wave begins with the member first, if the one before has ended. So many
// of all members are due. serial is oneByOne.
func (v View) beginWave(r *tracking.Run, first string, due, all int, serial string) {
	w, last := v.wave(), v.isLeader(first)
	if v.rollout() == (tracking.Rollout{}) || len(r.Turns) > 0 || w.Ended < w.Size && !(last && w.Ended > 0) {
		return
	}
	w.Number++
	if w.Size, w.Ended = rollout.Size(v.rollout(), w.Number, all), 0; last {
		w.Size = 1
	}
	if r.Wave = w; !v.InWaves() {
		return
	}
	text := fmt.Sprintf("wave %d: %s", w.Number, humanize.Count(min(w.Size, due), "member", "members"))
	switch {
	case last && !v.Alone():
		text = fmt.Sprintf("wave %d: the leader", w.Number)
	case serial != "":
		text += "; one at a time, since " + serial
	case w.Number == 1:
		text += ", the canary"
	}
	r.Add(v.Now, "", "wave.started", text)
}

// grantTo gives the member next its turn in r; so many of all have had theirs before.
func (v View) grantTo(r *tracking.Run, next string, before, all int) {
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

// byZone returns due in the order of their zones, if the run goes by zone. The zone that was begun comes first.
// Members that go alone keep their place at the end.
func (v View) byZone(due []string) []string {
	if !v.rollout().ByZone {
		return due
	}
	begun, zones := v.Reports[v.Run.LastMember].Zone, map[string][]string{}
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
	slices.SortFunc(names, strings.Compare)
	sorted := zones[begun]
	for _, zone := range names {
		sorted = append(sorted, zones[zone]...)
	}
	return append(sorted, last...)
}

// A member of a large fleet hears of its grant with its next heartbeat, and those grow apart with the fleet:
// 42 seconds with 10,000 members over PostgreSQL. So the run names those who come next, a share of all.
const (
	announceFrom  = 300 // members
	announceShare = 40  // one in so many
)

// announce names the first of waiting in r.
func (v View) announce(r *tracking.Run, waiting []string) {
	if n := len(v.Members); v.Fleet && v.InWaves() && n > announceFrom {
		r.Wave.Next = slices.Clone(waiting[:min(len(waiting), n/announceShare)])
	}
}

// ComesNext reports whether the run has announced the turn of the local member.
func (v View) ComesNext() bool {
	return v.Run.Status == tracking.Working && v.Run.Wish == tracking.Go && slices.Contains(v.wave().Next, v.Self)
}
