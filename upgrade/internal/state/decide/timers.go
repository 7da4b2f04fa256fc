package decide

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// Timers measure for how long things in the record have stayed the same, for the durations in
// Local. They use the monotonic clock of one process, whose readings the caller passes in: times in
// the record may come from another member's clock. A new process starts them anew.
//
// The zero value is ready. Timers are not safe for concurrent use.
type Timers struct {
	spent, healthy, requests, inState, waits, wrongBinary, absent stopwatches // see LocalTimers

	led stopwatches // has one entry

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
		outage := now.Sub(t.lastRead)
		t.spent.skip(outage)
		t.waits.skip(outage)
		t.led.skip(outage)
		if v.Fleet { // a fleet skips members based on these timers
			t.inState.skip(outage)
			t.absent.skip(outage)
		}
		clear(t.healthy) // health was not observed meanwhile
	}
	t.lastRead = now
	t.interrupted = false
	t.observeTurns(now, v)
	t.observeWaits(now, v)
	t.observeAbsent(now, v)
	l := &v.Local
	l.Spent, l.HealthyFor, l.WrongBinaryFor = t.spent.read(now), t.healthy.read(now), t.wrongBinary.read(now)
	l.RequestedFor, l.InStateFor, l.WaitedFor = t.requests.read(now), t.inState.read(now), t.waits.read(now)
	l.CoordinatedFor, l.AbsentFor = t.led.read(now)[""], t.absent.read(now)
}

// observeAbsent times the missed heartbeats of fleet members that are catching up or restarting.
func (t *Timers) observeAbsent(now time.Time, v *View) {
	absent := v.slots()
	for _, turn := range v.Run.Turns {
		if v.Fleet && isRestarting(turn) {
			absent = append(absent, turn.Member)
		}
	}
	absent = slices.DeleteFunc(absent, v.Healthy)
	for _, id := range absent {
		t.absent.track(now, id, id)
	}
	maps.DeleteFunc(t.absent, func(id string, _ stopwatch) bool { return !slices.Contains(absent, id) })
}

// observeTurns updates the timers of the active turns, and deletes those of ended turns.
func (t *Timers) observeTurns(now time.Time, v *View) {
	for _, turn := range v.Run.Turns {
		id := turn.Member
		report := v.Reports[turn.Member]
		t.spent.track(now, id, fmt.Sprint(v.Run.ID, turn.Attempt, turn.Budget, turn.LeaderTrial != 0))
		t.requests.track(now, id, turn.Asked)
		t.inState.track(now, id, fmt.Sprint(v.Run.ID, turn.State, turn.Since.UnixNano()))
		if v.RestartedWithWrongBinary(turn, report) {
			t.wrongBinary.track(now, id, report.Boot)
		} else {
			delete(t.wrongBinary, id)
		}
		if turn.State == tracking.Rejoining && v.Healthy(id) && v.hasRejoinReport(turn) && report.Rejoin.Trouble == "" {
			t.healthy.track(now, id, report.Rejoin.Boot)
		} else {
			delete(t.healthy, id)
		}
	}
	for id := range t.spent {
		if v.Run.Turn(id) == nil {
			for _, s := range []stopwatches{t.spent, t.healthy, t.wrongBinary, t.requests, t.inState} {
				delete(s, id)
			}
		}
	}
}

// observeWaits updates the coordinator's timers for staging, gates and outstanding checks. A pause resets them. The key
// "" times the run's own wait, and each member ID the wait for that member's checks.
func (t *Timers) observeWaits(now time.Time, v *View) {
	if v.Fleet && v.Leads() && v.Run.Status == tracking.Staging {
		_, holding := v.countHolders()
		t.waits.track(now, "", fmt.Sprint(v.Run.ID, holding))
		return
	}
	if !v.Leads() || v.Run.Status != tracking.Working || v.Run.Fleet.Halted != "" || v.Run.Wish == tracking.Pause {
		clear(t.waits)
		clear(t.led)
		return
	}
	t.led.track(now, "", v.Run.ID)
	if w := v.Run.Waiting; w != nil {
		t.waits.track(now, "", fmt.Sprint(v.Run.ID, w.Gate, w.Since.UnixNano()))
	} else {
		delete(t.waits, "")
	}
	maps.DeleteFunc(t.waits, func(id string, _ stopwatch) bool {
		_, member := v.MemberOf(id)
		return !member && id != ""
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

// track restarts the stopwatch of id if its value has changed.
func (s *stopwatches) track(now time.Time, id, value string) {
	if (*s)[id].value == value {
		return
	}
	if *s == nil {
		*s = stopwatches{}
	}
	(*s)[id] = stopwatch{value, now}
}

// skip subtracts d from the elapsed time of every stopwatch. This keeps an outage of the record from counting toward
// timeouts.
func (s stopwatches) skip(d time.Duration) {
	for id, w := range s {
		s[id] = stopwatch{w.value, w.since.Add(d)}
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
