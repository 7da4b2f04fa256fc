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
// load differs. It keeps the results of applying log entries, which are the same in both roles.
func (h *History) ForgetClients() { *h = History{b: Baseline{Entries: h.b.Entries}} }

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
	e := &j.entries
	old := j.base.Entries
	// There is nothing to compare with unless the previous binary mostly succeeded.
	if !old.usable() || j.OnlyOutages {
		return Finding{}
	}
	e.now++
	e.streak.add(e.now, c, limits.StreakExpiry)
	if e.errors.points == 0 {
		e.suspect = traffic.Counts{}
	}
	e.suspect.Add(c)
	oldRate := float64(old.Failed / old.Ended)
	worse := c.Ended() > 0 && float64(c.Failed) > (limits.ErrorFactor*oldRate+limits.ErrorMargin)*float64(c.Ended())
	if c.Ended() > 0 {
		e.errors.add(worse)
	}
	if worse {
		e.errors.cause.Text = fmt.Sprintf("rejects %.1f%% of the log entries, up from %.1f%%",
			100*float64(e.suspect.Failed)/float64(e.suspect.Ended()), 100*oldRate)
	}
	total := e.streak.judge(e.now, limits.OnsetSeconds, old, "has rejected every log entry")
	partial := e.errors.finding()
	if total.Verdict == Doubt { // the score is quicker, and would end the trial before a rollback is due
		return total
	}
	return total.Worse(partial)
}
