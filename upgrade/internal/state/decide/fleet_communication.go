package decide

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file answers how the members of a fleet learn about each other: only through the record, whose changes reach
// them with their heartbeats. They keep their reports current at all times, and nobody asks them directly.

func (f *fleetRules) currentReport(id string) runstate.Report { return f.Reports[id] }

func (f *fleetRules) confirmedBoot(member string) string { return f.Reports[member].Boot }

func (*fleetRules) Witnesses(Step) (members []cluster.Member, transfer bool) { return nil, false }

func (*fleetRules) DrainWitnesses(string) []cluster.Member { return nil }

func (*fleetRules) ReliedOn(Step) []cluster.Member { return nil }

func (*fleetRules) changesArriveLate() bool { return true }

func (*fleetRules) throttlesReads() bool { return true }

// onlyWaitsInRun holds as soon as the member has reported, because the leader notifies it of its grant.
func (f *fleetRules) onlyWaitsInRun() bool {
	return f.view().hasReported() || f.view().isCheckedOrDone()
}

// membershipPoll does not grow with the fleet, because its backend answers from memory.
func (*fleetRules) membershipPoll() time.Duration { return 500 * time.Millisecond }

// observeWaits also times staging, and missed heartbeats.
func (f *fleetRules) observeWaits(t *Timers, now time.Time) {
	v := f.view()

	if v.Leads() && v.Run.Status == tracking.Staging {
		// Staging makes progress whenever the number of members with the release changes.
		_, holding := f.countHolders()
		t.waits.track(now, "", fmt.Sprint(v.Run.ID, holding))
	} else {
		t.observeWaits(now, v)
	}

	// Only the heartbeats of members that are catching up or restarting are timed.
	absent := v.Slots()
	for _, turn := range v.Run.Turns {
		if IsRestarting(turn) {
			absent = append(absent, turn.Member)
		}
	}
	absent = slices.DeleteFunc(absent, v.Healthy)

	for _, id := range absent {
		t.absent.track(now, id, id)
	}
	maps.DeleteFunc(t.absent, func(id string, _ stopwatch) bool { return !slices.Contains(absent, id) })
}
