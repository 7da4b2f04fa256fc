package decide

import (
	"fmt"
	"maps"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// Timers measure for how long things in the record have stayed the same, for the durations in
// Local. They use the monotonic clock of one process, whose readings the caller passes in: times in
// the record may come from another member's clock. A new process starts them anew.
//
// The zero value is ready. Timers are not safe for concurrent use.
type Timers struct {
	// See LocalTimers for the meaning of each.
	spent       stopwatches // Spent
	inState     stopwatches // InStateFor
	requests    stopwatches // RequestedFor
	healthy     stopwatches // HealthyFor
	wrongBinary stopwatches // WrongBinaryFor
	absent      stopwatches // AbsentFor
	waits       stopwatches // WaitedFor
	led         stopwatches // CoordinatedFor, under the key ""
	restart     stopwatches // LocalRestart.Elapsed and StaggerLeft

	fewest   int    // lowest number of unchecked members so far, in a run that fetches by wave
	fewestOf string // ID of that run

	lastRead    time.Time // when the record was last read
	interrupted bool      // a step has failed since lastRead
}

// Interrupt notes that a step has failed, for example because the record was unreadable. The time between the last
// Observe and the next counts toward no timeout, since no member could make progress.
func (t *Timers) Interrupt() { t.interrupted = true }

// Observe updates the timers from v, which was read at now, and sets the durations of v.Local.
func (t *Timers) Observe(now time.Time, v *View) {
	if t.interrupted {
		t.skipOutage(now.Sub(t.lastRead), v)
	}
	t.lastRead = now
	t.interrupted = false

	t.observeTurns(now, v)
	v.Rules().observeWaits(t, now)
	if v.Run.Restart.InProgress() {
		t.observeRestart(now, v)
	}

	v.Local.LocalTimers = LocalTimers{
		Spent:          t.spent.read(now),
		InStateFor:     t.inState.read(now),
		RequestedFor:   t.requests.read(now),
		HealthyFor:     t.healthy.read(now),
		WrongBinaryFor: t.wrongBinary.read(now),
		AbsentFor:      t.absent.read(now),
		WaitedFor:      t.waits.read(now),
		CoordinatedFor: t.led.read(now)[""],
	}
}

// skipOutage keeps a time in which the record was not observed from counting toward the timeouts.
func (t *Timers) skipOutage(outage time.Duration, v *View) {
	t.spent.skip(outage)
	t.waits.skip(outage)
	t.led.skip(outage)
	t.restart.skip(outage)
	if v.Rules().SkipsMembers() { // based on these timers
		t.inState.skip(outage)
		t.absent.skip(outage)
	}
	clear(t.healthy) // health was not observed meanwhile
}

// observeRestart times the current stage of a rolling restart or drain, and the stagger between two members. A new
// leader continues that wait, and one that has only just started waits in full.
func (t *Timers) observeRestart(now time.Time, v *View) {
	restart := v.Run.Restart
	local := &v.Local.Restart

	restarted := restart.Done - restart.Skipped
	sinceLastMember := t.restart.track(now, "stagger", fmt.Sprint(restart.ID, restarted))
	if restarted > 0 && restart.Turn == nil {
		local.StaggerLeft = max(0, restart.Stagger-sinceLastMember)
	}

	// The stagger does not count against a time limit, and each state of a drain has a limit of its own.
	stage := fmt.Sprint(restart.ID, restart.Done, Permitted(restart.Turn), v.restartWaitsForBusy(), local.StaggerLeft)
	if restart.Drain && restart.Turn != nil {
		stage += string(restart.Turn.State)
	}
	local.Elapsed = t.restart.track(now, "stage", stage)
}

// observeTurns updates the timers of the active turns, and deletes those of ended turns.
func (t *Timers) observeTurns(now time.Time, v *View) {
	for _, turn := range v.Run.Turns {
		id := turn.Member
		report := v.Reports[id]

		// Each stopwatch restarts when one of the given values changes.
		t.spent.track(now, id, fmt.Sprint(v.Run.ID, turn.Attempt, turn.Budget, turn.LeaderTrial != 0))
		t.requests.track(now, id, turn.Asked)
		t.inState.track(now, id, fmt.Sprint(v.Run.ID, turn.State, turn.Since.UnixNano()))

		if v.RestartedWithWrongBinary(turn, report) {
			t.wrongBinary.track(now, id, report.Boot)
		} else {
			delete(t.wrongBinary, id)
		}

		rejoined := turn.State == tracking.Rejoining && v.Healthy(id) && v.HasRejoinReport(turn)
		if rejoined && report.Rejoin.Trouble == "" {
			t.healthy.track(now, id, report.Rejoin.Boot)
		} else {
			delete(t.healthy, id)
		}
	}

	t.forgetEndedTurns(v)
}

// forgetEndedTurns deletes the timers of the members that no longer have a turn.
func (t *Timers) forgetEndedTurns(v *View) {
	// Every turn has a timer in t.spent, so its keys cover those of the other maps.
	for id := range t.spent {
		if v.Run.Turn(id) == nil {
			delete(t.spent, id)
			delete(t.requests, id)
			delete(t.inState, id)
			delete(t.wrongBinary, id)
			delete(t.healthy, id)
		}
	}
}

// observeWaits updates the coordinator's timers for gates and outstanding checks. In t.waits, the key "" times
// the run's own wait, and each member ID the wait for that member's checks.
func (t *Timers) observeWaits(now time.Time, v *View) {
	// These timers run only while this member coordinates. A pause or a halt resets them.
	coordinates := v.Leads() && v.Run.Status == tracking.Working
	suspended := v.Run.Fleet.Halted != "" || v.Run.Wish == tracking.Pause
	if !coordinates || suspended {
		clear(t.waits)
		clear(t.led)
		return
	}
	t.led.track(now, "", v.Run.ID) // for how long this member has coordinated the run

	t.observeRunWait(now, v)
	t.observeOutstandingChecks(now, v)
}

// observeRunWait times the run's own wait, under the key "". The timer restarts when the wait's gate or start changes.
func (t *Timers) observeRunWait(now time.Time, v *View) {
	if wait := v.Run.Waiting; wait != nil {
		t.waits.track(now, "", fmt.Sprint(v.Run.ID, wait.Gate, wait.Since.UnixNano()))
	} else {
		delete(t.waits, "")
	}
}

// observeOutstandingChecks times the coordinator's wait for the checks of each current member, in t.waits.
func (t *Timers) observeOutstandingChecks(now time.Time, v *View) {
	// Forget the members that have left. The key "" is the run's own wait.
	maps.DeleteFunc(t.waits, func(id string, _ stopwatch) bool {
		_, isMember := v.MemberOf(id)
		return !isMember && id != ""
	})

	if v.FetchesByWave() {
		t.observeFetches(now, v)
		return
	}
	for _, m := range v.Members {
		if id := string(m.ID); v.AwaitsCheck(id) {
			t.waits.track(now, id, v.Run.ID)
		} else {
			delete(t.waits, id)
		}
	}
}

// stopwatches record, by member ID, since when a value has been unchanged.
type stopwatches map[string]stopwatch

type stopwatch struct {
	value string
	since time.Time
}

// track restarts the stopwatch of id if its value has changed, and returns its elapsed time.
func (s *stopwatches) track(now time.Time, id, value string) time.Duration {
	if current := (*s)[id]; current.value == value {
		return now.Sub(current.since)
	}
	if *s == nil {
		*s = stopwatches{}
	}
	(*s)[id] = stopwatch{value: value, since: now}
	return 0
}

// skip subtracts d from the elapsed time of every stopwatch. This keeps an outage of the record from counting toward
// timeouts.
func (s stopwatches) skip(d time.Duration) {
	for id, w := range s {
		s[id] = stopwatch{value: w.value, since: w.since.Add(d)}
	}
}

// read returns the elapsed time of every stopwatch.
func (s stopwatches) read(now time.Time) map[string]time.Duration {
	elapsed := make(map[string]time.Duration, len(s))
	for id, w := range s {
		elapsed[id] = now.Sub(w.since)
	}
	return elapsed
}

// RestartedWithWrongBinary reports whether the report r shows that the member of t has restarted with the wrong binary,
// in a process that the turn does not know. The coordinator then waits briefly for the member to report the cause, such
// as a local rollback.
func (v *View) RestartedWithWrongBinary(t tracking.Turn, r runstate.Report) bool {
	mayHaveRestarted := IsRestarting(t) || t.State == tracking.TurnFailed
	unknownProcess := r.Boot != "" && r.Boot != t.OldBoot && r.Boot != t.NewBoot
	return mayHaveRestarted && unknownProcess && r.Program != t.Digest
}
