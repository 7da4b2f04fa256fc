package decide

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// When a fleet fetches by wave, a member downloads and checks the release only once the leader admits it in Run.Fetch.
// The leader admits a window of members in turn order, and replaces those that have run their checks. The mode is
// chosen at upload and stored in Run.Fetch.
//
// A member that awaits admission is not timed. An admitted member is skipped [SkipTimeout] after its download succeeded
// or failed, or once the downloads have made no progress for a quarter of MemberTimeout.

// The leader admits one in fetchShare members at a time, and at least minFetchWindow. A member hears of that with its
// next heartbeat, whose interval grows with the fleet, so a smaller window would leave the link idle.
const (
	fetchShare     = 40
	minFetchWindow = 8
)

// FetchesByWave reports whether the current release was staged to be downloaded wave by wave, and is not fully
// installed yet.
func (v *View) FetchesByWave() bool {
	run := &v.Run
	if run.Fetch.Of == "" {
		return false
	}
	return UnderWay(run) || run.Status == tracking.Failed
}

// StagedInStore returns the run marked as staged (ready to start), for use once the fleet's shared store has the
// archive. That suffices if members download the release only shortly before their turns (FetchesByWave). It returns
// nil for any other run, or if staging is over.
func (v *View) StagedInStore() *runstate.Run {
	if !v.FetchesByWave() || v.Run.Status != tracking.Staging {
		return nil
	}

	run := v.Draft()
	run.Status = tracking.Staged
	run.Phase = ""
	run.Staged = v.Now

	text := fmt.Sprintf("staged %s in the fleet's store, members fetch it by wave; %s",
		Title(run.Archive), signedBy(run.Archive))
	run.Add(v.Now, "", "run.staged", text)
	return &run
}

// defersFetch reports whether the local member must await the leader's admission before it fetches and checks the
// release.
func (v *View) defersFetch() bool {
	if !v.FetchesByWave() {
		return false
	}

	run := &v.Run
	if slices.Contains(run.Fetch.Members, v.Self) {
		return false // admitted
	}

	// A member that has begun continues.
	hasBegun := run.Turn(v.Self) != nil || v.Local.VerifiedSums == run.Archive.Sums || v.Local.ArchiveMissing
	return !hasBegun
}

// fetchWindow returns how many members may download the release at a time, if they do so shortly before their turns.
func (v *View) fetchWindow() int {
	fullWindow := max(minFetchWindow, len(v.Members)/fetchShare)

	// The full limit applies once a canary has restarted, or the run is held up.
	wave := v.CurrentWave()
	onTrial := slices.ContainsFunc(v.Run.Turns, func(t tracking.Turn) bool { return t.State == tracking.Rejoining })
	canaryRestarted := onTrial || wave.Ended > 0 || wave.Number > 1
	heldUp := v.Run.Waiting != nil || v.Local.CoordinatedFor >= v.fleetSkipTimeout()
	if canaryRestarted || heldUp {
		return fullWindow
	}

	// Until then only the canaries (the first wave) may download, so that they do not share the bandwidth.
	canaries := rollout.Size(v.rollout(), 1, len(v.Members))
	return min(fullWindow, canaries-len(v.Run.Turns))
}

// upcoming returns the members whose turn is still to come, in the order of those turns.
func (v *View) upcoming() []string {
	engaged := v.InTurnOrFailed()

	var followers []string
	var leader []string // at most one
	for _, member := range v.Participants() {
		id := string(member.ID)
		if engaged[id] || v.Finished(id) || v.skipReason(member) != "" {
			continue
		}

		if member.Leader {
			leader = []string{id}
		} else {
			followers = append(followers, id)
		}
	}

	ordered := v.byZone(v.deferredLast(followers))
	return append(ordered, leader...)
}

// admitFetches returns the step that lets the next members download the release, or the zero Step if none is due.
func (v *View) admitFetches() Step {
	if !v.FetchesByWave() || v.Run.Wish != tracking.Go || v.Run.Fleet.Halted != "" {
		return Step{}
	}

	// Wait until a quarter of the window is free, since each write may conflict with those of the turns.
	window := v.fetchWindow()
	admitted := v.Run.Fetch.Members
	fetching := slices.DeleteFunc(slices.Clone(admitted), v.doneFetching)
	free := window - len(fetching)
	if free < max(1, window/4) {
		return Step{}
	}

	toAdmit := v.nextToFetch(window)

	notYetAdmitted := func(id string) bool { return !slices.Contains(admitted, id) }
	if !slices.ContainsFunc(toAdmit, notYetAdmitted) {
		return Step{}
	}

	run := v.Draft()
	run.Waiting = v.Run.Waiting
	run.Fetch.Members = toAdmit
	return writeRun(run)
}

// nextToFetch returns the members that fill a download window of the given size: the next ones in turn order that have
// not run their checks.
func (v *View) nextToFetch(window int) (ids []string) {
	// A window below the minimum was narrowed to the first wave, and admits no member beyond that wave.
	firstWaveOnly := window < minFetchWindow
	for i, id := range v.upcoming() {
		beyondFirstWave := firstWaveOnly && i == window
		if beyondFirstWave || len(ids) == window {
			break
		}
		if v.CheckResult(id) == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// doneFetching reports whether a member that was allowed to download the release no longer counts toward the limit on
// concurrent downloads: it has reported its checks, has left the fleet, or is skipped.
func (v *View) doneFetching(id string) bool {
	member, listed := v.MemberOf(id)
	return !listed || !v.AwaitsCheck(id) || v.skipReason(member) != ""
}

// grantFetched grants turns to members that have downloaded and checked the release. due lists them, with the leader
// last if it is among them. done and all count the finished members and all participants.
func (f *fleetRules) grantFetched(due []string, done, all int) Step {
	v := f.view()

	// Use due as it is if all members fetched up front, or if the leader is due.
	if !v.FetchesByWave() || v.IsLeader(due[len(due)-1]) {
		return v.grantAmong(due, 0, done, all)
	}

	// Members fetch only shortly before their turns, so due just shows who was fastest. Use the planned order instead.
	followers := slices.DeleteFunc(v.upcoming(), v.IsLeader)
	ready := f.readyInPlannedOrder(followers)
	notReady := len(followers) - len(ready)
	return v.grantAmong(ready, notReady, done, all)
}

// readyInPlannedOrder returns those of followers, which are in their planned order, that have checked the release and
// may take a turn without departing far from that order.
func (f *fleetRules) readyInPlannedOrder(followers []string) []string {
	v := f.view()

	window := v.fetchWindow()

	var ready, fetching []string
	for _, id := range followers {
		// No member overtakes a whole window of members that are still downloading, or one of an earlier zone.
		if len(fetching) > 0 {
			laterZone := v.rollout().ByZone && v.ZoneOf(id) != v.ZoneOf(fetching[0])
			if laterZone || len(fetching) >= window {
				break
			}
		}

		if v.CheckResult(id) == nil {
			fetching = append(fetching, id)
		} else {
			ready = append(ready, id)
		}
	}
	return ready
}

// downloads reports whether a member's download of the release has neither succeeded nor failed yet.
func (v *View) downloads(id string) bool {
	report := v.Reports[id]
	failed := report.Lacks != nil && report.Lacks.Run == v.Run.ID
	return !v.Holds(report) && !failed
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

// observeFetches updates the timers of the members that are admitted to fetch the release. Each timer measures how long
// the run has waited for its member without progress.
func (t *Timers) observeFetches(now time.Time, v *View) {
	// The downloads make progress whenever the number of unchecked members reaches a new low.
	unchecked := len(MemberIDsWhere(v.Members, v.AwaitsCheck))
	if t.fewestOf != v.Run.ID || unchecked < t.fewest {
		t.fewest = unchecked
		t.fewestOf = v.Run.ID
	}

	maps.DeleteFunc(t.waits, func(id string, timer stopwatch) bool { return !v.keepsFetchTimer(now, id, timer) })
	t.timeAdmitted(now, v)
}

// keepsFetchTimer reports whether timer, which is stored under id in Timers.waits, is still needed.
func (v *View) keepsFetchTimer(now time.Time, id string, timer stopwatch) bool {
	if id == "" {
		return true // it times the run's own wait, and not a member
	}

	ofThisRun := strings.HasPrefix(timer.value, v.Run.ID)
	if !ofThisRun || !v.AwaitsCheck(id) {
		return false
	}

	// An expired timer is kept, so that its member is not admitted again.
	return v.fetchTimerExpired(now, id, timer) || slices.Contains(v.Run.Fetch.Members, id)
}

// fetchTimerExpired reports whether the run has waited long enough for the download and checks of member id.
func (v *View) fetchTimerExpired(now time.Time, id string, timer stopwatch) bool {
	return now.Sub(timer.since) >= v.fetchLimit(id)
}

// timeAdmitted starts or restarts the timers of the members that are admitted to fetch the release, and have yet to run
// their checks. A timer restarts whenever the value that it tracks changes.
func (t *Timers) timeAdmitted(now time.Time, v *View) {
	// A download may be queued behind others, so its timer restarts when any download makes progress. Progress lowers
	// t.fewest, the lowest number of unchecked members so far.
	duringDownload := fmt.Sprint(v.Run.ID, " ", t.fewest)

	// After the download, the tracked value is constant, so the timer does not restart again.
	afterDownload := v.Run.ID

	for _, id := range v.Run.Fetch.Members {
		if !v.AwaitsCheck(id) {
			continue
		}

		timer, timed := t.waits[id]
		switch {
		case timer.value == afterDownload:
			// The download has ended earlier, and the timer keeps running from then.
		case !v.downloads(id): // the download has just succeeded or failed
			t.waits.track(now, id, afterDownload)
		case timed && v.fetchTimerExpired(now, id, timer):
			// The progress of other downloads does not revive an expired timer.
		default:
			t.waits.track(now, id, duringDownload)
		}
	}
}
