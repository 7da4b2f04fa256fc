package rule

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// A habit is a trait that the previous binary's responses on a route nearly always had. The new binary must show it at
// least once. A test for "mostly missing" would blame good releases, because clients and data drift.

const maxTraits = 128 // that are tracked per route

// Habits track the traits of a route's inspected responses. Only the habits among them are stored.
type Habits struct {
	responses float32
	traits    map[traffic.Trait]tally // never changed, because baselines share it
}

// A tally is the record of one trait.
type tally struct {
	responses float32
	points    int8
}

// with returns h after one more response, whose outline is o. A trait gains a point if the response has it, and
// otherwise loses limits.AbsencePenalty points.
func (h Habits) with(o *traffic.Outline) Habits {
	next := Habits{
		responses: h.responses*decay + 1,
		traits:    make(map[traffic.Trait]tally, len(h.traits)),
	}

	// First count every known trait as absent. Forget those that run out of points, unless most responses had them.
	for trait, old := range h.traits {
		keepsPoints := old.points > limits.AbsencePenalty
		common := old.responses > next.responses/2
		if keepsPoints || common {
			next.traits[trait] = tally{
				responses: old.responses * decay,
				points:    max(0, old.points-limits.AbsencePenalty),
			}
		}
	}

	// Then count the traits that this response has as present. They start from h again, which undoes their penalty.
	for _, trait := range o.Traits {
		if trait.Kind() == traffic.HasType && o.Untyped {
			continue // the handler declared no type; if that became a habit, declaring one would count as a loss
		}
		_, tracked := next.traits[trait]
		if !tracked && len(next.traits) >= maxTraits {
			continue
		}

		old := h.traits[trait]
		next.traits[trait] = tally{
			responses: old.responses*decay + 1,
			points:    min(old.points+1, limits.MaxTraitPoints),
		}
	}
	return next
}

// list returns the habits, in ascending order.
func (h Habits) list() []traffic.Trait {
	isNoHabit := func(trait traffic.Trait) bool {
		seen := h.traits[trait]
		return seen.points < limits.HabitPoints || seen.responses < limits.HabitShare*h.responses
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(h.traits)), isNoHabit)
}

// MarshalText encodes the habits in base64, with two bytes each, the high one first.
func (h Habits) MarshalText() ([]byte, error) {
	var packed []byte
	for _, t := range h.list() {
		packed = binary.BigEndian.AppendUint16(packed, uint16(t))
	}
	return base64.StdEncoding.AppendEncode(nil, packed), nil
}

// UnmarshalText decodes the result of MarshalText.
func (h *Habits) UnmarshalText(text []byte) error {
	packed, err := base64.StdEncoding.AppendDecode(nil, text)

	// The tallies are not stored, so each habit starts as if every response had had it.
	always := tally{responses: limits.MaxTraitPoints, points: limits.MaxTraitPoints}
	*h = Habits{responses: always.responses, traits: map[traffic.Trait]tally{}}
	for ; len(packed) >= 2; packed = packed[2:] {
		trait := traffic.Trait(binary.BigEndian.Uint16(packed))
		h.traits[trait] = always
	}
	return err
}

// A habitCheck tracks which habits of one route the new binary has shown.
type habitCheck struct {
	shown map[traffic.Trait]bool // has an entry for each habit

	// How many responses were inspected, and how many of those may have had more keys or values than could be seen, or
	// another media type.
	inspected, hidKeys, hidValues, hidType int

	cutIn      map[traffic.Trait]int // for each key that is a habit, the responses that were cut in its value
	emptyLists map[traffic.Trait]int // likewise, those in which its value was []

	loss                   string // the result of describeLoss
	oneEmptyList           bool   // the result of lostOnlyOneList
	responses, first, last int    // the evidence for it, and its first and last second
}

// newHabitCheck returns the check for the habits of old, which is a route of a baseline.
func newHabitCheck(old Profile) habitCheck {
	h := habitCheck{
		shown:      map[traffic.Trait]bool{},
		cutIn:      map[traffic.Trait]int{},
		emptyLists: map[traffic.Trait]int{},
	}
	for _, habit := range old.Habits.list() {
		h.shown[habit] = false
	}
	return h
}

// add checks the response that was inspected in the second now, if c has one, for the route's habits: the traits that
// the previous binary's responses usually had. While the application is starting, a response can show a habit, but the
// evidence that one is lost does not accumulate.
func (h *habitCheck) add(now int, c traffic.Counts, starting bool) {
	if c.Outline == nil {
		return // no response was inspected in this second
	}
	h.count(c.Outline)
	h.countEvidenceOfLoss(now, starting)

	h.loss = h.describeLoss()
	h.oneEmptyList = h.lostOnlyOneList()
}

// countEvidenceOfLoss counts one response, inspected in the second now, as evidence of a lost habit. The count restarts
// while the application is starting. It also restarts if nothing was lost before this response, because a key that
// appears late needs its own evidence of being empty.
func (h *habitCheck) countEvidenceOfLoss(now int, starting bool) {
	if starting || h.loss == "" || h.responses == 0 {
		h.responses = 0
		h.first = now
	}
	h.responses++
	h.last = now
}

// count notes which habits one inspected response shows, and where the response may have hidden others.
func (h *habitCheck) count(o *traffic.Outline) {
	for _, t := range o.Traits {
		if h.isHabit(t) {
			h.shown[t] = true
		}
	}
	h.countEmptyLists(o)

	// Only the start of a long response is inspected. If it was cut in the value of a key, that value is hidden.
	if o.CutKey != traffic.WholeBody && h.isHabit(o.CutKey) {
		h.cutIn[o.CutKey]++
	}

	h.inspected++
	if o.HidesKeys {
		h.hidKeys++
	}
	if o.HidesValues {
		h.hidValues++
	}
	if o.HidesType {
		h.hidType++
	}
}

// isHabit reports whether the previous binary's responses on this route nearly always had t.
func (h *habitCheck) isHabit(t traffic.Trait) bool {
	_, isHabit := h.shown[t]
	return isHabit
}

// often reports whether so many responses are at least half of the inspected ones.
func (h *habitCheck) often(responses int) bool { return 2*responses >= h.inspected }

// lacks reports whether the responses so far are evidence that the new binary does not have the habit t.
func (h *habitCheck) lacks(t traffic.Trait) bool {
	if h.shown[t] {
		return false
	}

	// A habit that has not been shown is no evidence if the responses often hid the place where it would be.
	switch t.Kind() {
	case traffic.HasType:
		return !h.often(h.hidType)
	case traffic.HasKey:
		return !h.often(h.hidKeys)
	case traffic.HasValue:
		key := t.As(traffic.HasKey)
		hidden := h.often(h.hidValues) || h.often(h.cutIn[key])
		return h.shown[key] && !hidden
	}
	return true
}

// describeLoss says which habits are missing so far. It returns "" if none are, or only a few keys, which a release may
// have removed or renamed on purpose.
func (h *habitCheck) describeLoss() string {
	var had, lost [traffic.Kinds]int
	for habit := range h.shown {
		had[habit.Kind()]++
		if h.lacks(habit) { // a JSON habit can be lacking only if most responses were readable
			lost[habit.Kind()]++
		}
	}

	countKeys := func(n int) string { return humanize.Count(n, "JSON key", "JSON keys") }
	switch {
	case lost[traffic.HasBody] > 0:
		return "sends only empty bodies"
	case lost[traffic.HasType] > 0:
		return "sends another Content-Type"
	case lost[traffic.HasValue] > 0:
		return "sends only null or empty values for " + countKeys(lost[traffic.HasValue])
	case 2*lost[traffic.HasKey] > had[traffic.HasKey]: // more than half of the keys
		return fmt.Sprintf("no longer sends %d of %s", lost[traffic.HasKey], countKeys(had[traffic.HasKey]))
	}
	return ""
}

// finding returns Degraded if a habit is lost, and Doubt while responses without it keep coming.
func (h *habitCheck) finding(now int) Finding {
	if h.loss == "" {
		return Finding{}
	}

	conclusive := h.responses >= limits.HabitLossResponses && h.last-h.first >= limits.HabitLossSeconds
	if conclusive {
		return Finding{Verdict: Degraded, Text: h.loss}
	}
	if now-h.last < limits.DoubtSeconds {
		return Finding{Verdict: Doubt}
	}
	return Finding{}
}

// KeepHabits stops h from learning the responses of routes on which j misses a habit, or a fix would raise the alarm.
// Those routes keep the habits of the previous binary, or have none if an operator has accepted the change.
func (h *History) KeepHabits(j *Judge, accepted bool) {
	for _, r := range j.routes {
		profile, known := h.b.Routes[r.name]
		lostHabit := r.habits.loss != "" && r.habits.responses >= limits.HabitLossResponses
		if !known || !lostHabit {
			continue
		}
		if r.habits.oneEmptyList && j.otherEmptyLists(r) == Fine {
			continue // a single empty list raises no alarm
		}

		profile = profile.withoutHabits()
		changeAccepted := accepted || j.accepts(finding.Content, r)
		if !changeAccepted {
			profile.Habits = r.old.Habits
		}
		h.b.Routes[r.name] = profile
	}
}
