package decide

import (
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// byZone sorts due by zone if Rollout.ByZone is set, beginning with the zone in progress. Members that need an
// exclusive turn stay at the end.
func (v *View) byZone(due []string) []string {
	if !v.rollout().ByZone {
		return due
	}

	currentZone := v.zoneInProgress()

	exclusive := map[string]bool{}
	for _, m := range v.Members {
		if v.isExclusive(m) {
			exclusive[string(m.ID)] = true
		}
	}

	// Group the members by zone, and keep their order within each.
	inZone := map[string][]string{}
	var otherZones, last []string
	for _, id := range due {
		if exclusive[id] {
			last = append(last, id)
			continue
		}

		zone := v.Reports[id].Zone
		if inZone[zone] == nil && zone != currentZone {
			otherZones = append(otherZones, zone)
		}
		inZone[zone] = append(inZone[zone], id)
	}

	slices.Sort(otherZones)
	sorted := inZone[currentZone]
	for _, zone := range otherZones {
		sorted = append(sorted, inZone[zone]...)
	}
	return append(sorted, last...)
}

// zoneInProgress returns the zone of the first active turn, or else that of the member on which the run last worked.
func (v *View) zoneInProgress() string {
	if len(v.Run.Turns) > 0 {
		return v.Run.Turns[0].Zone
	}
	return v.Reports[v.Run.LastMember].Zone
}

// otherZone enforces Rollout.ByZone. It returns a wait reason if a member of another zone has a competing turn or may
// restart without one, and otherwise nil.
func (v *View) otherZone(gate, member string) *tracking.Waiting {
	if !v.rollout().ByZone {
		return nil
	}

	mayRestart := slices.Clone(v.outage().mayRestart)
	for _, turn := range v.competingTurns(gate, member) {
		mayRestart = append(mayRestart, turn.Member)
	}

	ownZone := v.ZoneOf(member)
	for _, id := range mayRestart {
		if id == member || v.ZoneOf(id) == ownZone {
			continue
		}
		return &tracking.Waiting{
			Gate:    gate,
			Reason:  reasons.OtherZone,
			Member:  member,
			Because: []string{id},
			Message: fmt.Sprintf("%s waits while %s, which is in another zone, is being upgraded", member, id),
			Do:      "nothing",
		}
	}
	return nil
}

// ZoneOf returns the zone of a member, or "" if it has none.
func (v *View) ZoneOf(id string) string {
	if id == v.Self && v.Local.Zone != "" { // the local report may not be written yet
		return v.Local.Zone
	}
	if zone := v.Reports[id].Zone; zone != "" {
		return zone
	}

	// If no report has it, as after an eviction, use the zone that is recorded in the member's turn.
	if turn := v.Run.Turn(id); turn != nil {
		return turn.Zone
	}
	return ""
}
