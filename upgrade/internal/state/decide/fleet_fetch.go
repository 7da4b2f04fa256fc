package decide

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// Fetching by wave: a member of a fleet fetches the release only once the leader admits it in Run.Fetch. The leader
// keeps the next members in the order of the turns admitted, and replaces those that have run their checks.

// The leader admits one in fetchShare members at a time, and at least minFetchWindow. A member hears of that with its
// next heartbeat, whose interval grows with the fleet, so a smaller window would leave the link idle.
const (
	fetchShare     = 40
	minFetchWindow = 8
)

// FetchesByWave reports whether the release on record was staged that way, and is not installed yet.
func (v View) FetchesByWave() bool {
	r := v.Run
	return v.Fleet && r.Fetch.Of != "" && r.Fetch.Of == r.ID && (UnderWay(r) || r.Status == tracking.Failed)
}

// CannotFetchByWave says why a release has to be staged on all members; "" if it need not. It needs the reports.
func (v View) CannotFetchByWave() string {
	if !v.Fleet {
		return "only a fleet can fetch by wave"
	}
	for _, m := range v.Members {
		id := string(m.ID)
		if r := v.Reports[id]; id != v.Self && r.Boot != "" && !supports(r, FeatureFetchByWave) {
			return id + " runs " + r.Version + ", which cannot fetch by wave"
		}
	}
	return ""
}

// StagedInStore returns the run of v once the fleet's store has the archive; nil unless the run waits for that.
func (v View) StagedInStore() *tracking.Run {
	if !v.FetchesByWave() || v.Run.Status != tracking.Staging {
		return nil
	}
	r := v.Draft()
	r.Status, r.Phase, r.Staged = tracking.Staged, "", v.Now
	r.Add(v.Now, "", "run.staged", fmt.Sprintf("staged %s in the fleet's store, members fetch it by wave; %s",
		Title(r.Archive), signedBy(r.Archive)))
	return &r
}

// defersFetch reports whether the local member neither fetches nor checks the release yet. A member that has begun
// goes on. So do all under a leader without the feature, which admits nobody and does not update Fetch.Takeover.
func (v View) defersFetch() bool {
	r := v.Run
	return v.FetchesByWave() && r.Fetch.Takeover == r.Takeover && !slices.Contains(r.Fetch.Members, v.Self) &&
		r.Turn(v.Self) == nil && v.Local.Holds != r.Archive.Sums && !v.Local.Lost
}

// fetchWindow returns how many members may fetch at a time. It admits only the first wave until a member of that wave
// has restarted or the run is held up.
func (v View) fetchWindow() int {
	window, turns := max(minFetchWindow, len(v.Members)/fetchShare), v.Run.Turns
	rejoins := slices.ContainsFunc(turns, func(t tracking.Turn) bool { return t.State == tracking.Rejoining })
	heldUp := v.Run.Waiting != nil || v.Local.Led >= v.fleetSkipTimeout()
	if w := v.wave(); rejoins || w.Number > 1 || w.Ended > 0 || heldUp {
		return window
	}
	return min(window, rollout.Size(v.rollout(), 1, len(v.Members))-len(turns))
}

// upcoming returns the members whose turn is still to come, in the order of those turns.
func (v View) upcoming() []string {
	var ids, leader []string
	engaged := v.inTurnOrFailed()
	for _, m := range v.Participants() {
		switch id := string(m.ID); {
		case engaged[id] || v.reachedTarget(id) || v.skipReason(m) != "":
		case m.Leader:
			leader = []string{id}
		default:
			ids = append(ids, id)
		}
	}
	return append(v.byZone(v.deferredLast(ids)), leader...)
}

// admitFetches returns the swap that admits the next members; the step is zero if that is not due. It waits until a
// quarter of the window is free, since each swap may conflict with those of the turns.
func (v View) admitFetches() Step {
	if !v.FetchesByWave() || v.Run.Wish != tracking.Go || v.Run.Fleet.Halted != "" {
		return Step{}
	}
	window, admitted := v.fetchWindow(), v.Run.Fetch.Members
	if busy := len(slices.DeleteFunc(slices.Clone(admitted), v.doneFetching)); window-busy < max(1, window/4) {
		return Step{}
	}
	var next []string
	for i, id := range v.upcoming() {
		if len(next) == window || window < minFetchWindow && i == window { // nobody behind the first wave
			break
		}
		if v.checkResult(id) == nil {
			next = append(next, id)
		}
	}
	if !slices.ContainsFunc(next, func(id string) bool { return !slices.Contains(admitted, id) }) {
		return Step{}
	}
	r := v.Draft()
	r.Waiting, r.Fetch.Members = v.Run.Waiting, next
	return writeRun(r)
}

// doneFetching reports whether the run no longer waits for the checks of a member that it has admitted.
func (v View) doneFetching(id string) bool {
	m, member := v.MemberOf(id)
	return !member || !v.Unsaid(id) || v.skipReason(m) != ""
}

// grantFetched is grantAmong, without those of due that would overtake a window of members that have yet to fetch,
// or one such member of an earlier zone.
func (v View) grantFetched(due []string, done, all int) Step {
	if !v.FetchesByWave() || v.isLeader(due[len(due)-1]) {
		return v.grantAmong(due, 0, done, all)
	}
	upcoming, window := slices.DeleteFunc(v.upcoming(), v.isLeader), v.fetchWindow()
	var ready, awaited []string
	for _, id := range upcoming {
		if len(awaited) > 0 && (len(awaited) >= window || v.rollout().ByZone && v.zoneOf(id) != v.zoneOf(awaited[0])) {
			break
		}
		if v.checkResult(id) == nil {
			awaited = append(awaited, id)
		} else {
			ready = append(ready, id)
		}
	}
	return v.grantAmong(ready, len(upcoming)-len(ready), done, all)
}

// downloads reports whether a member has neither got the release nor failed to get it.
func (v View) downloads(id string) bool {
	r := v.Reports[id]
	return !v.Holds(r) && (r.Lacks == nil || r.Lacks.Run != v.Run.ID)
}

// fetchLimit is how long the run waits for an admitted member: see Timers.observeFetches.
func (v View) fetchLimit(id string) time.Duration {
	if v.downloads(id) {
		return max(v.fleetSkipTimeout(), v.Plan.Rules.MemberTimeout/4)
	}
	return v.fleetSkipTimeout()
}

// awaitsDownload reports whether a run that fetches by wave still waits for a member without checks.
func (v View) awaitsDownload(id string) bool {
	return v.FetchesByWave() && v.Local.Waits[id] < v.fetchLimit(id)
}

// observeFetches times the admitted members. A member may be queued behind the others, so its time starts over
// whenever fewer members than ever before lack their checks. Once it has the release or has failed to get it, its
// time starts over for the last time. A member whose time is up keeps its timer, and so is not admitted again.
func (t *Timers) observeFetches(now time.Time, v *View) {
	if unchecked := len(memberIDsWhere(v.Members, v.Unsaid)); unchecked < t.fewest || t.fewestOf != v.Run.ID {
		t.fewest, t.fewestOf = unchecked, v.Run.ID
	}
	admitted, queued := v.Run.Fetch.Members, fmt.Sprint(v.Run.ID, " ", t.fewest)
	maps.DeleteFunc(t.waits, func(id string, w stopwatch) bool {
		keeps := strings.HasPrefix(w.value, v.Run.ID) && v.Unsaid(id) &&
			(now.Sub(w.since) >= v.fetchLimit(id) || slices.Contains(admitted, id))
		return id != "" && !keeps
	})
	for _, id := range admitted {
		switch w, timed := t.waits[id]; {
		case !v.Unsaid(id), w.value == v.Run.ID:
		case !v.downloads(id):
			t.waits.track(now, id, v.Run.ID)
		case !timed || now.Sub(w.since) < v.fetchLimit(id):
			t.waits.track(now, id, queued)
		}
	}
}
