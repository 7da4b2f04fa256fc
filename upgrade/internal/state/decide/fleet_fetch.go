package decide

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// When a fleet fetches by wave, a member downloads and checks the release only once the leader admits it in Run.Fetch.
// The leader admits a window of members in turn order, and replaces those that have run their checks. The mode is
// chosen at upload and stored in Run.Fetch, because older library versions preserve that field but erase
// Rollout.FetchByWave.
//
//   - A member without the feature fetches at once. Under a leader without it, all members do, and slow ones are
//     skipped.
//   - A member that awaits admission is not timed. An admitted member is skipped [SkipTimeout] after its download
//     succeeded or failed, or once the downloads have made no progress for a quarter of MemberTimeout.

// The leader admits one in fetchShare members at a time, and at least minFetchWindow. A member hears of that with its
// next heartbeat, whose interval grows with the fleet, so a smaller window would leave the link idle.
const (
	fetchShare     = 40
	minFetchWindow = 8
)

// FetchesByWave reports whether the current release was staged to be downloaded wave by wave, and is not fully
// installed yet.
//
//go:noinline
func (v *View) FetchesByWave() bool {
	r := v.Run
	return v.Fleet && r.Fetch.Of != "" && r.Fetch.Of == r.ID && (UnderWay(&r) || r.Status == tracking.Failed)
}

// CannotFetchByWave returns why a release must be staged on all members up front, or "" if they can fetch it by wave.
// It needs the reports.
func (v *View) CannotFetchByWave() string {
	if !v.Fleet {
		return "only a fleet can fetch by wave"
	}
	for _, m := range v.Members {
		id := string(m.ID)
		if r := v.Reports[id]; id != v.Self && r.Boot != "" && !supports(r, features.FetchByWave) {
			return id + " runs " + r.Version + ", which cannot fetch by wave"
		}
	}
	return ""
}

// StagedInStore returns the run marked as staged (ready to start), for use once the fleet's shared store has the
// archive. That suffices if members download the release only shortly before their turns (FetchesByWave). It returns
// nil for any other run, or if staging is over.
func (v *View) StagedInStore() *tracking.Run {
	if !v.FetchesByWave() || v.Run.Status != tracking.Staging {
		return nil
	}
	r := v.Draft()
	r.Status = tracking.Staged
	r.Phase = ""
	r.Staged = v.Now
	r.Add(v.Now, "", "run.staged", fmt.Sprintf("staged %s in the fleet's store, members fetch it by wave; %s",
		Title(r.Archive), signedBy(r.Archive)))
	return &r
}

// defersFetch reports whether the local member must await the leader's admission before it fetches and checks the
// release. A member that has begun continues. No member waits under a leader without the feature, which is recognized
// by not updating Fetch.Takeover.
func (v *View) defersFetch() bool {
	r := v.Run
	return v.FetchesByWave() && r.Fetch.Takeover == r.Takeover && !slices.Contains(r.Fetch.Members, v.Self) &&
		r.Turn(v.Self) == nil && v.Local.VerifiedSums != r.Archive.Sums && !v.Local.ArchiveMissing
}

// fetchWindow returns how many members may download the release at a time, if they do so shortly before their turns. At
// first only the canaries (the first wave) may, so that they do not share the bandwidth. The full limit applies once
// one of them has restarted, or the run is held up.
func (v *View) fetchWindow() int {
	window := max(minFetchWindow, len(v.Members)/fetchShare)
	turns := v.Run.Turns
	rejoins := slices.ContainsFunc(turns, func(t tracking.Turn) bool { return t.State == tracking.Rejoining })
	heldUp := v.Run.Waiting != nil || v.Local.CoordinatedFor >= v.fleetSkipTimeout()
	if w := v.wave(); rejoins || w.Number > 1 || w.Ended > 0 || heldUp {
		return window
	}
	return min(window, rollout.Size(v.rollout(), 1, len(v.Members))-len(turns))
}

// upcoming returns the members whose turn is still to come, in the order of those turns.
func (v *View) upcoming() []string {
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

// admitFetches returns the step that lets the next members download the release, or the zero Step if none is due. It
// waits until a quarter of the window is free, since each write may conflict with those of the turns.
func (v *View) admitFetches() Step {
	if !v.FetchesByWave() || v.Run.Wish != tracking.Go || v.Run.Fleet.Halted != "" {
		return Step{}
	}
	window := v.fetchWindow()
	admitted := v.Run.Fetch.Members
	if busy := len(slices.DeleteFunc(slices.Clone(admitted), v.doneFetching)); window-busy < max(1, window/4) {
		return Step{}
	}
	var next []string
	for i, id := range v.upcoming() {
		if len(next) == window || window < minFetchWindow && i == window { // admit no member beyond the first wave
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
	r.Waiting = v.Run.Waiting
	r.Fetch.Members = next
	return writeRun(r)
}

// doneFetching reports whether a member that was allowed to download the release no longer counts toward the limit on
// concurrent downloads: it has reported its checks, has left the fleet, or is skipped.
func (v *View) doneFetching(id string) bool {
	m, member := v.MemberOf(id)
	return !member || !v.AwaitsCheck(id) || v.skipReason(m) != ""
}

// grantFetched grants turns to the members in due, which have downloaded and checked the release. If members download
// it only shortly before their turns, it roughly preserves the planned order: no member overtakes fetchWindow members
// that are still downloading, or one such member of an earlier zone. done and all count the finished members and all
// participants.
func (v *View) grantFetched(due []string, done, all int) Step {
	if !v.FetchesByWave() || v.isLeader(due[len(due)-1]) {
		return v.grantAmong(due, 0, done, all)
	}
	upcoming := slices.DeleteFunc(v.upcoming(), v.isLeader)
	window := v.fetchWindow()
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

// downloads reports whether a member's download of the release has neither succeeded nor failed yet.
func (v *View) downloads(id string) bool {
	r := v.Reports[id]
	return !v.Holds(r) && (r.Lacks == nil || r.Lacks.Run != v.Run.ID)
}

// fetchLimit returns how long the run waits for the download and checks of a member that was admitted to fetch the
// release. See Timers.observeFetches.
func (v *View) fetchLimit(id string) time.Duration {
	if v.downloads(id) {
		return max(v.fleetSkipTimeout(), v.Plan.Rules.MemberTimeout/4)
	}
	return v.fleetSkipTimeout()
}

// awaitsDownload reports whether a run that downloads wave by wave is still waiting for member id to download and check
// the release.
func (v *View) awaitsDownload(id string) bool {
	return v.FetchesByWave() && v.Local.WaitedFor[id] < v.fetchLimit(id)
}

// observeFetches updates the timers of the members that are admitted to fetch the release. A download may be queued
// behind others, so its timer restarts whenever the number of unchecked members reaches a new low. It restarts one last
// time when the download succeeds or fails. An expired timer is kept, so that its member is not admitted again.
func (t *Timers) observeFetches(now time.Time, v *View) {
	if unchecked := len(memberIDsWhere(v.Members, v.AwaitsCheck)); unchecked < t.fewest || t.fewestOf != v.Run.ID {
		t.fewest = unchecked
		t.fewestOf = v.Run.ID
	}
	// A timer restarts when its value changes. The value is queued during a download, and the run's ID afterwards.
	admitted := v.Run.Fetch.Members
	queued := fmt.Sprint(v.Run.ID, " ", t.fewest)
	maps.DeleteFunc(t.waits, func(id string, w stopwatch) bool {
		keeps := strings.HasPrefix(w.value, v.Run.ID) && v.AwaitsCheck(id) &&
			(now.Sub(w.since) >= v.fetchLimit(id) || slices.Contains(admitted, id))
		return id != "" && !keeps
	})
	for _, id := range admitted {
		switch w, timed := t.waits[id]; {
		case !v.AwaitsCheck(id), w.value == v.Run.ID:
		case !v.downloads(id):
			t.waits.track(now, id, v.Run.ID)
		case !timed || now.Sub(w.since) < v.fetchLimit(id):
			t.waits.track(now, id, queued)
		}
	}
}
