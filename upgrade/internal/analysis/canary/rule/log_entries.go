package rule

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// AddEntries adds one second of results from applying replicated log entries to the baseline.
func (h *History) AddEntries(c traffic.Counts) { h.b.Entries.add(c) }

// ExcuseRejections lets the next binary reject any share of the entries. It still fails if it rejects all of them.
func (h *History) ExcuseRejections() { h.b.Entries.Failed = h.b.Entries.Ended }

// ForgetClients discards the measurements of client traffic and resource use when a leader becomes a follower, whose
// load differs. It keeps the results of applying log entries, which are the same in both roles, and the routes
// that fail even on a leader.
func (h *History) ForgetClients() {
	*h = History{b: Baseline{Entries: h.b.Entries}, failing: h.failing}
}

// An entryJudge compares the results of Apply with those of the previous binary. Every second with an entry is a
// window, because each rejected entry may be a lost write.
type entryJudge struct {
	now     int
	streak  failureStreak
	errors  score
	suspect traffic.Counts // the sum since the score was last zero
}

// AddEntries adds one second of results from applying replicated log entries. The finding shows whether the new binary
// rejects all entries, or more of them than the previous binary did.
func (j *Judge) AddEntries(c traffic.Counts) Finding {
	// There is nothing to compare with unless the previous binary mostly succeeded.
	old := j.base.Entries
	if !old.usable() || j.OnlyOutages {
		return Finding{}
	}

	entries := &j.entries
	entries.now++
	entries.streak.add(entries.now, c, limits.StreakExpiry)
	entries.scoreErrors(c, float64(old.Failed/old.Ended))

	rejectsAll := entries.streak.judge(entries.now, limits.OnsetSeconds, old, "has rejected every log entry")
	if rejectsAll.Verdict == Doubt {
		return rejectsAll // the score is quicker, and would end the trial before a rollback is due
	}
	rejectsMore := entries.errors.finding()
	return rejectsAll.Worse(rejectsMore)
}

// scoreErrors compares the share of rejected entries in the second c with oldRate, the previous binary's.
func (e *entryJudge) scoreErrors(c traffic.Counts, oldRate float64) {
	if e.errors.points == 0 {
		e.suspect = traffic.Counts{}
	}
	e.suspect.Add(c)
	if c.Ended() == 0 {
		return
	}

	limit := (limits.ErrorFactor*oldRate + limits.ErrorMargin) * float64(c.Ended())
	tooMany := float64(c.Failed) > limit
	e.errors.add(tooMany)
	if tooMany {
		percent := 100 * float64(e.suspect.Failed) / float64(e.suspect.Ended())
		e.errors.cause.Text = fmt.Sprintf("rejects %.1f%% of the log entries, up from %.1f%%", percent, 100*oldRate)
	}
}
