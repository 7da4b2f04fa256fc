package decide

import "time"

// This file answers when a fleet has staged a release.

// sharedStoreTimeout is how long staging waits for the fleet's store if only one member has the archive. Without that
// copy, the loss of that member leaves others unable to catch up. The limit keeps a broken store from blocking a fix.
const sharedStoreTimeout = 2 * time.Minute

// coordinateStaging requires only that enough members have the release. It fails the run if most members refuse it.
func (f *fleetRules) coordinateStaging() Step {
	v := f.view()

	if id := f.refusedByFleet(); id != "" {
		return v.failStaging(id, f.cannotHold(id))
	}

	participants := v.Participants()
	holding := len(MemberIDsWhere(participants, v.hasRelease))

	// Do not depend on a single member's copy while the fleet's store may still get one.
	onlyCopy := holding == 1 && v.Local.ArchiveUnshared
	if onlyCopy && f.stagingIdleFor() < sharedStoreTimeout {
		return Step{}
	}

	switch {
	case f.stagedInFleet() || holding == len(participants):
		return v.markStaged(f.describeHolders(onlyCopy))
	case holding == 0 && f.stagingIdleFor() >= SkipTimeout: // until then, the shared store may supply a copy
		return v.failIfArchiveLost()
	}
	return Step{}
}

// describeHolders lists the members that have the release, and those that do not. onlyCopy means that one member has
// it, and the fleet's store does not.
func (f *fleetRules) describeHolders(onlyCopy bool) string {
	v := f.view()

	where := NamesOrCount(MemberIDsWhere(v.Members, v.hasRelease))

	lacking := MemberIDsWhere(v.Members, func(id string) bool { return !v.hasRelease(id) })
	if len(lacking) > 0 {
		where += ", not yet on " + ListNames(lacking, " ")
	}
	if onlyCopy {
		where += ", not yet in the fleet's store"
	}
	return where
}

// stagingIdleFor returns the time since the number of members that have the release last changed.
func (f *fleetRules) stagingIdleFor() time.Duration { return f.Local.WaitedFor[""] }

// stagedInFleet reports whether enough fleet members have the archive. The rest keep fetching it.
func (f *fleetRules) stagedInFleet() bool {
	answering, holding := f.countHolders()
	if holding == 0 {
		return false
	}
	if holding == answering {
		return true
	}

	// Half of them are enough if no other has obtained it for a while.
	return 2*holding >= answering && f.Local.WaitedFor[""] >= SkipTimeout
}

// countHolders returns the number of healthy members that are able to obtain the release, and how many of them have it.
// A fleet uses the counts to decide when the release has been distributed widely enough.
func (f *fleetRules) countHolders() (answering, holding int) {
	v := f.view()

	for _, id := range v.HealthyIDs() {
		if v.Reports[id].Presence.Hung || f.cannotHold(id) != nil {
			continue
		}

		answering++
		if v.Holds(v.Reports[id]) {
			holding++
		}
	}
	return answering, holding
}

// refusedByFleet checks whether most of a fleet's ready, up-to-date members refuse the release or have no space for it.
// If so, it returns one of them. Otherwise it returns "".
func (f *fleetRules) refusedByFleet() string {
	v := f.view()

	counted := 0
	var refusing []string
	for _, id := range v.HealthyIDs() {
		if v.BehindTarget(id) || v.unready(id) {
			continue
		}

		counted++
		if f.cannotHold(id) != nil {
			refusing = append(refusing, id)
		}
	}

	if 2*len(refusing) <= counted {
		return "" // these members are no majority, so the run's failure limit deals with them
	}
	return refusing[0]
}
