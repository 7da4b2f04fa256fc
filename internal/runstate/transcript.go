package runstate

import (
	"time"
	"unicode/utf8"

	"github.com/leaderlast/leaderlast/internal/oneline"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

const (
	maxLog  = 48  // lines that a Run keeps
	maxText = 400 // bytes of the text of a line
)

// Add appends an event to r.Log, with the next sequence number. The log keeps the newest 48 events, and r.Lines counts
// all of them. An event of type member.cut is also added to r.Cut. Earlier copies of r are not changed.
//
// The text may come from a binary that is being replaced, and is shown on terminals. Add therefore escapes control
// characters, line breaks, bidirectional marks and invalid UTF-8. It truncates a text of more than 400 bytes with "…".
func (r *Run) Add(at time.Time, member, typ, text string) {
	r.Lines++
	keep := r.Log[max(0, len(r.Log)-(maxLog-1)):]
	log := make([]tracking.Line, 0, len(keep)+1)
	log = append(log, keep...)
	r.Log = append(log, tracking.Line{Seq: r.Lines, At: at, Member: member, Type: typ,
		Text: shorten(oneline.Escape(text))})
	if typ == "member.cut" {
		r.noteCut(r.Log[len(r.Log)-1])
	}
}

// Turn returns the progress of member, or nil if member is not currently upgrading. The result points into r.Turns,
// which copies of a Run share. Modify it only if r is not shared, as after [DecodeRun].
func (r Run) Turn(member string) *tracking.Turn {
	for i := range r.Turns {
		if r.Turns[i].Member == member {
			return &r.Turns[i]
		}
	}
	return nil
}

// WaitsFor returns the reason why r is not progressing, or nil if there is none. If several members are waiting, it
// prefers the first that waits for something other than the routine [tracking.Rules.MinHealthy] period.
func (r Run) WaitsFor() *tracking.Waiting {
	chosen := r.Waiting
	for _, turn := range r.Turns {
		switch {
		case turn.Waiting == nil:
			continue
		case chosen == nil:
			chosen = turn.Waiting
		case chosen.Reason == reasons.Soaking && turn.Waiting.Reason != reasons.Soaking:
			chosen = turn.Waiting
		}
	}
	return chosen
}

// shorten truncates s to at most maxText bytes, at a character boundary, and marks the cut with "…".
func shorten(s string) string {
	const end = "…"
	if len(s) <= maxText {
		return s
	}
	n := maxText - len(end)
	for !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n] + end
}
