package rule

import "github.com/leaderlast/leaderlast/internal/traffic"

// This file excuses one list that has become empty, as a queue or a cache in memory is after every restart. Several
// such lists still raise the alarm, because a wrong database looks like that.

// countEmptyLists adds the empty lists of one inspected response, as far as they had entries in the previous binary.
func (h *habitCheck) countEmptyLists(o *traffic.Outline) {
	for _, key := range o.EmptyLists {
		if key == traffic.WholeBody || h.isHabit(key.As(traffic.HasValue)) {
			h.emptyLists[key]++
		}
	}
}

// lostOnlyOneList reports whether one empty list explains all the habits that the route has lost. Any lost key is
// attributed to the entries of that list, because the hash of a key does not show its parent.
func (h *habitCheck) lostOnlyOneList() bool {
	if h.loss == "" {
		return false
	}

	var lostValues []traffic.Trait
	for habit := range h.shown {
		if !h.lacks(habit) {
			continue
		}
		switch habit.Kind() {
		case traffic.HasBody, traffic.HasType:
			return false // no empty list explains that
		case traffic.HasValue:
			lostValues = append(lostValues, habit)
		}
	}

	switch len(lostValues) {
	case 0: // only keys are lost, so the list would have to be the whole body
		return h.often(h.emptyLists[traffic.WholeBody])
	case 1:
		key := lostValues[0].As(traffic.HasKey)
		return h.often(h.emptyLists[key])
	default:
		return false
	}
}

// judgeContent returns the finding about the habits of r. An empty list counts only as far as one on another route
// confirms it.
func (j *Judge) judgeContent(r *route) Finding {
	f := r.habits.finding(j.now)
	if !r.habits.oneEmptyList {
		return f
	}
	return f.atMost(j.otherEmptyLists(r))
}

// otherEmptyLists returns the worst verdict for an empty list on any route but r.
func (j *Judge) otherEmptyLists(r *route) (worst Verdict) {
	for _, other := range j.routes {
		if other != r && other.habits.oneEmptyList {
			worst = max(worst, other.habits.finding(j.now).Verdict)
		}
	}
	return worst
}
